"""Reads the cases of `cases.txt`, and finds the commands that they leave out."""

from __future__ import annotations

import shlex
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from string import Template

_LINES = Path(__file__).with_name("cases.txt").read_text(encoding="utf-8").splitlines()
_NO_SIZE = "no size:"
TAG = "{k}"
"""Replaces `@`. It puts keys into one slot, so that a cluster node takes them in one request."""


def tagged(line: str) -> str:
    """`line` with the hash tag for each `@`, and an `@` for each `@@`."""
    return "@".join(part.replace("@", TAG) for part in line.split("@@"))


@dataclass(frozen=True)
class Case:
    """A line of requests in the notation of `cases.txt`."""

    line: str

    def requests(self, values: Mapping[str, object]) -> Iterator[list[str]]:
        """The requests, with `values` for the `$names`. A word with `...` is repeated `$many` times."""
        for request in tagged(self.line).split(" ; "):
            words = []
            for quoted in shlex.split(request):
                word = Template(quoted.replace("\\n", "\n")).safe_substitute(values)
                if word.endswith("..."):
                    for number in range(1, int(str(values["many"])) + 1):
                        words += word.removesuffix("...").replace("#", str(number)).split(",")
                else:
                    words.append(word)
            yield words

    def commands(self, table: Collection[str]) -> set[str]:
        """The names of the commands in this case. `table` has the names that exist, such as `acl|list`."""
        requests = [request.lower().split() for request in self.line.split(" ; ")]
        return {name if (name := "|".join(words[:2])) in table else words[0] for words in requests}


CASES = [Case(line) for line in _LINES if line and not line.startswith(("#", _NO_SIZE))]
WITHOUT_SIZE = {
    name for line in _LINES if line.startswith(_NO_SIZE) for name in line.rpartition(":")[2].split()
}


def uncovered(table: Collection[str]) -> list[str]:
    """The commands of `table` that have no case and are not listed as having no size. HELP needs none."""
    containers = {name.partition("|")[0] for name in table if "|" in name}
    covered = WITHOUT_SIZE.union(containers, *(case.commands(table) for case in CASES))
    return sorted(name for name in table if name not in covered and not name.endswith("|help"))
