"""The clock of nodes in this process, which a test can move."""
