"""Connects the bug finders to tests: options and hooks for pytest, and functions for tests without it."""
