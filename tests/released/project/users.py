"""A user's function that reads only the first page of a scan."""


def all_users(client):
    return client.scan(0, "user:*")[1]
