"""`fix` loses no key in Valkey if bus messages from before a claim are still on their way."""

import pytest

from tests.repairs.states import IMPORTING, State
from tests.repairs.trial import Trial
from tests.repairs.trios import simulated_trio

WITHOUT_OWNER = [
    State(0, (None, None, None), (0, 1, 2), False),
    State(0, (IMPORTING, 0, 0), (1, 2), True),
]


@pytest.mark.level(2)
@pytest.mark.parametrize("state", WITHOUT_OWNER, ids=str)
@pytest.mark.parametrize("ping_phase_s", [0, 0.1, 0.2, 0.3])
def test_a_slot_without_an_owner_keeps_its_keys(state, ping_phase_s):
    with simulated_trio("valkey-9.1", latency_s=0.15) as trio:
        trial = Trial(trio, state, key_count=3)
        trio.sleep(2)  # The messages from before the damage arrive.
        trio.sleep(ping_phase_s)
        trial.fix()
        trio.sleep(2)
        trial.verify()
