"""Commands about the whole server. INFO and DEBUG have packages of their own."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
