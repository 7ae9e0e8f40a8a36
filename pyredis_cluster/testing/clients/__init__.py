"""What the clients of redis-py that a test gets need beyond their options."""
