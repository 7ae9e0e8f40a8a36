"""Stream commands and options added after Redis 7.2."""
