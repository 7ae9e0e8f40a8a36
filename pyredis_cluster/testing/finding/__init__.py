"""The bug finders in a test's process: options and hooks for pytest, and blocks for other tests."""
