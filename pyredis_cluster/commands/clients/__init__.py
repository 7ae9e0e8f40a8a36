"""CLIENT, and the commands about a connection: AUTH, HELLO, PING, SELECT and others."""
