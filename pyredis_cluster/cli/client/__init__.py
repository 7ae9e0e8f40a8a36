"""`pyredis-cli`: a client with the everyday options of redis-cli, and its output."""
