"""Faults that a test causes with the command FAULT."""
