"""Turns the text fields of one document into its terms."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from pyredis_cluster.modules.search.index.tables import Posting
from pyredis_cluster.modules.search.text.words import STEM, SYNONYM, located_words, sound_of, stem_of

if TYPE_CHECKING:
    from pyredis_cluster.modules.search.schema.definition import Definition, Field
    from pyredis_cluster.modules.search.settings import Settings

_WEIGHT_OF_STEMS: Final = 0.2
_HIGHEST_WEIGHT: Final = 1e9


class Postings:
    """Collects the terms of a document. Positions run on from one field to the next, and skip stop words."""

    def __init__(self, definition: Definition, settings: Settings, language: str) -> None:
        self._definition = definition
        self._settings = settings
        self._language = language
        self._position = 0
        self._found: dict[bytes, list[tuple[int, int, int]]] = {}
        """For each term: the frequency, field bit and position of each occurrence."""
        self.length = 0
        """The number of words, each counted with the weight of its field."""

    def add(self, field: Field, bit: int, texts: Sequence[bytes]) -> None:
        """Add the texts of a field, which has the bit `bit`."""
        settings, stop_words = self._settings, self._definition.stop_words
        weight = min(max(field.weight, 0), _HIGHEST_WEIGHT)
        frequency, stem_frequency = max(int(weight), 1), max(int(weight * _WEIGHT_OF_STEMS), 1)
        fewest, fewest_of_sound = settings[b"MINSTEMLEN"], settings[b"MIN_PHONETIC_TERM_LEN"]
        for number, text in enumerate(texts):
            self._position += max(settings[b"MULTI_TEXT_SLOP"] - 1, 0) if number else 0
            words = [word for word, _, _ in located_words(text, all_letters=settings.is_redis_8)]
            for word in words if text or b"INDEXEMPTY" not in field.flags else [b""]:
                if word in stop_words:
                    continue
                self._position += 1
                self.length += frequency
                self._note(word, frequency, bit)
                if len(word) >= fewest and b"NOSTEM" not in field.flags:
                    stem = stem_of(word, self._language)
                    if stem != word:
                        self._note(STEM + stem, stem_frequency, bit)
                for group in self._definition.synonyms.get(word, ()):
                    self._note(SYNONYM + group, frequency, bit)
                if b"PHONETIC" in field.flags and len(word) >= fewest_of_sound and (sound := sound_of(word)):
                    self._note(sound, frequency, bit)

    def _note(self, term: bytes, frequency: int, bit: int) -> None:
        self._found.setdefault(term, []).append((frequency, bit, self._position))

    def finished(self) -> dict[bytes, Posting]:
        """The posting of each term, without what the options of the index leave out."""
        flags = self._definition.flags
        postings = {}
        for term, occurrences in self._found.items():
            frequencies, bits, positions = zip(*occurrences, strict=True)
            postings[term] = Posting(
                1 if b"NOFREQS" in flags else sum(frequencies),
                -1 if b"NOFIELDS" in flags else sum(set(bits)),
                () if b"NOOFFSETS" in flags else positions,
            )
        return postings
