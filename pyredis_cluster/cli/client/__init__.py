"""`pyredis-cli`: a client that accepts the common options of redis-cli, and prints the same output.

`docs/differences.md` lists the exceptions, apart from these details:

- `--rdb` shows progress, and `--rdb -` omits the end mark of a diskless transfer.
- `--bigkeys` and `--memkeys` list types in a fixed order.
- `--stat` counts all databases, and shows 0 for missing figures. Like `--latency`, it exits if its first
  request gets no reply.
"""
