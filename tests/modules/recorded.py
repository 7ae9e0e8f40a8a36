"""Transcripts of modules with the replies of the real ones, so that they are checked without the binaries.

    --- a section, which begins with an empty server
    > JSON.TYPE key $
    2 ["object"]
    3 [["object"]]

A reply without a number is the same in RESP2 and RESP3. A mark after `>` loosens the comparison: `~` ignores
the order in the outer list and `~~` in all, `%` rounds numbers to five digits, and `?` compares only types.

To add a command, write its line and record the replies:

    PYREDIS_TEST_MODULES=DIRECTORY python -m tests.modules.recorded tests/modules/transcripts/NAME.txt
"""

import contextlib
import os
import re
import sys
from pathlib import Path

from pyredis_cluster.cli.client.connection import Connection, ServerAddress
from pyredis_cluster.cli.client.replies import AGGREGATES, Kind
from pyredis_cluster.protocol.command_stream import encode_request
from pyredis_cluster.protocol.words import quote_word, split_words
from tests.support.lacking import MODULES
from tests.support.servers import real_program, running, skip_without

TRANSCRIPTS = Path(__file__).with_name("transcripts")
_FRACTION = re.compile(rb"-?\d+(\.\d+(e[-+]?\d+)?|e[-+]?\d+)")
_BRACKETS = {Kind.ARRAY: "[%s]", Kind.SET: "~[%s]", Kind.MAP: "{%s}", Kind.PUSH: ">[%s]"}


@contextlib.contextmanager
def real_modules(*options, version="7.4", cluster=False):
    """A real server with the `.so` files in `PYREDIS_TEST_MODULES`. Skips the test without these."""
    directory = os.environ.get("PYREDIS_TEST_MODULES") or skip_without(MODULES)
    loading = [word for path in sorted(Path(directory).glob("*.so")) for word in ("--loadmodule", str(path))]
    with running(real_program(version), *loading, *options, cluster=cluster) as server:
        yield server


class Talk(contextlib.AbstractContextManager):
    """A connection that returns replies with their exact types."""

    def __init__(self, port, protocol=2):
        self._connection = Connection(ServerAddress("127.0.0.1", port), None)
        self.ask("HELLO", protocol)

    def ask(self, *words):
        return self.ask_all([words])[0]

    def ask_all(self, requests):
        """The replies to a pipeline, which must fit into the buffers of the sockets."""
        for words in requests:
            request = [word if isinstance(word, bytes) else str(word).encode() for word in words]
            self._connection.send(encode_request(*request))
        return [self._connection.reply() for _ in requests]

    def __exit__(self, *_):
        self._connection.close()


def notation(reply, mark=""):
    """A reply in one line."""
    if reply.kind in AGGREGATES:
        items = [notation(item, mark if "~~" in mark else mark.replace("~", "")) for item in reply.items]
        if reply.kind is Kind.MAP:
            items = [f"{key}: {value}" for key, value in zip(items[::2], items[1::2], strict=True)]
        is_unordered = "~" in mark or reply.kind is Kind.SET
        return _BRACKETS[reply.kind] % " ".join(sorted(items) if is_unordered else items)
    if reply.kind is Kind.NULL:
        return "nil"
    text = b"" if "?" in mark and reply.kind is not Kind.STATUS else reply.text
    if "%" in mark and _FRACTION.fullmatch(text):
        text = b"%.5g" % float(text)
    quoted = quote_word(text).decode()
    return quoted if reply.kind is Kind.BULK else reply.kind.value.decode() + quoted[1:-1]


def sections_of(path):
    """The lines of each section of a transcript, by its title."""
    _, *sections = re.split(r"^(?=--- )", path.read_text("utf-8"), flags=re.MULTILINE)
    return {section.splitlines()[0][4:]: section.splitlines() for section in sections}


def played(lines, port, *, reloads=False):
    """The lines of a section, with the replies of the server on `port` in place of the recorded ones.

    With `reloads`, the server saves and loads all data before each command.
    """
    requests = [line for line in lines if line.startswith(">")]
    replies = zip(*(_replies(requests, port, protocol, reloads) for protocol in (2, 3)), strict=True)
    result = []
    for line in lines:
        if line.startswith(">"):
            old, new = next(replies)
            result += [line, old] if old == new else [line, f"2 {old}", f"3 {new}"]
        elif not line or line.startswith(("# ", "--- ")):
            result.append(line)
    return result


def _replies(requests, port, protocol, reloads):
    replies = []
    with Talk(port, protocol) as talk:
        talk.ask("FLUSHALL")
        for line in requests:
            if reloads:
                _reload(port)
            mark, _, words = line.partition(" ")
            replies.append(notation(talk.ask(*split_words(words.encode())), mark))
    return replies


def _reload(port):
    with Talk(port) as talk:
        assert notation(talk.ask("DEBUG", "RELOAD")) == "+OK"


if __name__ == "__main__":
    with real_modules("--enable-debug-command", "yes") as real:
        for path in map(Path, sys.argv[1:]):
            recorded = [line for lines in sections_of(path).values() for line in played(lines, real.port)]
            path.write_text("\n".join(recorded) + "\n", "utf-8")
