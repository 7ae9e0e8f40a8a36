"""The exceptions for a failed start, and for a node that is missing."""


class StartError(Exception):
    """A server cannot start; the reason is in the log."""


class MissingError(LookupError):
    """No running node fits an operation. Catch this class: other LookupErrors, such as KeyError, are bugs."""
