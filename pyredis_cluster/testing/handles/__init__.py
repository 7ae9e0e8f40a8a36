"""The objects with which a test controls servers that run in the background thread."""
