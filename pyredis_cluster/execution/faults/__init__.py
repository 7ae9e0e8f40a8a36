"""Faults that a test causes with the command FAULT."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
