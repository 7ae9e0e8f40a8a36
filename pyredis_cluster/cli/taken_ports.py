"""Why a server cannot listen on a port: another process has it, or the system does not allow it."""

from __future__ import annotations

import contextlib
import itertools
import os
import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from pyredis_cluster.deployment.port_check import find_conflicts, try_to_bind
from pyredis_cluster.protocol.ports import BUS_PORT_OFFSET

_TOOL_LIMIT_S = 3.0
_OWN_PROGRAMS = ("pyredis-cluster", "pyredis_cluster")
_NODE_MODULES = ("pyredis_cluster.cli.up.nodes.process_main", "pyredis_cluster.cli.up.node")
"""The module that a node of --processes runs, in this release and in earlier ones."""
_TCP_STATE_LISTEN = "0A"
_AIRPLAY_PORTS = (5000, 7000)
_FIRST_UNPRIVILEGED_PORT = 1024
RESERVED = (
    "Windows has reserved it for other programs: `netsh interface ipv4 show excludedportrange protocol=tcp`"
    " lists such ranges."
)
"""Explains why Windows denies access to a port."""
AIRPLAY = (
    "macOS uses it for AirPlay Receiver: to switch that off, see System Settings, General, AirDrop & Handoff."
)


class Owner(NamedTuple):
    """The process that listens on a port; the name may be unknown."""

    pid: int
    name: str

    def __str__(self) -> str:
        return f"{self.name} (pid {self.pid})" if self.name else f"process {self.pid}"


def taken(address: str, ports: Iterable[int]) -> list[int]:
    """Return each port in `ports` on which a node cannot start: it is in use, or access is denied."""
    return [conflict.port for conflict in find_conflicts([address], ports) if conflict.prevents_start]


def describe_taken(
    ports: Iterable[int],
    bus_ports: range | tuple[()] = (),
    address: str = "127.0.0.1",
    bus_offset: int = BUS_PORT_OFFSET,
) -> str:
    """Explain for each port why a server cannot listen on it, and what to do about that.

    `bus_ports` are the ports of the cluster bus among `ports`, each `bus_offset` above its node's port.
    """
    lines = []
    for port in ports:
        port_label = f"Port {port}"
        if port in bus_ports:
            port_label += f" (the cluster bus port of node {port - bus_offset})"
        if isinstance(try_to_bind(address, port), PermissionError):
            lines.append(f"{port_label} cannot be used: access denied.")
            if sys.platform == "win32":
                lines.append(RESERVED)
            elif port < _FIRST_UNPRIVILEGED_PORT:
                lines.append(f"Ports below {_FIRST_UNPRIVILEGED_PORT} need administrator rights.")
            continue
        owner = owner_of(port)
        lines.append(f"{port_label} is taken" + (f" by {owner}." if owner else "."))
        if sys.platform == "darwin" and port in _AIRPLAY_PORTS and _may_be_airplay(owner):
            lines.append(AIRPLAY)
    return "\n".join(lines)


def _may_be_airplay(owner: Owner | None) -> bool:
    """Whether the owner is unknown, or is macOS's ControlCenter, whose name lsof may cut short."""
    return owner is None or owner.name.startswith("ControlCe")


def owner_of(port: int) -> Owner | None:
    """Return the process that listens on a port, or None if it cannot be found out."""
    try:
        inodes = {inode for inode, socket_port in listening_sockets() if socket_port == port}
    except OSError:
        return _ask_lsof(port)
    return next(_find_socket_owners(inodes), None)


def listening_sockets() -> Iterator[tuple[str, int]]:
    """Yield the inode and port of each listening TCP socket. Raises OSError without /proc/net/tcp."""
    # Fields of a row: row number, local and remote address, state, queues, timer, retransmits, user, timeout,
    # inode.
    tables = [Path("/proc/net/tcp").read_text()]
    with contextlib.suppress(OSError):
        tables.append(Path("/proc/net/tcp6").read_text())
    for table in tables:
        for row in table.splitlines()[1:]:
            fields = row.split()
            if fields[3] == _TCP_STATE_LISTEN:
                inode = fields[9]
                hex_port = fields[1].rpartition(":")[2]
                yield inode, int(hex_port, 16)


