"""A user's functions that each break another rule of the bug search."""


def start_job(client):
    client.rpush("started", client.lpop("jobs"))


def rename_user(client):
    client.set("session", "bob")


def read_limit(client):
    if client.exists("limit"):
        return int(client.get("limit"))
    return 0


def report(client):
    if client.set("lock", "mine", nx=True):
        client.incr("reports")
        client.delete("lock")


def run_script(client, sha):
    return client.evalsha(sha, 0)
