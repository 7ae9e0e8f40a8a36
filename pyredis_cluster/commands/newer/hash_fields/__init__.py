"""Commands for hash fields that expire, which Redis 7.4 and Valkey 9 have added independently.

`expiry` and `values` declare the commands and run them as Redis does. In Valkey, they have other errors and
events, and replicas get other commands, so `valkey` replaces the handlers. Both use `changes`.
"""
