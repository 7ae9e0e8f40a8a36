"""The handlers of the commands. `declaring.py` runs them on one server or on all shards."""
