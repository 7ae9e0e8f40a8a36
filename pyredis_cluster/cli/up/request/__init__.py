"""Parses the command line of `up` and `run`, and works out the final options, which no other code changes."""
