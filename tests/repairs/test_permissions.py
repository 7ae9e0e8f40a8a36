"""`fix` works for a user who may send only the commands of redis-cli's `fix`, without MULTI and EXEC."""

import pytest

from tests.repairs.states import State
from tests.repairs.test_states import HALF_MOVED, TARGET_FAILED_OVER, VERSIONS
from tests.repairs.trial import Trial
from tests.repairs.trios import real_trio, simulated_trio

CLUSTER_SUBCOMMANDS = [
    "nodes",
    "countkeysinslot",
    "getkeysinslot",
    "setslot",
    "addslots",
    "delslots",
    "bumpepoch",
]
COMMANDS = ["info", "dbsize", "migrate", *[f"cluster|{name}" for name in CLUSTER_SUBCOMMANDS]]
UNCOVERED = State(0, (None, None, None), (1,), False)
STATES = [HALF_MOVED, TARGET_FAILED_OVER, UNCOVERED]


def fix_as_operator(trio, state):
    for link in trio.links:
        link.call("ACL", "SETUSER", "operator", "on", "nopass", "~*", *[f"+{name}" for name in COMMANDS])
    trial = Trial(trio, state, key_count=3, user="operator")
    trial.fix(lambda requests: trial.client.take_turn())
    trial.verify()


@pytest.mark.parametrize("state", STATES, ids=str)
def test_fix_needs_no_transactions_and_no_cluster_info(state):
    with simulated_trio("redis-8.8") as trio:
        fix_as_operator(trio, state)


@pytest.mark.level(3)
@pytest.mark.real_server
@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("state", [HALF_MOVED, TARGET_FAILED_OVER], ids=str)
def test_fix_needs_no_transactions_on_real_servers(version, state):
    with real_trio(version) as trio:
        fix_as_operator(trio, state)


def test_keys_are_searched_in_a_transaction_if_that_is_allowed():
    with simulated_trio("redis-8.8") as trio:
        trial = Trial(trio, HALF_MOVED, key_count=3)
        searches = []

        def before_send(requests):
            words = {word for request in requests for word in request}
            if {"IMPORTING", "COUNTKEYSINSLOT"} <= words:
                searches.append((requests[0], requests[-1]))

        trial.fix(before_send)
        assert set(searches) == {(("MULTI",), ("EXEC",))}
