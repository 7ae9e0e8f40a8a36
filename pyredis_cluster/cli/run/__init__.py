"""`pyredis-cluster run`: runs a command, such as a test suite, with nodes of its own."""
