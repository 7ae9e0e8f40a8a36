"""CLIENT, and the commands about a connection: AUTH, HELLO, PING, SELECT and others."""

from pyredis_cluster._compat.moved import keep_old_names

keep_old_names(globals())
