"""`pyredis-cluster restore`: lists the safety copies of a directory, and goes back to one."""
