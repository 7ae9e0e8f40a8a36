"""Applies the rules of macOS for `bind` to each Python process that has this directory on PYTHONPATH."""

import os
import socket

import bind_rule

_MAX_SOCKET_PATH_BYTES = 103


def bind(self, address):
    """A replacement for `socket.socket.bind`."""
    if self.family == socket.AF_UNIX and len(os.fsencode(address)) > _MAX_SOCKET_PATH_BYTES:
        raise OSError("AF_UNIX path too long")
    bind_rule.bind(self, address)


socket.socket.bind = bind
