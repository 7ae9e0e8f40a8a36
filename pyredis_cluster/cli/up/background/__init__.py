"""Detached clusters: `up --detach`, `down` and `logs`."""
