"""CLUSTER and the other commands of cluster nodes."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
