"""Starts, resets and changes deployments, with one class for each topology: single, replicated, cluster."""
