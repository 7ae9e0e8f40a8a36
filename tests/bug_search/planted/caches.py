"""Caches and sessions."""

from tests.bug_search.planted import planted
from tests.bug_search.planted.durable import persistently


def from_replica(sentinels):
    return sentinels.slave_for("mymaster")


def from_primary(sentinels):
    return sentinels.master_for("mymaster")


@planted("stale_read", from_replica, from_primary, "SET profile:ann Anne", fixture="redis_sentinel")
def reading_ones_own_write(servers, reader):
    sentinels = servers.sentinel_client()
    try:
        with sentinels.master_for("mymaster") as primary, reader(sentinels) as source:
            persistently(primary.set, "profile:ann", "Ann")
            assert persistently(source.get, "profile:ann") == b"Ann"
    finally:
        for sentinel in sentinels.sentinels:
            sentinel.close()


def own_database(servers):
    return servers.client(db=1).set("ann", "token")


def own_prefix(servers):
    return servers.client().set("session:ann", "token")


@planted("database", own_database, own_prefix)
def sessions(servers, sign_in):
    assert sign_in(servers)


def swap_databases(client):
    client.pipeline(transaction=False).set("{prices}", "old").swapdb(0, 1).set("{prices}", "new").execute()


def swap_keys(client):
    client.set("{prices}:next", "new")
    client.rename("{prices}:next", "{prices}")


@planted("database", swap_databases, swap_keys)
def new_generation(servers, publish):
    client = servers.client()
    publish(client)
    assert client.get("{prices}") == b"new"


def copy_to_database(client):
    return client.copy("{page}", "{page}", destination_db=1)


def copy_to_key(client):
    return client.copy("{page}", "{page}:fallback")


@planted("database", copy_to_database, copy_to_key, "SET {page} html")
def fallback(servers, keep):
    assert keep(servers.client())


def join_by_sort(client):
    return client.sort("recent", by="nosort", get="title:*")


def join_in_client(client):
    return [client.get(b"title:" + number) for number in client.lrange("recent", 0, -1)]


@planted("sort_pattern", join_by_sort, join_in_client, "RPUSH recent 7", "SET title:7 Hello")
def recent_titles(servers, titles):
    assert titles(servers.client()) == [b"Hello"]


def by_pattern(client):
    return client.keys("page:*")


def by_index(client):
    return client.smembers("pages")


@planted("one_node", by_pattern, by_index, "MSET page:1 a page:2 b", "SADD pages page:1 page:2")
def invalidation(servers, pages):
    client = servers.client()
    assert sum(client.delete(page) for page in pages(client)) == 2


def count_scanned(client):
    return len(list(client.scan_iter("page:*")))


def count_distinct(client):
    return len(set(client.scan_iter("page:*")))


@planted("reordered", count_scanned, count_distinct, "MSET page:1 a page:2 b", fixture="redis_server")
def size_of_the_cache(servers, count):
    assert count(servers.client()) == 2
