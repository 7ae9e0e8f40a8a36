"""INFO of newer versions. Fields that belong to one feature are declared beside its commands."""
