"""Clients that log in with expiring tokens. `.ci/tokens` installs and runs them."""
