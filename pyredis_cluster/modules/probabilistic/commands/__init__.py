"""The handlers, one file for each type."""
