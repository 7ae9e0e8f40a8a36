"""Links do not change the name or the role of a source file."""

from __future__ import annotations

import sys
import sysconfig

import pytest

from pyredis_cluster.finders import project
from pyredis_cluster.finders.project import Project, Role

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="links need a privilege")

BOTH_WAYS = pytest.mark.parametrize(("configured", "imported"), [("link", "real"), ("real", "link")])


def frame_in(path):
    return eval(compile("sys._getframe()", str(path), "eval"), {"sys": sys, "__name__": "some"})


@pytest.fixture(autouse=True)
def _linked_folder(tmp_path):
    (tmp_path / "real").mkdir()
    (tmp_path / "link").symlink_to(tmp_path / "real")


@BOTH_WAYS
def test_a_symlinked_standard_library_is_not_classified_as_application_code(
    tmp_path, monkeypatch, configured, imported
):
    paths = sysconfig.get_paths() | {"stdlib": str(tmp_path / configured)}
    monkeypatch.setattr(sysconfig, "get_paths", lambda: paths)
    monkeypatch.setattr(project, "_library_folders", project._library_folders.__wrapped__)
    assert Project().role_of(frame_in(tmp_path / imported / "threading.py")) is Role.MACHINERY


@BOTH_WAYS
def test_files_of_a_symlinked_project_are_classified_as_project_code(tmp_path, configured, imported):
    linked = Project(str(tmp_path / configured))
    frame = frame_in(tmp_path / imported / "checks.py")
    assert linked.file_of(frame) == ("checks.py", Role.APPLICATION, True)
    linked.add_test_file(str(tmp_path / configured / "checks.py"))
    assert linked.role_of(frame) is Role.HELPER


def test_a_file_in_a_symlinked_sys_path_folder_is_named_relative_to_that_folder(tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(tmp_path / "link" / "src")
    frame = frame_in(tmp_path / "link" / "src" / "app.py")
    assert Project(str(tmp_path / "real")).file_of(frame).name == "app.py"


def test_a_symlinked_source_file_is_named_after_the_link_and_not_its_target(tmp_path):
    path = tmp_path / "real" / "app.py"
    path.symlink_to(tmp_path / "stored.py")
    assert Project(str(path.parent)).file_of(frame_in(path)).name == "app.py"
