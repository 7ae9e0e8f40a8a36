"""All that servers need of the interpreter when they share it with a user's tests."""