def _find_socket_owners(inodes: set[str]) -> Iterator[Owner]:
    """Yield each process that has one of the sockets with these inodes open."""
    wanted = {f"socket:[{inode}]" for inode in inodes}
    for process in Path("/proc").iterdir():
        if not process.name.isdecimal():
            continue
        # The files of other users' processes cannot be listed, and a process may end meanwhile.
        with contextlib.suppress(OSError):
            if wanted & open_targets(process):
                yield Owner(int(process.name), _read_process_name(process))


def open_files(process: Path) -> Iterator[str]:
    """Yield the path `/proc/<id>/fd/<n>` of each file that a process has open. Raises OSError.

    `process` is the directory `/proc/<id>`.
    """
    with os.scandir(process / "fd") as files:
        for file in files:
            yield file.path


def open_targets(process: Path) -> set[str]:
    """Return what a process has open: the paths of files, and names like `socket:[inode]`.

    `process` is the directory `/proc/<id>`. Raises OSError.
    """
    targets = set()
    for path in open_files(process):
        with contextlib.suppress(FileNotFoundError):  # The file was closed after it had been listed.
            targets.add(os.readlink(path))
    return targets


def _read_process_name(process: Path) -> str:
    words = (process / "cmdline").read_bytes().rstrip(b"\0").split(b"\0")
    names = [os.path.basename(word.decode(errors="replace")) for word in words[:2]]
    # For `python`, show the script's name too.
    return " ".join(names if names[0].startswith("python") else names[:1])


def find_own_program(pid: int) -> Owner | None:
    """If process `pid` belongs to a `pyredis-cluster` program, return that program's main process.

    For a node of --processes, the main process is the node's parent. Returns None for any other program.
    """
    parent_pid, words = _read_parent_and_command(pid)
    program, *arguments = _strip_interpreter(words) or [""]
    if program in _NODE_MODULES:
        return find_own_program(parent_pid)
    if program not in _OWN_PROGRAMS:
        return None
    if _read_parent_and_command(parent_pid)[1] == words:  # A forked node has the command line of its parent.
        pid = parent_pid
    if arguments and arguments[0] in ("up", "run"):
        return Owner(pid, f"`pyredis-cluster {arguments[0]}`")
    return Owner(pid, "`pyredis-cluster`")


def _strip_interpreter(words: list[str]) -> list[str]:
    """Drop `python` and its options from a command line, and reduce all words to base names."""
    names = [os.path.basename(word) for word in words]
    if names and names[0].lower().startswith(("python", "pypy")):
        return list(itertools.dropwhile(lambda name: name.startswith("-"), names[1:]))
    return names


def _read_parent_and_command(pid: int) -> tuple[int, list[str]]:
    """Return the parent's id and the command line of process `pid`, or (0, []) if they are unknown."""
    process = Path("/proc", str(pid))
    try:
        # The fields after the name in parentheses begin with the state and the parent.
        parent_pid = int((process / "stat").read_bytes().rpartition(b")")[2].split()[1])
        return parent_pid, os.fsdecode((process / "cmdline").read_bytes()).split("\0")
    except OSError:  # Systems such as macOS have no /proc.
        fields = _run_tool("ps", "-ww", "-o", "ppid=", "-o", "args=", "-p", str(pid)).split()
        return (int(fields[0]), fields[1:]) if fields and fields[0].isdecimal() else (0, [])


def _ask_lsof(port: int) -> Owner | None:
    """Return the process that listens on a port according to `lsof`, or None if it names none."""
    output = _run_tool("lsof", "-nP", f"-iTCP:{port}", "-sTCP:LISTEN", "-Fpc")
    # Each line begins with a letter: `p` for a process id, `c` for its name. The first process counts.
    fields = {line[0]: line[1:] for line in reversed(output.splitlines()) if line}
    return Owner(int(fields["p"]), fields.get("c", "")) if fields.get("p", "").isdecimal() else None


def _run_tool(tool: str, *arguments: str) -> str:
    """Run a tool of the system and return its output, which is empty if the tool is missing or hangs."""
    path = shutil.which(tool)
    if path is None:
        return ""
    try:
        return subprocess.run(
            [path, *arguments],
            capture_output=True,
            text=True,
            errors="replace",
            timeout=_TOOL_LIMIT_S,
            stdin=subprocess.DEVNULL,
            check=False,
        ).stdout
    except (OSError, subprocess.TimeoutExpired):
        return ""
