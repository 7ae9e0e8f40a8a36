"""Imitates on Linux how macOS shares a port: with SO_REUSEADDR, only the same address is a conflict.

So 127.0.0.1:PORT can be bound beside another socket's *:PORT, and gets the connections. Linux allows that
with SO_REUSEPORT on both sockets, but then also allows the same address twice.
"""

import ctypes
import errno
import os
import socket
import stat
import struct

_NETLINK_SOCK_DIAG = 4
_SOCK_DIAG_BY_FAMILY = 20
_DUMP_REQUEST = 0x301
_PIDFD_OPEN = 434
_PIDFD_GETFD = 438
_LISTENING = 1 << 10
_HEADER = struct.Struct("=IHH8x")
_REQUEST = struct.Struct("=BB2xI48x")
_ENTRY = struct.Struct("!4xH2x16s")


def imitate():
    """Apply the rule to all sockets of this process."""
    socket.socket.bind = bind


def imitate_in(pid):
    """Apply the rule to the open sockets of a child process that does not run Python, such as Redis."""
    syscall = ctypes.CDLL(None).syscall
    process = syscall(_PIDFD_OPEN, pid, 0)  # Some builds of Python lack `os.pidfd_open`.
    for number in range(32):
        copy = syscall(_PIDFD_GETFD, process, number, 0)
        if copy < 0:
            continue
        if stat.S_ISSOCK(os.fstat(copy).st_mode):
            with socket.socket(fileno=copy) as sock:
                if sock.family != socket.AF_UNIX:
                    sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        else:
            os.close(copy)
    os.close(process)


def bind(self, address):
    """A replacement for `socket.socket.bind`."""
    is_tcp = self.family in (socket.AF_INET, socket.AF_INET6) and self.type == socket.SOCK_STREAM
    if is_tcp and address[1] and self.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR):
        if (address[1], _packed(self.family, address[0])) in _listeners(self.family):
            raise OSError(errno.EADDRINUSE, os.strerror(errno.EADDRINUSE))
        self.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    socket.SocketType.bind(self, address)


def _packed(family, host):
    if host == "localhost":
        host = "127.0.0.1" if family == socket.AF_INET else "::1"
    packed = socket.inet_pton(family, host) if host else b""
    return packed.ljust(16, b"\0")


def _listeners(family):
    """Return the port and packed address of each listening socket. sock_diag(7) works without /proc."""
    found = set()
    kernel = socket.SocketType(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_SOCK_DIAG)
    try:
        header = _HEADER.pack(_HEADER.size + _REQUEST.size, _SOCK_DIAG_BY_FAMILY, _DUMP_REQUEST)
        kernel.send(header + _REQUEST.pack(family, socket.IPPROTO_TCP, _LISTENING))
        data = b""
        while True:
            data = data or kernel.recv(1 << 16)
            size, kind, _ = _HEADER.unpack_from(data)
            if kind != _SOCK_DIAG_BY_FAMILY:
                return found
            found.add(_ENTRY.unpack_from(data, _HEADER.size))
            data = data[size:]
    finally:
        kernel.close()
