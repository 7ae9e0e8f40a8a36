"""Starts, watches and stops the nodes, in this process or in one process each."""
