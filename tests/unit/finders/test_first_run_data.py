"""Where data is kept between tests, a repeated test starts from the data of its first run."""

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(2)

SUITE = """
import os, uuid, pytest, {library}

client = {client}

@pytest.fixture(scope="session", autouse=True)
def last_teardown():
    yield
    assert client.get("count") == b"3"

@pytest.fixture(scope="class")
def token():
    assert client.set("count", 0, nx=True)
    client.set(token := uuid.uuid4().hex, 1)
    return token

@pytest.fixture
def noted(request):
    with open("starts", "a") as file:
        has_token = "token" in request.fixturenames and client.exists(request.getfixturevalue("token"))
        print(request.node.name, int(client.get("count")), int(has_token), client.dbsize(), file=file)

class TestWithToken:
    def test_a(self, token, noted): client.incr("count")
    def test_b(self, token, noted): client.incr("count")

def test_c(noted): client.incr("count")
"""
KEPT = "redis", 'redis.from_url(os.environ["URL"])', "--redis-keep-data -o redis_server_env=URL"
FAKE = "fakeredis", "fakeredis.FakeRedis()", "--redis-replace-fakeredis"


@pytest.mark.parametrize("tool", ["--redis-find-bugs", "--redis-faults --redis-fault-allow-errors=client"])
@pytest.mark.parametrize(("library", "client", "options"), [KEPT, FAKE], ids=["kept", "fakeredis"])
def test_with_kept_data_each_rerun_of_a_test_starts_from_the_data_of_its_first_run(
    pytester, monkeypatch, tool, library, client, options
):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    pytester.makepyfile(SUITE.format(library=library, client=client))
    words = f"-p pyredis_cluster.testing.plugin {tool} {options} --redis-fault-kinds=lost_request,restart"
    result = pytester.runpytest_subprocess(*words.split())
    starts = (pytester.path / "starts").read_text().splitlines()
    assert set(starts) == {"test_a 0 1 2", "test_b 1 1 2", "test_c 2 0 2"}
    assert min(map(starts.count, starts)) > 1
    result.assert_outcomes(passed=3)


def test_with_keep_data_the_redis_server_fixture_is_still_empty_in_each_rerun(search):
    app = 'def work(client): return client.incr("a") == 1 and client.expire("a", 60)'
    report = search("def test_it(plain): assert app.work(plain)", "--redis-keep-data", app=app)
    assert "lost_ttl" in report["rules"]
