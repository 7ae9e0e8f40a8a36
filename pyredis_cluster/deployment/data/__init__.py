"""Empties the data of a node, copies it, and restores it."""
