"""The prompt in a terminal: editing, history, completion, and the grammar of the command as a hint."""

from __future__ import annotations

import contextlib
from collections import deque
from collections.abc import Iterator
from typing import Final

from prompt_toolkit import PromptSession
from prompt_toolkit.application import get_app
from prompt_toolkit.completion import CompleteEvent, Completer, Completion
from prompt_toolkit.document import Document
from prompt_toolkit.layout.processors import AfterInput
from prompt_toolkit.patch_stdout import patch_stdout
from prompt_toolkit.shortcuts import CompleteStyle

from pyredis_cluster.cli.client.history import PrivateHistory
from pyredis_cluster.cli.client.lines import Interpreter
from pyredis_cluster.cli.client.manual import Manual
from pyredis_cluster.cli.client.output import decode_text, encode_text, say
from pyredis_cluster.printable import printable
from pyredis_cluster.protocol.words import UnbalancedQuotes, split_words

_HINT_STYLE: Final = "fg:ansibrightblack"
_SUBSCRIBED_HINT: Final = "Reading messages... (press Ctrl-C to quit or type a command)"


class Prompt:
    """Reads lines from the terminal and runs them."""

    def __init__(self, interpreter: Interpreter) -> None:
        self._interpreter = interpreter
        self._session = interpreter.session
        self._pending_lines: deque[str] = deque()
        self._editor: PromptSession[str] = PromptSession(
            history=PrivateHistory(),
            complete_while_typing=False,
            complete_style=CompleteStyle.READLINE_LIKE,
            input_processors=[AfterInput(self._hint, _HINT_STYLE)],
        )

    def run(self) -> None:
        """Run lines until `quit`, Ctrl-D, or Ctrl-C at an empty prompt.

        Ctrl-C also cancels a subscription, MONITOR or a blocking command, by making a new connection.
        """
        while True:
            try:
                return self._interpreter.run(self._read_line)
            except KeyboardInterrupt:
                self._pending_lines.clear()
                say("")

    def _read_line(self) -> bytes | None:
        """Return the next typed or pasted line, or None if the user wants to quit."""
        while not self._pending_lines:
            try:
                self._pending_lines += self._prompt_for_input().splitlines()
            except EOFError:
                return None
            except KeyboardInterrupt:
                if self._session.is_subscribed:
                    raise
                if not self._editor.default_buffer.text:
                    return None
        return encode_text(self._pending_lines.popleft())

    def _prompt_for_input(self) -> str:
        """Show the prompt, and return the text that the user enters. Pasted text may have several lines."""
        completer = _WordCompleter(self._interpreter.manual)
        with patch_stdout() if self._session.is_subscribed else contextlib.nullcontext():
            return self._editor.prompt(lambda: printable(self._session.prompt), completer=completer)

    def _hint(self) -> str:
        """Return the grey text to show after the input: the syntax of the arguments that may follow."""
        line = self._editor.default_buffer.text
        if get_app().is_done:
            return ""
        if not line:
            return _SUBSCRIBED_HINT if self._session.is_subscribed else ""
        hint = printable(self._interpreter.manual.hint(_split_unfinished_line(line)))
        return hint if line.endswith(" ") else f" {hint}"


class _WordCompleter(Completer):
    """Completes commands, subcommands and keywords, in upper case unless the user types in lower case."""

    def __init__(self, manual: Manual) -> None:
        self._manual = manual

    def get_completions(self, document: Document, complete_event: CompleteEvent) -> Iterator[Completion]:
        before, _, typed_part = document.text_before_cursor.rpartition(" ")
        for word in self._manual.next_words(_split_unfinished_line(before)):
            if word.startswith(typed_part.upper()):
                yield Completion(word.lower() if typed_part.islower() else word, -len(typed_part))


def _split_unfinished_line(line: str) -> list[str]:
    """Split a line that is being typed, whose last quote may still be open."""
    for closing in (b"", b'"', b"'"):
        with contextlib.suppress(UnbalancedQuotes):
            return list(map(decode_text, split_words(encode_text(line) + closing)))
    return []
