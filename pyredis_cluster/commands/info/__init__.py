"""INFO and its sections. A later field that belongs to one feature is declared beside its commands."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
