r"""Translates the regular expressions of ARGREP into Python's.

They are POSIX extended expressions on bytes, with some of Perl's additions, such as `\d` and `(?i)`.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from pyredis_cluster.protocol.errors import CommandError

_MOST_BYTES = 2048
_MOST_REPEATS = 255
_EMPTY = "ERR regular expression is empty"
_TOO_LONG = f"ERR regular expression is too long, maximum is {_MOST_BYTES} bytes"
_BACKREFERENCE = "ERR regular expression backreferences are not supported"

_TOKEN = re.compile(
    rb"""\\Q(?P<quoted>.*?)(?:\\E|\Z)
    | \\x(?P<code>\{[0-9a-fA-F]{1,2}\}|[0-9a-fA-F]{1,2})
    | \[(?P<set>\^?+\]?+(?:\[:[^]]*:\]|[^]])*+)\]
    | (?P<repeat>[*+?]|\{[^}]*\})(?P<lazy>\??)
    | \(\?(?P<case>-?i)\) | \(\?(?:-?i)?:? | \\. | .""",
    re.VERBOSE | re.DOTALL,
)
_MEMBER = re.compile(rb"\[:([^]]*):\]|(.)(?:-(.))?", re.DOTALL)
_BOUNDS = re.compile(rb"\{(?=[0-9,])([0-9]*)(?:,([0-9]*))?\}")
_CLASSES = {
    b"alnum": b"0-9A-Za-z",
    b"alpha": b"A-Za-z",
    b"blank": rb" \t",
    b"cntrl": rb"\x00-\x1f\x7f",
    b"digit": b"0-9",
    b"graph": b"!-~",
    b"lower": b"a-z",
    b"print": b" -~",
    b"punct": rb"!-/:-@\[-`{-~",
    b"space": rb"\s",
    b"upper": b"A-Z",
    b"xdigit": b"0-9A-Fa-f",
}
_SPECIAL = {
    **{b"\\%c" % letter: b"\\%c" % letter for letter in b"dDsSwWbBafnrt"},
    rb"\e": rb"\x1b",
    rb"\<": rb"\b(?=\w)",
    rb"\>": rb"\b(?<=\w)",
    b"$": rb"\Z",
    b"^": b"^",
    b".": b".",
}
_ASSERTIONS = {_SPECIAL[each] for each in (b"^", b"$", rb"\<", rb"\>", rb"\b", rb"\B")}
_UNFINISHED = {b"[": "Missing ']'", b"{": "Missing '}'", b"\\": "Trailing backslash"}
_OPENING = (b"(", b"(?:", b"(?i:", b"(?-i:")


def _invalid(reason: str) -> CommandError:
    return CommandError(f"ERR invalid regular expression: {reason}")


def compile_expression(pattern: bytes, nocase: bool) -> re.Pattern[bytes]:
    """Compile a pattern. Raises CommandError with Redis's text if it is invalid."""
    if not pattern:
        raise CommandError(_EMPTY)
    if len(pattern) > _MOST_BYTES:
        raise CommandError(_TOO_LONG)
    try:
        text = _group(_TOKEN.finditer(pattern), is_nested=False)
        return re.compile(text, re.DOTALL | (re.IGNORECASE if nocase else 0))
    except RecursionError:
        raise _invalid("Out of memory") from None


def _group(tokens: Iterator[re.Match[bytes]], *, is_nested: bool) -> bytes:
    """Translate the tokens up to the end of the current group."""
    parts = [b""]
    for token in tokens:
        text = token[0]
        if token["repeat"]:
            repeated = b"(?:%b)%b%b" % (parts[-1], _repeat(token), token["lazy"])
            # In Redis, an assertion must hold even if it is optional, as in `^?`.
            parts[-1] = parts[-1] if parts[-1] in _ASSERTIONS else repeated
        elif token["case"]:
            return b"%b(?%b:%b)" % (b"".join(parts), token["case"], _group(tokens, is_nested=is_nested))
        elif text in _OPENING:
            parts.append(b"%b%b)" % (b"(?:" if text == b"(" else text, _group(tokens, is_nested=True)))
        elif text == b")" and is_nested:
            return b"".join(parts)
        elif text == b"|":
            parts += text, b""
        elif token["quoted"] is not None:
            parts += (b"\\x%02x" % byte for byte in token["quoted"])
        else:
            parts.append(_atom(token))
    if is_nested:
        raise _invalid("Missing ')'")
    return b"".join(parts)


def _repeat(token: re.Match[bytes]) -> bytes:
    text = token["repeat"]
    if text.startswith(b"{"):
        match = _BOUNDS.fullmatch(text)
        bounds = [int(each) for each in match.groups() if each] if match else []
        if match is None or bounds != sorted(bounds):
            raise _invalid("Invalid contents of {}")
        if max(bounds, default=0) > _MOST_REPEATS:
            raise _invalid(f"Maximum repetition in {{}} larger than {_MOST_REPEATS}")
    if not token["lazy"] and token.string.startswith((b"*", b"+"), token.end()):
        raise _invalid("Invalid use of repetition operators")
    return text


def _atom(token: re.Match[bytes]) -> bytes:
    text = token[0]
    if token["set"] is not None:
        return _set(token["set"])
    if token["code"]:
        return b"\\x%02x" % int(token["code"].strip(b"{}"), 16)
    if text in _UNFINISHED:
        raise _invalid(_UNFINISHED[text])
    if text.startswith(b"(?"):
        raise _invalid("Invalid regexp")
    if text[1:].isdigit():
        raise CommandError(_BACKREFERENCE)
    return _SPECIAL.get(text) or b"\\x%02x" % text[-1]


def _set(members: bytes) -> bytes:
    """Translate what is between the brackets of a set. There, a backslash is an ordinary character."""
    if b"[." in members or b"[=" in members:
        raise _invalid("Unknown collating element")
    parts = [b"[^" if members.startswith(b"^") else b"["]
    for name, low, high in _MEMBER.findall(members.removeprefix(b"^")):
        if not low and name not in _CLASSES:
            raise _invalid("Unknown character class name")
        if high and high < low:
            raise _invalid("Invalid character range")
        parts.append(b"\\x%02x-\\x%02x" % (low[0], (high or low)[0]) if low else _CLASSES[name])
    return b"".join(parts) + b"]"
