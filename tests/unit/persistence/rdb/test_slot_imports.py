"""Valkey's record of an unfinished import of slots."""

import pytest

from pyredis_cluster.persistence.rdb.errors import RdbError
from pyredis_cluster.persistence.rdb.slot_imports import SlotImport, read_slot_import


def test_a_record_is_read_as_it_was_written():
    written = SlotImport(b"f" * 40, [(0, 0), (100, 16383)])
    data = written.encoded()
    assert read_slot_import(data, 1) == (written, len(data))


@pytest.mark.parametrize("slots", [(2, 1), (0, 16384)])
def test_an_invalid_range_is_refused(slots):
    with pytest.raises(RdbError, match="Invalid slot import range"):
        read_slot_import(SlotImport(b"name", [slots]).encoded(), 1)
