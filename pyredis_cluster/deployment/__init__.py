"""Servers that start, fail and are reset together: for the fixtures, `up` and `run`."""
