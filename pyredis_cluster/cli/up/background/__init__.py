"""Commands that manage running deployments: `up --detach`, `down`, `logs`, `ps` and `node`."""
