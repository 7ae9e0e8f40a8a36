"""`--redis-replace-fakeredis`: the API of fakeredis, implemented with real clients and our servers."""
