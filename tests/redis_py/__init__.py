"""Runs the tests of redis-py with direct connections and by URL, and compares the outcomes."""
