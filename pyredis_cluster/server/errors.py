"""The exceptions for a failed start, and for operations that do not fit the nodes."""


class StartError(Exception):
    """A server cannot start; the reason is in the log."""


class InitialDataError(StartError):
    """The data with which servers should start cannot be loaded. The text names the place and the cause."""


class MissingError(LookupError):
    """No running node fits an operation. Catch this class: other LookupErrors, such as KeyError, are bugs."""


class UnsupportedError(ValueError):
    """These nodes cannot do an operation, or not with these arguments. Other ValueErrors are bugs."""


class StateError(RuntimeError):
    """An operation is not possible now, such as one on a node that is down. Other RuntimeErrors are bugs."""
