"""INFO and its sections. A later field that belongs to one feature is declared beside its commands."""
