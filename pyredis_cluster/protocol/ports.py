"""The ports of a cluster node."""

BUS_PORT_OFFSET = 10000
"""By default, the cluster bus listens this far above the port for clients."""
