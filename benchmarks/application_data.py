"""Data as applications have it: cached JSON, pages, sessions, queues and streams."""

from __future__ import annotations

import json
import pickle
import random
import string
from collections.abc import Callable, Iterator
from typing import Any

Request = tuple[str | bytes, ...]

_WORDS = 2000
_CONTAINERS = 20
"""The number of queues, and of streams."""


class Texts:
    """Makes texts from a fixed vocabulary, so that they compress about as well as real ones."""

    def __init__(self) -> None:
        self._random = random.Random(1)
        self._words = [self._new_word() for _ in range(_WORDS)]

    def _new_word(self) -> str:
        return "".join(self._random.choices(string.ascii_lowercase, k=self._random.randint(3, 9)))

    def words(self, count: int) -> str:
        """That many words, with spaces between them."""
        return " ".join(self._random.choices(self._words, k=count))

    def order(self, lines: int) -> dict[str, Any]:
        """An order, whose JSON has about 100 bytes for each line, and 100 more."""
        return {
            "id": self._random.randbytes(16).hex(),
            "customer": self.words(2),
            "paid": self._random.random() < 0.5,
            "lines": [self._line() for _ in range(lines)],
        }

    def _line(self) -> dict[str, Any]:
        return {
            "sku": self._random.randbytes(4).hex(),
            "title": self.words(5),
            "quantity": self._random.randint(1, 9),
            "price": self._random.randrange(100_000) / 100,
        }


def _cached_json(texts: Texts, number: int) -> Request:
    return "SET", f"order:{number}", json.dumps(texts.order(19))


def _page(texts: Texts, number: int) -> Request:
    cards = [f'<div class="card"><h2>{texts.words(3)}</h2><p>{texts.words(20)}</p></div>' for _ in range(200)]
    return "SET", f"page:{number}", "\n".join(cards)


def _session(texts: Texts, number: int) -> Request:
    cart = pickle.dumps(texts.order(12), protocol=4)
    return "HSET", f"session:{number}", "user", str(number), "name", texts.words(2), "cart", cart


def _job(texts: Texts, number: int) -> Request:
    return "RPUSH", f"queue:{number % _CONTAINERS}", json.dumps(texts.order(2))


def _event(texts: Texts, number: int) -> Request:
    data = json.dumps(texts.order(1))
    return "XADD", f"events:{number % _CONTAINERS}", f"{number + 1}-0", "type", texts.words(1), "data", data


KINDS: dict[str, Callable[[Texts, int], Request]] = {
    "json": _cached_json,
    "pages": _page,
    "sessions": _session,
    "queues": _job,
    "streams": _event,
}


def requests_for(kind: str, size_bytes: int) -> Iterator[Request]:
    """Requests that write about `size_bytes` of this kind of data; the same ones each time."""
    texts = Texts()
    number = 0
    while size_bytes > 0:
        request = KINDS[kind](texts, number)
        yield request
        size_bytes -= len(request[-1])
        number += 1
