"""DEBUG and its subcommands."""
