"""Payments and orders."""

import threading

from tests.bug_search.planted import planted
from tests.bug_search.planted.durable import durably


def charge(client, user, order, cents):
    client.hincrby("paid", user, cents)


def charge_once(client, user, order, cents):
    script = """if redis.call('HSETNX', KEYS[1], ARGV[1], 1) == 1 then
        redis.call('HINCRBY', KEYS[1], ARGV[2], ARGV[3])
    end"""
    client.eval(script, 1, "paid", order, user, cents)


@planted("lost_reply", charge, charge_once)
def payment(servers, charge):
    client = servers.client()
    charge(client, "ann", "order:1", 500)
    assert client.hget("paid", "ann") == b"500"


def confirm(client, order):
    client.set(order, "confirmed")


def confirm_durably(client, order):
    durably(client, "SET", order, "confirmed")


@planted("lost_write", confirm, confirm_durably)
def confirmation(servers, confirm):
    client = servers.client()
    confirm(client, "order:1")
    assert client.get("order:1") == b"confirmed"


def total_with_hidden_key(client):
    script = "return redis.call('GET', KEYS[1]) - (redis.call('GET', '{ann}:discount') or 0)"
    return client.eval(script, 1, "{ann}:cart")


def total_with_declared_keys(client):
    script = "return redis.call('GET', KEYS[1]) - (redis.call('GET', KEYS[2]) or 0)"
    return client.eval(script, 2, "{ann}:cart", "{ann}:discount")


@planted(
    "reshard", total_with_hidden_key, total_with_declared_keys, "SET {ann}:cart 90", "SET {ann}:discount 9"
)
def discount(servers, total):
    assert total(servers.client()) == 81


def transfer_between_keys(client, cents):
    return client.pipeline().decrby("account:ann", cents).incrby("account:bob", cents).execute()


def transfer_within_ledger(client, cents):
    return client.pipeline().hincrby("ledger", "ann", -cents).hincrby("ledger", "bob", cents).execute()


@planted("transaction", transfer_between_keys, transfer_within_ledger)
def transfer(servers, transfer):
    assert transfer(servers.client(), 5) == [-5, 5]


def plain_prefix(user):
    return user


def tagged_prefix(user):
    return f"{{{user}}}"


@planted("transaction", plain_prefix, tagged_prefix)
def withdrawal(servers, prefix_of):
    with servers.client().pipeline() as pipeline:
        pipeline.watch(f"{prefix_of('ann')}:frozen")
        assert not pipeline.exists(f"{prefix_of('ann')}:frozen")
        pipeline.multi()
        assert pipeline.decrby(f"{prefix_of('ann')}:balance", 5).execute() == [-5]


def record_in_two_keys(client):
    client.mset({"invoice:7": "paid", "receipt:7": "sent"})


def record_with_tag(client):
    client.mset({"invoice:{7}": "paid", "receipt:{7}": "sent"})


@planted("split", record_in_two_keys, record_with_tag)
def receipt(servers, record):
    record(servers.client())
    assert servers.run("DBSIZE") == 2


def archive_in_database(client):
    return client.move("{7}:order", 1)


def archive_by_name(client):
    return client.rename("{7}:order", "{7}:archived")


@planted("database", archive_in_database, archive_by_name, "SET {7}:order paid")
def archive(servers, archive):
    client = servers.client()
    assert archive(client)
    assert not client.exists("{7}:order")


def cart_without_format(user):
    return "cart:{}:" + user


def cart_with_tag(user):
    return f"cart:{{{user}}}"


@planted("empty_tag", cart_without_format, cart_with_tag)
def cart(servers, key_of):
    assert servers.client().sadd(key_of("ann"), "book") == 1


def read_then_write(client):
    client.set("balance", int(client.get("balance")) + 5)


def add_in_one_step(client):
    client.incrby("balance", 5)


@planted("race", read_then_write, add_in_one_step, "SET balance 0", fixture="redis_server")
def two_deposits(servers, deposit):
    first, second = servers.client(), servers.client()
    early = threading.Thread(target=deposit, args=[first])
    early.start()
    # Undisturbed, the first deposit is over before the second begins. Wait for it in short steps, so that a
    # stall of the whole process uses up only one of them.
    for _ in range(8):
        early.join(0.05)
    deposit(second)
    early.join()
    assert servers.run("GET", "balance") == b"10"
