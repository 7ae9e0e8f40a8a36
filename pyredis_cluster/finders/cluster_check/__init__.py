"""The cluster check: reports the requests of a test suite that would fail or mislead on a cluster."""
