"""Fills vector sets for tests."""

import random
import struct


def fill(run, key, count, dimension, *options, reduce=0):
    """Add random vectors with `run`, which takes the words of a request. Returns the vectors by name."""
    chance = random.Random(1)
    vectors = {b"e%d" % at: [chance.gauss(0, 1) for _ in range(dimension)] for at in range(count)}
    reduction = ("REDUCE", str(reduce)) if reduce else ()
    for at, (name, values) in enumerate(vectors.items()):
        attributes = ("SETATTR", f'{{"n":{at}}}') if at % 2 else ()
        run(
            "VADD",
            key,
            *reduction,
            "FP32",
            struct.pack(f"<{dimension}f", *values),
            name,
            *options,
            *attributes,
        )
    return vectors
