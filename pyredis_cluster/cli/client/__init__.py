"""`pyredis-cli`: a client that accepts the common options of redis-cli, and prints the same output."""
