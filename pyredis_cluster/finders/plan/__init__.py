"""Chooses which faults to try at which requests, and in what order."""
