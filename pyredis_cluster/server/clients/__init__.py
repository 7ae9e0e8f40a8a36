"""Client connections: reading requests, sending replies, limits and eviction."""
