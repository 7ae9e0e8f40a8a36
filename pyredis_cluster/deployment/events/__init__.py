"""What has happened on the nodes, in one list."""
