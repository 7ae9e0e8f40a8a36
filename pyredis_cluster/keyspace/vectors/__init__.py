"""The arithmetic, graph and filters of vector sets. The value itself is `types/vector_set.py`."""
