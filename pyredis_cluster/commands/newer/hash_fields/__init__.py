"""Commands for hash fields that expire, which Redis 7.4 and Valkey 9 have added independently.

The modules `expiry` and `values` declare the commands and implement Redis's behaviour. Valkey differs in
errors, events and propagation, so the module `valkey` replaces the handlers. The module `changes` has the
code that both implementations share.
"""
