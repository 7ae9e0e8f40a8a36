"""Parsing source files in a process with the garbage of tests."""

import ast
import gc

from pyredis_cluster.finders.syntax import parse_source


class ParsingGarbage:
    def __init__(self):
        self.cycle = self

    def __del__(self):
        ast.parse("1 + 1")


def test_a_finalizer_may_parse_code_meanwhile():
    lines = gc.get_threshold()[0]  # Their nodes are enough to start a collection.
    gc.collect(0)
    ParsingGarbage()
    assert len(parse_source("x = 1\n" * lines).body) == lines
