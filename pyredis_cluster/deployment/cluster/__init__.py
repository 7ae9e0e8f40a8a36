"""What only a cluster needs: its first nodes.conf, new nodes, failovers and moving slots."""
