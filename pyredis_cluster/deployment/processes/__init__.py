"""Nodes that each run in a separate process."""
