"""Starts real servers with any arguments, and loads the same configuration with our code."""

from __future__ import annotations

import contextlib
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from pyredis_cluster.config.command_line import parse_command_line
from pyredis_cluster.config.config import Config
from pyredis_cluster.config.loader import load
from tests.support.servers import Program
from tests.support.wire import ConnectionClosedError, RawClient, parse

START_LIMIT_S = 30.0
OUR_OWN_DIRECTIVES = (
    "redis-version",
    "valkey-version",
    "maint-notifications",
    "enable-fault-command",
    "modules",
    "cluster-announce-to-clients",
    "token-user",
    "token-lifetime",
    "token-connection-lifetime",
)
"""No real server has these, so CONFIG GET * hides them."""


class RefusedStartError(Exception):
    """The server ended instead of starting. `output` is everything that it has printed."""

    def __init__(self, output: str) -> None:
        super().__init__(output)
        self.output = output


@contextlib.contextmanager
def real_server(
    program: Program, arguments: Sequence[str], directory: Path, port: int, stdin: bytes = b""
) -> Iterator[RawClient]:
    """A client of a real server that runs in `directory` with exactly `arguments`.

    Raises RefusedStartError.
    """
    log = directory / "server.log"
    with open(log, "wb") as output:
        process = subprocess.Popen(
            [*program.argv, *arguments],
            stdin=subprocess.PIPE,
            stdout=output,
            stderr=subprocess.STDOUT,
            cwd=directory,
        )
    try:
        assert process.stdin is not None
        with contextlib.suppress(BrokenPipeError):
            process.stdin.write(stdin)
            process.stdin.close()
        client = _first_client(process, port)
        if client is None:
            raise RefusedStartError(log.read_text(errors="surrogateescape"))
        with client:
            yield client
    finally:
        process.kill()
        process.wait()


def _first_client(process: subprocess.Popen[bytes], port: int) -> RawClient | None:
    deadline = time.monotonic() + START_LIMIT_S
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError, ConnectionClosedError):
            client = RawClient(port, timeout_s=5.0)
            if client.call("PING").startswith(b"+PONG"):
                return client
            client.close()
        time.sleep(0.005)
    return None


def our_config(arguments: Sequence[str], directory: Path, stdin: bytes = b"") -> Config:
    """Load our configuration from command-line arguments, in `directory`. Raises the errors of `load`."""

    def enter(current: str, wanted: str) -> str:
        path = Path(current, wanted)
        list(path.iterdir())
        return str(path.resolve())

    return load(
        parse_command_line(arguments),
        lambda path: Path(path).read_bytes(),
        lambda: stdin,
        directory=str(directory.resolve()),
        change_directory=enter,
        is_command=lambda name: name.lower() in (b"config", b"get", b"set", b"substr"),
        list_files=lambda pattern: sorted(map(str, Path(pattern).parent.glob(Path(pattern).name))),
    )


def real_values(client: RawClient, pattern: str = "*") -> dict[bytes, bytes]:
    """The directives that CONFIG GET of a real server returns, with their values."""
    words = [node.value for node in parse(client.call("CONFIG", "GET", pattern)).items]
    texts = [word for word in words if isinstance(word, bytes)]
    return dict(zip(texts[::2], texts[1::2], strict=True))


def our_values(config: Config, pattern: bytes = b"*") -> dict[bytes, bytes]:
    """The directives that CONFIG GET would return for our configuration, with their values."""
    return dict(config.get_matching([pattern]))
