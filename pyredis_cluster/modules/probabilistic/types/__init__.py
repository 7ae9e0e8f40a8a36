"""The values, one file for each type. They know nothing of requests and replies."""
