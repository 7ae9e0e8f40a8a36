"""Decides whether a run shows a bug. Everything here is a pure function of records."""
