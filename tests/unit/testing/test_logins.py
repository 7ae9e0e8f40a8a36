"""Clients, replicas and sentinels of test servers log in with the configured users."""

import hashlib

import pytest
import redis

from pyredis_cluster import Cluster, SentinelGroup, Server, StartError

USERS = ["default off", "reader on >r ~* +@read +@connection +cluster +acl", "admin on >a ~* &* +@all"]


@pytest.fixture
def acl_file(tmp_path):
    path = tmp_path / "users.acl"
    path.write_text("".join(f"user {line}\n" for line in USERS))
    return path


@pytest.mark.level(2)
@pytest.mark.parametrize(
    ("config", "user"), [({"requirepass": "a", "user": USERS[1]}, "default"), ({"user": USERS}, "admin")]
)
def test_logins_survive_a_failover_and_restarts(config, user):
    with SentinelGroup(replicas=1, config=config, sentinel_config={"user": USERS[::2]}) as group:
        old = group.primary
        url = old.url
        group.fail_over()
        old.stop()
        assert old.url == url
        old.start()
        group.sentinels[0].restart()
        group.wait_ready()
        assert old.url == url
        assert group.client().acl_whoami() == user
        assert group.client(username="reader").acl_whoami() == "reader"


@pytest.mark.parametrize("password", [">a", "nopass"])
def test_a_cluster_starts_with_the_default_user_off(password):
    with Cluster(
        primaries=1, config={"user": ["default off", f"admin on {password} ~* &* +@all"]}
    ) as cluster:
        assert cluster.client().set("key", "value")
        with redis.from_url(cluster.url) as client:
            assert client.acl_whoami() == "admin"


def test_a_cluster_client_ignores_the_old_password_of_a_node_that_is_down():
    with Cluster(primaries=1, config={"requirepass": "old"}) as cluster:
        for node in cluster.nodes:
            node.run("CONFIG", "SET", "requirepass", "new")
        cluster.nodes[0].kill()
        assert cluster.url.startswith("redis://:new@")


def test_given_credentials_are_used_even_if_they_are_wrong():
    with Cluster(
        primaries=1, replicas_per_primary=0, config={"user": USERS, "masterauth": "wrong"}
    ) as cluster:
        (node,) = cluster.nodes
        assert node.client().config_get("master*") == {"masteruser": "", "masterauth": "wrong"}
        for options in ({"password": "a"}, {"password": None}, {"username": "admin", "password": "r"}):
            with pytest.raises(redis.AuthenticationError):
                node.client(retry=None, **options).ping()


def test_clients_keep_a_restricted_default_user():
    with Server(config={"user": ["default on nopass +@connection +acl", USERS[2]]}) as server:
        assert server.client().acl_whoami() == "default"


def test_replicas_without_a_usable_login_are_refused():
    with pytest.raises(ValueError, match="The replicas need a user who may run"):
        Cluster(config={"user": USERS[:2]})
    hashed = {"user": f"default on #{hashlib.sha256(b'a').hexdigest()} +@all"}
    with pytest.raises(ValueError, match="only a hashed password"):
        Cluster(config=hashed)
    with Server(config=hashed) as server:
        assert server.client(password="a").ping()


def test_acl_save_lasts_until_the_reset_and_leaves_the_file_alone(acl_file, monkeypatch):
    content = acl_file.read_bytes()
    monkeypatch.chdir(acl_file.parent)
    with Server(config={"aclfile": acl_file.name}) as server:
        server.run("ACL", "SETUSER", "new")
        server.run("ACL", "SAVE")
        server.restart()
        assert "new" in server.client().acl_users()
        server.reset()
        assert "new" not in server.client(username="reader").acl_users()
    assert acl_file.read_bytes() == content


def test_acl_load_reads_the_changed_file(acl_file):
    with Server(config={"aclfile": str(acl_file)}) as server:
        assert server.url.startswith("redis://admin:a@")
        acl_file.write_text(acl_file.read_text().replace(">a", ">b"))
        server.run("ACL", "LOAD")
        assert server.url.startswith("redis://admin:b@")


def test_a_missing_acl_file_is_reported(tmp_path):
    with pytest.raises(StartError, match="No such file"), Server(config={"aclfile": str(tmp_path / "none")}):
        pass


@pytest.mark.level(2)
def test_an_ssl_option_replaces_only_its_own_default():
    with Server(tls=True) as server:
        assert server.client(ssl_check_hostname=False).ping()
        for options in ({"ssl": False}, {"ssl_certfile": None}):
            with pytest.raises(redis.ConnectionError):
                server.client(retry=None, **options).ping()


@pytest.mark.level(2)
@pytest.mark.parametrize("key", ["sentinel rename-command", "rename_command"])
def test_sentinels_fail_over_with_renamed_commands(key):
    renamed = ["CONFIG c", "SLAVEOF s"]
    options = {"config": {"rename-command": renamed}, "sentinel_config": {key: renamed}}
    with SentinelGroup(replicas=1, sentinels=1, quorum=1, **options) as group:
        group.fail_over(10)
        assert group.primary is group.servers[1]
