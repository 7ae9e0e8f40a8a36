"""FAULT, which causes errors and network faults for tests of clients in any language."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
