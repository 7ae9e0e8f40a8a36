"""A fault at every request: runs a test again and again, each time with one fault at another request."""
