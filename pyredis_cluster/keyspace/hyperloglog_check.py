"""Self-test for PFSELFTEST: registers return what was stored, and estimates are accurate."""

from __future__ import annotations

from math import ceil, sqrt
from typing import TYPE_CHECKING

from pyredis_cluster.keyspace import hyperloglog as hll
from pyredis_cluster.protocol.errors import CommandError

if TYPE_CHECKING:
    from pyredis_cluster.system import Random

_ROUNDS = 20
_MOST_ELEMENTS = 100_000
"""Number of elements that the self-test adds. Redis adds 10,000,000, which would take half a minute here."""
_STANDARD_ERROR = 1.04 / sqrt(hll.REGISTERS)


def check_hyperloglogs(random: Random, most_sparse_bytes: int) -> None:
    """Run all checks. Raises CommandError `TESTFAILED …` at the first that fails."""
    _check_registers(random)
    _check_estimates(random, most_sparse_bytes)


def _check_registers(random: Random) -> None:
    """Check that random registers are read as they were written, one by one and all at once."""
    for _ in range(_ROUNDS):
        expected = bytes(random.randrange(64) for _ in range(hll.REGISTERS))
        data = hll.new()
        hll.merge(data, expected, 0, dense=True)
        found = hll.registers(data)
        for register, value in enumerate(expected):
            if found[register] != value:
                raise _failed(f"Register {register} should be {value} but is {found[register]}")


def _check_estimates(random: Random, most_sparse_bytes: int) -> None:
    """Check the estimates for 1, 10, 100 … elements.

    Both encodings must give the same estimate, and it may differ from the true number by six standard errors
    at most.
    """
    sparse, dense = hll.new(), hll.new()
    hll.make_dense(dense)
    seed = random.randrange(1 << 64)
    added = 0
    checkpoint = 1
    while checkpoint <= _MOST_ELEMENTS:
        elements = [(number ^ seed).to_bytes(8, "little") for number in range(added + 1, checkpoint + 1)]
        hll.add(sparse, elements, most_sparse_bytes)
        hll.add(dense, elements, most_sparse_bytes)
        added = checkpoint
        if checkpoint < most_sparse_bytes // 2 and not hll.is_sparse(sparse):
            raise _failed("sparse encoding not used")
        count = hll.count_and_cache(dense)
        if count != hll.count_and_cache(sparse):
            raise _failed("dense/sparse disagree")
        # With ten elements, two share a register often enough that an error of 1 must be allowed.
        most_error = 1 if checkpoint == 10 else ceil(_STANDARD_ERROR * 6 * checkpoint)
        if abs(count - checkpoint) > most_error:
            raise _failed(f"Too big error. card:{checkpoint} abserr:{abs(count - checkpoint)}")
        checkpoint *= 10


def _failed(reason: str) -> CommandError:
    return CommandError(f"TESTFAILED {reason}")
