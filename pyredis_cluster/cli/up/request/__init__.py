"""Parses the command line of `up` and `run`, and works out the final options.

Code outside of this package only reads these options.
"""
