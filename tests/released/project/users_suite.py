import users


def test_users(redis_server):
    client = redis_server.client()
    client.set("user:1", "ann")
    assert len(users.all_users(client)) == 1
