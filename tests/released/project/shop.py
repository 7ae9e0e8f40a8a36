"""A user's application with bugs. As a program, it uses the server at REDIS_URL."""

import os

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry


def connect(url):
    retry = Retry(NoBackoff(), 1)
    return redis.Redis.from_url(url, socket_timeout=10, retry=retry, retry_on_error=[redis.ConnectionError])


def pay(client):
    client.hincrby("paid:ann", "cents", 5)


def check_out(client):
    if client.exists("cart:ann"):
        client.sadd("order:ann", client.get("cart:ann").decode())


def open_orders(client):
    return client.sunion("order:old", *client.keys("order:*"))


def buy(client):
    client.set("cart:ann", "book", ex=60)
    pay(client)
    check_out(client)
    return open_orders(client)


if __name__ == "__main__":
    buy(connect(os.environ["REDIS_URL"]))
