"""The commands of atomic slot migration, and its effects on other commands."""
