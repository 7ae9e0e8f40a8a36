"""Waits until nodes have settled after a change, so that the next operation succeeds."""
