"""Commands of primaries and replicas."""
