"""Reads the command line of `up` and `run`, and settles the options. All other packages only read them."""
