import stock


def test_sell(redis_server):
    client = redis_server.client()
    client.set("stock", 5)
    stock.sell(client)
    stock.count_visit(client)
