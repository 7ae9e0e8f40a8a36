"""Builds the directives of nodes and chooses their logins, for the fixtures, `up` and `run`."""
