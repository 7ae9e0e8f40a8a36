"""Repeats a test with a fault on the servers, or with two of its calls overlapping."""
