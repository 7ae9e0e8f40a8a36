"""Keeps the extra calls of the search within their test. `guard.py` has the rules."""
