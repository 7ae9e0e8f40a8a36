"""Says why a cluster, or a primary with its replicas and sentinels, is in its state. Does no I/O.

The input is a `Survey`. `admin/surveying.py` makes one from the replies of any nodes, and
`deployment/surveying.py` from servers in this process.
"""
