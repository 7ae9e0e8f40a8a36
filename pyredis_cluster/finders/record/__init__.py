"""Records a run of a test, with its calls, requests, replies and key states."""
