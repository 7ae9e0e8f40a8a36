"""The record of what clients do on all nodes: for `pyredis-cluster traffic`, tests, and FAULT TRAFFIC."""
