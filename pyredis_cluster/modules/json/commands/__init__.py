"""The handlers of the JSON commands."""
