"""docs/tasks/frameworks.md has the same versions of frameworks as the programs in tests/applications."""

from __future__ import annotations

import json
import re
from pathlib import Path

ROOT = Path(__file__).parents[2]
APPLICATIONS = ROOT / "tests/applications"
PACKAGES = {"channels_redis": "channels-redis", "redis-py": "redis", "spring data redis": "spring-data-redis"}
FROM_DEBIAN = "sidekiq"


def pinned() -> set[tuple[str, str]]:
    """The names and versions of the packages that the programs in tests/applications require."""
    found: set[tuple[str, str]] = set()
    for path in APPLICATIONS.glob("python/*/requirements.txt"):
        found |= set(re.findall(r"^(.+)==(.+)$", path.read_text("utf-8"), re.MULTILINE))
    for path in APPLICATIONS.glob("node/*/package.json"):
        found |= set(json.loads(path.read_text("utf-8"))["dependencies"].items())
    pom = (APPLICATIONS / "java/pom.xml").read_text("utf-8")
    return found | set(re.findall(r"<artifactId>(.*?)</artifactId>\s*<version>(.*?)</version>", pom))


def test_versions_are_the_pinned_ones() -> None:
    page = (ROOT / "docs/tasks/frameworks.md").read_text("utf-8")
    rows = [
        (PACKAGES.get(name.lower(), name.lower()), version)
        for name, version in re.findall(r"^\| \[(.+?)\]\(.+?\) \| (\S+) \|", page, re.MULTILINE)
    ]
    assert len(rows) > 12
    # Some descriptions on the page mention a second package with its version, so check that, too.
    rows += re.findall(r"\b([a-z-]+-redis) (\d[\d.]*\d)\b", page)
    assert "taskiq-redis" in dict(rows)
    assert {row for row in rows if row[0] != FROM_DEBIAN} <= pinned()
