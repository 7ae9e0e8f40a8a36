"""Commands for strings."""
