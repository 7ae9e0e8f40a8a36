"""The directive `modules` and `loadmodule` lines turn optional modules on."""

import pytest

from pyredis_cluster import Server


@pytest.mark.parametrize("modules", ["jsno", "all,json", "none,search"])
def test_unknown_modules_are_refused(modules):
    with pytest.raises(ValueError, match="must be all, none, or some of these"), Server(modules=modules):
        pass


def test_vector_sets_stay_without_modules():
    with Server(redis_version="8.6", modules="none") as server:
        assert [module[b"name"] for module in server.client().module_list()] == [b"vectorset"]
