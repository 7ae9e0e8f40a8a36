"""What versions after 7.2 have added to cluster mode."""
