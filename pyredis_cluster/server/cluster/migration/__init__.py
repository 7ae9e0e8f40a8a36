"""The connections, snapshots and timers of atomic slot migration; `cluster.migration` makes the decisions."""
