"""The optional modules reply as the real ones did when the transcripts were recorded."""

import pytest

from pyredis_cluster import Server
from tests.modules.recorded import TRANSCRIPTS, played, sections_of

pytestmark = pytest.mark.level(1)

SECTIONS = {
    f"{path.stem}: {title}": lines
    for path in sorted(TRANSCRIPTS.glob("*.txt"))
    for title, lines in sections_of(path).items()
}


@pytest.fixture(scope="module")
def port():
    with Server(redis_version="7.4", modules="all") as server:
        yield server.port


@pytest.mark.parametrize("name", SECTIONS)
def test_replies(name, port):
    for word, library in (("GEOSHAPE", "shapely"), ("PHONETIC dm:", "metaphone")):
        if any(word in line for line in SECTIONS[name]):
            pytest.importorskip(library)
    assert played(SECTIONS[name], port) == SECTIONS[name]
