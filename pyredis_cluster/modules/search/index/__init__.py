"""The content of an index, and how it follows the keys."""
