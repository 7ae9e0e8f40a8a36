"""Finds the failed assertion in the output of a test runner, whose last lines are only a summary.

The result only describes a finding. It never decides whether there is one.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence
from itertools import pairwise, takewhile
from typing import Final

_ESCAPED_COLOUR: Final = re.compile(r"\\x1b\[[0-9;]*m")
_GO_TEST_HEADING: Final = re.compile(r"\s*(?:=== (?:RUN|CONT|NAME)|--- (?P<result>[A-Z]+):) +(?P<name>\S+)")
_GO_MESSAGE: Final = re.compile(r"\s+\S+\.go:\d+:(?: |$)")
_GO_CRASH: Final = re.compile(r"panic: |fatal error: ")
_GO_FAILURE_WORDS: Final = re.compile(r"(?i)\b(?:want|got\b|expect|unexpected|err|fail)")
_TESTIFY_ERROR: Final = re.compile(r"Error Trace:.*? Error: (?P<message>.*?)(?: Diff: .*| Test: .*)?$")
_PYTEST_ERROR: Final = "E   "
_JEST_HEADING: Final = re.compile(r"  ● (?!Console$)")
_SOURCE_OR_STACK: Final = re.compile(r"(?:> *)?\d+ \||at ")
_JEST_MATCHER_NOTE: Final = re.compile(r" // (?:Object\.is|deep) equality")
_TAP_ERROR: Final = re.compile(r"\s+error: (?:\|-|(?P<message>.*))")
_NODE_HEADING: Final = "✖ failing tests:"
_MAVEN_HEADING: Final = re.compile(r"\[ERROR\] (?:Failures|Errors):\s*$")


def failed_assertion(lines: Sequence[str], is_new: Callable[[str], bool]) -> str:
    """Return the message of a failed test in one line, or "" if the output is of no known runner.

    `is_new` says whether a line is absent from the output of the run without a fault.
    """
    lines = [_ESCAPED_COLOUR.sub("", line) for line in lines]
    if message := _read_go(lines, is_new):
        return message
    for read in (_read_pytest, _read_jest, _read_tap, _read_node, _read_maven):
        if message := read(lines):
            return message
    return ""


def _read_go(lines: Sequence[str], is_new: Callable[[str], bool]) -> str:
    """Read the output of `go test`, in which `t.Log` and `t.Errorf` look the same."""
    if not any(line.startswith(("FAIL\t", "--- FAIL: ")) for line in lines):
        return ""
    messages = [_go_message(lines, index) for index in _find_go_messages(lines) if is_new(lines[index])]
    failures = [message for message in messages if _GO_FAILURE_WORDS.search(message)]
    crashes = [line for line in lines if _GO_CRASH.match(line)]
    if failures:  # A test that continues after `t.Errorf` often panics as a consequence.
        return _without_testify_labels(failures[0])
    if crashes:
        return crashes[0]
    return messages[-1] if messages else ""


def _find_go_messages(lines: Sequence[str]) -> Iterator[int]:
    """Yield the index of each line that begins a message of a failed test or subtest."""
    headings = [_GO_TEST_HEADING.match(line) for line in lines]
    failed_tests = {heading["name"] for heading in headings if heading and heading["result"] == "FAIL"}
    current_test = ""
    for index, heading in enumerate(headings):
        if heading:
            current_test = heading["name"]
        elif current_test in failed_tests and _GO_MESSAGE.match(lines[index]):
            yield index


def _go_message(lines: Sequence[str], index: int) -> str:
    return _join([lines[index], *_indented_below(lines, index)])


def _without_testify_labels(message: str) -> str:
    """Reduce a message of testify to its location and its field `Error`."""
    return _TESTIFY_ERROR.sub(r"\g<message>", message)


def _read_pytest(lines: Sequence[str]) -> str:
    """Return the first line of the last exception. Earlier ones may only be its causes."""
    message = ""
    previous = ""
    for line in lines:
        if line.startswith(_PYTEST_ERROR) and not previous.startswith(_PYTEST_ERROR):
            message = line.removeprefix(_PYTEST_ERROR).strip()
        previous = line
    return message


def _read_jest(lines: Sequence[str]) -> str:
    """Return the text between the name of the first failed test and the excerpt of its source."""
    for index, line in enumerate(lines):
        if _JEST_HEADING.match(line):
            return _JEST_MATCHER_NOTE.sub("", _join_until_stack(_indented_below(lines, index)))
    return ""


def _read_tap(lines: Sequence[str]) -> str:
    """Return the field `error` of the first failed test, as `node --test` prints it."""
    has_failed = False
    for index, line in enumerate(lines):
        if line.lstrip().startswith("not ok "):
            has_failed = True
        elif has_failed and (error := _TAP_ERROR.match(line)):
            return error["message"] or _join(_indented_below(lines, index))
    return ""


def _read_node(lines: Sequence[str]) -> str:
    """Return the first error in the final list of `node --test`, with the reporter `spec`."""
    if _NODE_HEADING not in lines:
        return ""
    for index in range(lines.index(_NODE_HEADING) + 1, len(lines)):
        if lines[index].startswith("✖ "):
            return _join_until_stack(_indented_below(lines, index))
    return ""


def _read_maven(lines: Sequence[str]) -> str:
    """Return the first entry of the results that Surefire lists."""
    for heading, entry in pairwise(lines):
        if _MAVEN_HEADING.match(heading):
            return entry.removeprefix("[ERROR]").strip()
    return ""


def _indented_below(lines: Sequence[str], index: int) -> list[str]:
    """Return the lines after `lines[index]`, for as long as they are empty or indented further."""
    depth = _indentation(lines[index])
    following = (lines[later] for later in range(index + 1, len(lines)))
    return list(takewhile(lambda line: not line.strip() or _indentation(line) > depth, following))


def _indentation(line: str) -> int:
    return len(line) - len(line.lstrip())


def _join_until_stack(lines: Sequence[str]) -> str:
    """Join the lines of a JavaScript error, without its stack trace and the excerpt of its source."""
    return _join(list(takewhile(lambda line: not _SOURCE_OR_STACK.match(line.lstrip()), lines)))


def _join(lines: Sequence[str]) -> str:
    return " ".join(" ".join(lines).split())
