"""Records the events of all nodes in one timeline."""
