"""The browser that the tests of the live page share."""

import pytest


@pytest.fixture(scope="package")
def browser():
    from tests.page.driving import chromium  # It needs Playwright, without which the tests are skipped.

    with chromium() as started:
        yield started
