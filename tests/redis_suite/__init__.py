"""The test suites of Redis and Valkey, played against our server.

They are written in Tcl and are part of each server's source, which has to be downloaded separately. Run
``python -m tests.redis_suite --source DIRECTORY``.
"""
