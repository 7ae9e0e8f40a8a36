"""Reads the output of `strace -f -yy`, and counts the outside effects in each run of a test.

It knows nothing of the guard. Only what the manual allows is no effect: temporary files, standard streams,
and sockets and pipes that have both ends in the process, which includes our servers.
"""

import re
from collections import Counter
from typing import NamedTuple

_WRITES = ("write", "writev", "pwrite64", "pwritev", "pwritev2", "sendto", "sendmsg", "sendmmsg", "sendfile")
_ON_DESCRIPTORS = (*_WRITES, "ftruncate", "fallocate", "msync")
_ON_PATHS = (
    *("unlink", "unlinkat", "rename", "renameat", "renameat2", "mkdir", "mkdirat", "rmdir", "truncate"),
    *("link", "linkat", "symlink", "symlinkat", "chmod", "fchmodat"),
)
_ON_PROCESSES = ("execve", "fork", "vfork", "clone", "clone3", "kill")
_OTHERS = ("access", "faccessat", "openat", "connect", "listen", "socketpair", "pipe", "pipe2")
TRACED = (*_ON_DESCRIPTORS, *_ON_PATHS, *_ON_PROCESSES, *_OTHERS)

_CALL = re.compile(r"\d+ +(?:<\.\.\. )?(?P<name>\w+)(?P<resumed> resumed>)?(?P<rest>.*)")
_DESCRIPTOR = re.compile(r"\((?P<number>\d+)<(?P<target>.*?)>(?:\(deleted\))?[,)]")
_MARK = re.compile(r'"/run-of/(.*?)"')


class Run(NamedTuple):
    """The effects from the start of one run of a test to the start of the next run."""

    test: str
    effects: Counter


class _Trace:
    def __init__(self, project, allowed_paths):
        self._project = project
        self._allowed_paths = allowed_paths
        self._own_ports = set()
        self._own_inodes = set()

    def note_own_ends(self, name, rest):
        if name == "listen":
            self._own_ports.update(re.findall(r":(\d+)\]>", rest))
        elif name in ("socketpair", "pipe", "pipe2"):
            self._own_inodes.update(re.findall(r":\[(\d+)", rest))

    def find_effect(self, name, rest):
        """Describe the effect of a system call in words that are the same in each run; None for no effect."""
        if name in _ON_PROCESSES:
            is_harmless = "CLONE_THREAD" in rest or re.match(r"\(\d+, 0\b", rest)
            return None if is_harmless else f"{name} of a process"
        if name == "connect":
            port = re.search(r"htons\((\d+)\)", rest)
            is_name_lookup = "/nscd/" in rest
            if is_name_lookup or (port and port[1] in self._own_ports):
                return None
            return f"connect to {port[1] if port else re.findall(r'{.*}', rest)}"
        if name in _ON_DESCRIPTORS:
            descriptor = _DESCRIPTOR.match(rest)
            if descriptor is None:
                return name
            return None if int(descriptor["number"]) <= 2 else self._find_write(descriptor["target"])
        if name in _ON_PATHS or (name == "openat" and re.search("O_WRONLY|O_RDWR|O_CREAT|O_TRUNC", rest)):
            folder, path = re.match(r'\((?:\w+<(.*?)>, )?"(.*?)"', rest).groups()
            return self._find_change(name, path if path[:1] == "/" else f"{folder or self._project}/{path}")
        return None

    def _find_write(self, target):
        if target.startswith("/"):
            return self._find_change("write", target)
        numbers = re.findall(r"\d+(?=\]|->|,)", target)
        if target.startswith(("anon_inode", "{eventfd")) or not self._own_inodes.isdisjoint(numbers):
            return None
        if target.startswith("TCP"):
            return None if self._own_ports.intersection(numbers) else f"write to port {numbers[-1]}"
        return f"write to {target.partition(':')[0]}"

    def _find_change(self, name, path):
        if path.startswith(self._allowed_paths) or "__pycache__" in path:
            return None
        return f"{name} {re.sub('[0-9a-f]{32}', '*', path)}"


def read_runs(lines, project, allowed_paths):
    """Return the runs in a trace. Relative paths start at `project`."""
    trace = _Trace(project, tuple(map(str, allowed_paths)))
    runs = []
    for call in filter(None, map(_CALL.match, lines)):
        trace.note_own_ends(call["name"], call["rest"])
        if mark := _MARK.search(call["rest"]):
            runs.append(Run(mark[1], Counter()))
        elif runs and not call["resumed"] and (effect := trace.find_effect(call["name"], call["rest"])):
            runs[-1].effects[effect] += 1
    return runs
