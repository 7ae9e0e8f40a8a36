"""Exit codes of the program, other than 0 and 1."""

NOT_READY = 3
"""The exit code of `up --detach` if the nodes run, but a node is missing or some slots are not served."""

INTERRUPTED = 130
"""The exit code after Ctrl-C, the same as that of a shell command ended by SIGINT."""

NOT_EXECUTABLE, NOT_FOUND = 126, 127
"""The exit codes of a shell for a command that it cannot start."""
