"""Keeps nodes from announcing an address that leads to another server."""
