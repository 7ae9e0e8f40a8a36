"""What newer versions have added to streams."""
