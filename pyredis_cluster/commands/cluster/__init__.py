"""CLUSTER and the other commands of cluster nodes."""
