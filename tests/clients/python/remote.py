"""Runs instructions from stdin with redis-py or valkey-py. `README.md` describes them.

Usage: remote.py redis|valkey HOST:PORT...
"""

import contextlib
import importlib
import itertools
import sys
import threading
import time
from typing import Any

library = importlib.import_module(sys.argv[1])
TIMEOUT_S = 0.5
Client, ClusterClient, Error = (
    getattr(library, name)
    for name in {
        "redis": ("Redis", "RedisCluster", "RedisError"),
        "valkey": ("Valkey", "ValkeyCluster", "ValkeyError"),
    }[sys.argv[1]]
)
ClusterError = getattr(library.exceptions, f"{ClusterClient.__name__}Exception")
"""Raised if no node answers in time. It is no subclass of `Error`."""


class Writer(threading.Thread):
    """Writes new keys, one after the other, until `stop` is called."""

    run_count = itertools.count()

    def __init__(self, client: Any) -> None:
        super().__init__(daemon=True)
        self.client = client
        self.prefix = f"written:{next(self.run_count)}"
        self.acknowledged: list[int] = []
        self.refused = self.streak = 0
        self.ending = False

    def run(self) -> None:
        """Write new keys until `stop` is called, and count the successes and errors."""
        number = 0
        while not self.ending:
            number += 1
            try:
                self.client.set(f"{self.prefix}:{number}", number)
                self.acknowledged.append(number)
                self.streak += 1
            except (Error, ClusterError):
                self.refused += 1
                self.streak = 0
            time.sleep(0.002)

    def stop(self) -> str:
        """Stop writing, and read all acknowledged keys again to find lost writes.

        Returns the numbers of acknowledged, refused and lost writes.
        """
        self.ending = True
        self.join()
        got = [self.client.get(f"{self.prefix}:{number}") for number in self.acknowledged]
        lost = sum(value != str(number) for value, number in zip(got, self.acknowledged, strict=True))
        return f"{len(self.acknowledged)} {self.refused} {lost}"


def connect(**options: Any) -> Any:
    """A client of the cluster. On a busy machine, the first attempts may time out."""
    for _ in range(10):
        with contextlib.suppress(ClusterError):
            return ClusterClient(**options)
    return ClusterClient(**options)


def main() -> None:
    """Read one instruction per line from stdin, run it, and print its answer."""
    options: dict[str, Any] = {"decode_responses": True, "socket_timeout": TIMEOUT_S}
    addresses = [word.split(":") for word in sys.argv[2:]]
    nodes = [
        importlib.import_module(f"{library.__name__}.cluster").ClusterNode(host, int(port))
        for host, port in addresses
    ]
    client = connect(startup_nodes=nodes, **options)
    writer = Writer(client)

    def call(address: str, *words: str) -> object:
        host, port = address.split(":")
        with Client(host=host, port=int(port), **options) as node:
            return node.execute_command(*words)

    def write() -> str:
        nonlocal writer
        writer = Writer(client)
        writer.start()
        return "writing"

    instructions: dict[str, Any] = {
        "get": client.get,
        "set": lambda key, value: "OK" if client.set(key, value) else None,
        "mget": lambda *keys: " ".join(client.mget(*keys)),
        "call": call,
        "write": write,
        "progress": lambda: f"{len(writer.acknowledged)} {writer.refused} {writer.streak}",
        "stop": lambda: writer.stop(),
    }
    print(sys.argv[1] + "-py", library.__version__, flush=True)
    for line in sys.stdin:
        name, *words = line.rstrip("\n").split("\t")
        try:
            answer = str(instructions[name](*words))
        except Exception as error:
            answer = f"! {type(error).__name__}: {error}".replace("\n", " ")
        print(answer, flush=True)


main()
