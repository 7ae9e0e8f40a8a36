"""`keys`, `load` and `reset` in the process of `up`. They call the nodes without a client connection."""
