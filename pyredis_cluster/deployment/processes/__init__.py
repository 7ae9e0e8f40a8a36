"""Nodes that have a process of their own each."""
