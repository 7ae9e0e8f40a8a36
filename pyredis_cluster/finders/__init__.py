"""The bug finders of pytest and `run`: the cluster check, the strict fault runs and the bug search."""
