"""The commands of a sentinel."""
