"""Which folders of `up --dir` belong to a node."""

import pytest

from pyredis_cluster.deployment.directory.saved_nodes import belongs_to_port


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_nodes_conf_that_windows_has_saved(tmp_path, encoding):
    path = tmp_path / "nodes.conf"
    path.write_bytes(f"{'a' * 40} 127.0.0.1:7000@17000 myself,master - 0 0 1 connected\r\n".encode(encoding))
    assert belongs_to_port(path, 7000)
    assert not belongs_to_port(path, 7001)
