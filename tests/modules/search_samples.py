"""The sets of requests that are compared with the real module, and a sample of them with its replies.

To record the sample: PYREDIS_TEST_MODULES=DIRECTORY python -m tests.modules.search_samples
"""

import json
from functools import partial
from itertools import islice
from pathlib import Path

from tests.modules import search_calculations, search_combinations
from tests.modules.recorded import Talk, notation, real_modules

SAMPLE = Path(__file__).with_name("search_samples.jsonl")
"""Each line has the name of a set, a request, and the reply."""
_EVERY = 149
_BATCH = 100

SETS = {
    f"dialect {dialect}": (search_combinations.writes, partial(search_combinations.searches, dialect))
    for dialect in (1, 2)
} | {
    f"{field} {'json' if is_json else 'hash'} {dialect}": (
        partial(search_calculations.writes, field, is_json),
        partial(search_calculations.aggregations, field, is_json, dialect),
    )
    for field in ["other", *search_calculations.SCHEMA]
    for is_json, dialect in [(False, 2), (True, 2), (True, 3)]
}
"""For each name: the functions that make the writes and the requests."""


def replies(port, name, requests):
    """Fill a server for a set, and return its reply to each of the requests in one line."""
    with Talk(port) as talk:
        talk.ask_all([["FLUSHALL"], *SETS[name][0]()])
        batches = [requests[at : at + _BATCH] for at in range(0, len(requests), _BATCH)]
        return [line for batch in batches for line in map(_line, batch, talk.ask_all(batch))]


def _line(request, reply):
    """The order of found keys, of groups and of TOLIST is open. Keys are numbers, and are written as bits."""
    if request[0] == "FT.SEARCH" and reply.items:
        total, *keys = [int(item.text) for item in reply.items]
        return f"{total} found: {sum(1 << key for key in keys):#x}"
    return notation(reply, "~~" if "TOLIST" in request or {"GROUPBY", "COUNT"} <= set(request) else "")


if __name__ == "__main__":
    with real_modules() as real, SAMPLE.open("w", encoding="ascii", newline="\n") as file:
        for start, (name, (_, make_requests)) in enumerate(SETS.items()):
            chosen = list(islice(make_requests(), start, None, _EVERY))
            for request, line in zip(chosen, replies(real.port, name, chosen), strict=True):
                print(json.dumps([name, request, line], separators=(",", ":")), file=file)
