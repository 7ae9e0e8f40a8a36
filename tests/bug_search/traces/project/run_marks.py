"""A pytest plugin that shows in a trace of system calls where each run of a test begins."""

import os

import pytest


@pytest.fixture(autouse=True)
def _mark_run(request):
    os.access(f"/run-of/{request.node.name}", os.F_OK)


@pytest.hookimpl(trylast=True)
def pytest_unconfigure():
    os.access("/run-of/", os.F_OK)  # Libraries close their files after this.
