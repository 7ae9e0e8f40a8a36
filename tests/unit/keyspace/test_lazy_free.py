"""Which deleted values count as freed in the background."""

from tests.support.inprocess import Harness


def test_the_nodes_of_the_latest_pushes_count():
    harness = Harness(list_max_listpack_size=2)
    for _ in range(200):
        harness.run("RPUSH list element")
    harness.run("UNLINK list")
    assert harness.state.keyspace.lazy_free.count == 1
