"""How changes get to replicas and the AOF, and how they are applied there."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
