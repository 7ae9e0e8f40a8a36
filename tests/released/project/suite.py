import shop


def test_buy(redis_server):
    with shop.connect(redis_server.url) as client:
        shop.buy(client)
