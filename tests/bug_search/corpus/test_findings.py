"""The comparison of findings with a labelled list."""

from pathlib import Path

import pytest

from tests.bug_search.corpus.findings import Finding, compare, from_list, from_report, summary

FOUND = Finding("lost_ttl", "app.py:7", "app_crash", "error")
BUG = FOUND._replace(label="bug", reason="INCR | EXPIRE")


def test_a_label_survives_another_fault_and_level():
    assert compare([BUG], [FOUND._replace(fault="kill")]) == ([BUG._replace(fault="kill")], [])
    warning = BUG._replace(level="warning")
    assert compare([BUG], [FOUND._replace(level="warning")]) == ([warning], [f"was error: {warning}"])


def test_another_site_is_another_finding():
    moved = FOUND._replace(site="app.py:8")
    assert compare([BUG], [moved]) == ([moved], [f"new: {moved}", f"gone: {BUG}"])


def test_a_duplicate_does_not_get_the_label():
    duplicate = FOUND._replace(fault="kill")
    assert compare([BUG], [duplicate, FOUND]) == ([BUG, duplicate], [f"new: {duplicate}"])


def test_the_share_counts_unlabelled_errors_but_no_warnings():
    _, errors, _, share = summary([BUG, FOUND, BUG._replace(level="warning")])
    assert errors.split() == ["lost_ttl", "app_crash", "error", "1", "0", "0", "1"]
    assert share == "1 of 2 errors are bugs (50%); 1 unlabelled"


def test_a_site_does_not_depend_on_the_installation():
    entry = {
        "rule": "lost_ttl",
        "site": "/x/site-packages/app.py:7",
        "point": "app_crash:1",
        "level": "error",
    }
    assert from_report({"findings": [entry]}) == [FOUND]


def test_a_misspelled_label_is_refused():
    assert from_list(f"{BUG}\n{FOUND}\n") == [BUG, FOUND]
    with pytest.raises(ValueError, match="bgu"):
        from_list(str(BUG._replace(label="bgu")))


def test_each_checked_in_label_has_a_reason():
    files = Path(__file__).parent.glob("labels/*.txt")
    findings = [each for file in files for each in from_list(file.read_text())]
    assert findings
    assert [each for each in findings if each.label != "unlabelled" and not each.reason] == []
