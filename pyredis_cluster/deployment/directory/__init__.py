"""The user's data directory: the `--dir` of `up` and `run`, or the `dir` of one server."""
