"""A user's functions with a race, and with a TTL that a crash loses."""


def sell(client):
    client.set("stock", int(client.get("stock")) - 1)


def count_visit(client):
    if client.incr("visits") == 1:
        client.expire("visits", 60)
