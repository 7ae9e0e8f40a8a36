"""The state and behaviour that only servers with `valkey-version` have."""
