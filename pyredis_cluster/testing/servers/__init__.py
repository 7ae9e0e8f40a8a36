"""`Server`, `Cluster` and `SentinelGroup`, and their nodes."""
