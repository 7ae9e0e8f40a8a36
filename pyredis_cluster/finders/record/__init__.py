"""Step 1: records a run of a test, with its calls, requests, replies and key states."""
