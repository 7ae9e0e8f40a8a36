"""`pyredis-cluster up`: its options, and the nodes that it runs in one process or in several."""
