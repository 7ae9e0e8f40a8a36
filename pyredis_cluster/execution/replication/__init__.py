"""How changes get to replicas and the AOF, and how they are applied there."""
