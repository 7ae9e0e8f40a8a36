"""The error of `up` and its related commands."""


class UpError(Exception):
    """`up` cannot carry out the request. The message is shown to the user."""
