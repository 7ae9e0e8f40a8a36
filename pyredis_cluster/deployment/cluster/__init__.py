"""Operations that only a cluster has: creating it, adding nodes, failovers and slot migrations."""
