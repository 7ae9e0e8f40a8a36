"""Creates the redis-py clients that tests get, and cleans up after them."""
