"""Skips tests that need a loopback address besides 127.0.0.1, which macOS does not have."""

from __future__ import annotations

import socket

import pytest


def needs_address(address: str) -> pytest.MarkDecorator:
    """Return a mark that skips a test unless this machine has the address."""
    return pytest.mark.skipif(not _can_bind(address), reason=f"this machine lacks the address {address}")


def _can_bind(address: str) -> bool:
    try:
        socket.create_server((address, 0)).close()
    except OSError:
        return False
    return True
