"""ACL, and the `user` lines of redis.conf."""
