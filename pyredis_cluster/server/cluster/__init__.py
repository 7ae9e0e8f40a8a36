"""A cluster node's sockets, timers and files. `pyredis_cluster.cluster` decides what the node does."""
