"""A sentinel's sockets, timers and files. `pyredis_cluster.sentinel` decides what the sentinel does."""
