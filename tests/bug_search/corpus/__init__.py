"""Runs the bug search on real projects, and compares its findings with labelled ones."""
