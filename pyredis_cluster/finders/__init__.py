"""The two tools that find bugs in an application, for both pytest and `run`."""
