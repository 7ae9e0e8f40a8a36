"""Converts between coordinates and the geohash scores of geospatial indexes.

A score interleaves 26 bits of latitude with 26 bits of longitude; its highest bit is a longitude bit. All
scores that begin with the same bits lie in one cell of a grid.

All calculations use doubles and Redis's order of operations, so that results agree to the last digit.

Sources: geohash.c and geohash_helper.c of Redis 7.2; the Web Mercator projection for the bounds.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from math import asin, cos, inf, pi, sin, sqrt
from struct import pack, unpack

MIN_LONGITUDE, MAX_LONGITUDE = -180.0, 180.0
MIN_LATITUDE, MAX_LATITUDE = -85.05112878, 85.05112878
STEPS = 26
"""Bits of each coordinate in a score."""

EARTH_RADIUS_M = 6372797.560856
RADIANS = pi / 180.0

_LONGITUDES = MAX_LONGITUDE - MIN_LONGITUDE
_LATITUDES = MAX_LATITUDE - MIN_LATITUDE
LONGITUDE_UNIT = _LONGITUDES / (1 << STEPS)
LATITUDE_UNIT = _LATITUDES / (1 << STEPS)

_MASK_32 = (1 << 32) - 1
_MASK_64 = (1 << 64) - 1

_ALPHABET = "0123456789bcdefghjkmnpqrstuvwxyz"


_SPREAD_6 = [sum((number >> bit & 1) << 2 * bit for bit in range(6)) for number in range(64)]
_SPREAD_12 = [low | high << 12 for high in _SPREAD_6 for low in _SPREAD_6]
_SPREAD = [*_SPREAD_12, *(1 << 24 | low for low in _SPREAD_12), 1 << 26]
"""A table for interleaving: maps each number up to 2**13 to the number with bit i moved to bit 2 * i."""

_SPLIT_6 = [
    sum((number >> 2 * bit & 1) << bit | (number >> 2 * bit + 1 & 1) << bit + 32 for bit in range(3))
    for number in range(64)
]
_SPLIT = [low | high << 3 for high in _SPLIT_6 for low in _SPLIT_6]
"""A table for de-interleaving 12 score bits: latitude bits go to bits 0-5, longitude bits to 32-37."""


def interleave(latitude: int, longitude: int) -> int:
    """Interleave the bits of two numbers of at most 2**26. The lowest bit is from the latitude."""
    spread = _SPREAD
    return (
        spread[latitude & 8191]
        | spread[longitude & 8191] << 1
        | (spread[latitude >> 13] | spread[longitude >> 13] << 1) << 26
    )


def separate(bits: int) -> tuple[int, int]:
    """Separate the interleaved bits of a latitude number and a longitude number, 64 bits at most."""
    split = _SPLIT
    both = (
        split[bits & 4095]
        | split[bits >> 12 & 4095] << 6
        | split[bits >> 24 & 4095] << 12
        | split[bits >> 36 & 4095] << 18
        | split[bits >> 48 & 4095] << 24
        | split[bits >> 60] << 30
    )
    return both & _MASK_32, both >> 32


def separate_all(scores: list[float]) -> tuple[Sequence[int], Sequence[int]]:
    """Decode many geohash scores at once. Returns their grid rows (latitude) and columns (longitude).

    All scores are put into one large integer, 64 bits for each, so that one operation changes all of them.
    The integer has each score twice: one copy keeps only the bits of the latitude, the other only those of
    the longitude. Then every second bit is unused, and five steps close these gaps.
    """
    count = len(scores)
    bits = int.from_bytes(pack(f"<{count}Q", *map(int, scores)), "little")
    every_second, *masks = _lane_masks(2 << (2 * count).bit_length())
    bits = (bits | bits >> 1 << 64 * count) & every_second
    for shift, mask in zip((1, 2, 4, 8, 16), masks, strict=True):
        bits = (bits | bits >> shift) & mask
    separated = unpack(f"<{2 * count}Q", bits.to_bytes(16 * count, "little"))
    return separated[:count], separated[count:]


@lru_cache(16)
def _lane_masks(count: int) -> tuple[int, ...]:
    """Masks that select every second bit, every second pair of bits, … up to groups of 32 bits.

    Each mask has `count` times 64 bits.
    """
    lanes = (0x55, 0x33, 0x0F, 0x00FF, 0x0000FFFF, 0x00000000FFFFFFFF)
    widths = (1, 1, 1, 2, 4, 8)
    return tuple(
        int.from_bytes(lane.to_bytes(width, "little") * (8 // width * count), "little")
        for lane, width in zip(lanes, widths, strict=True)
    )


def row_of(latitude: float) -> int:
    """The row that contains a latitude, in a grid of 2**26 rows."""
    return int((latitude - MIN_LATITUDE) / LATITUDE_UNIT)


def column_of(longitude: float) -> int:
    """The column that contains a longitude, in a grid of 2**26 columns."""
    return int((longitude - MIN_LONGITUDE) / LONGITUDE_UNIT)


def score_of(longitude: float, latitude: float) -> int:
    """The score of a point, which must be within the limits of longitude and latitude for GEOADD."""
    return interleave(
        int((latitude - MIN_LATITUDE) / _LATITUDES * 67108864.0),
        int((longitude - MIN_LONGITUDE) / _LONGITUDES * 67108864.0),
    )


def position_of(score: float) -> tuple[float, float]:
    """The longitude and latitude that a score stands for: the middle of its cell in the finest grid."""
    latitude, longitude = separate(bits_of(score))
    return middle_longitude(longitude), middle_latitude(latitude)


def bits_of(score: float) -> int:
    """Convert a score to an unsigned 64-bit integer. Out-of-range scores give the same result as C on x86."""
    if 0 <= score < 9.2e18:
        return int(score)
    if score in (inf, -inf):
        return 0 if score > 0 else 1 << 63
    number = int(score)
    if number >= 1 << 63:
        return number if number < 1 << 64 else 0
    return number & _MASK_64 if number >= -(1 << 63) else 1 << 63


def middle_longitude(column: int) -> float:
    """The longitude in the middle of one of 2**26 columns."""
    low = MIN_LONGITUDE + column * LONGITUDE_UNIT
    middle = (low + (MIN_LONGITUDE + (column + 1 & _MASK_32) * LONGITUDE_UNIT)) / 2
    return min(max(middle, MIN_LONGITUDE), MAX_LONGITUDE)


def middle_latitude(row: int) -> float:
    """The latitude in the middle of one of 2**26 rows."""
    low = MIN_LATITUDE + row * LATITUDE_UNIT
    middle = (low + (MIN_LATITUDE + (row + 1 & _MASK_32) * LATITUDE_UNIT)) / 2
    return min(max(middle, MIN_LATITUDE), MAX_LATITUDE)


def distance_m(longitude: float, latitude: float, to_longitude: float, to_latitude: float) -> float:
    """The length of the great circle between two points on a sphere (haversine formula)."""
    v = sin((to_longitude * RADIANS - longitude * RADIANS) / 2)
    if v == 0.0:
        return latitude_distance_m(latitude, to_latitude)
    first, second = latitude * RADIANS, to_latitude * RADIANS
    u = sin((second - first) / 2)
    return 2.0 * EARTH_RADIUS_M * asin(sqrt(u * u + cos(first) * cos(second) * v * v))


def latitude_distance_m(latitude: float, to_latitude: float) -> float:
    """The distance between two latitudes along a meridian."""
    return EARTH_RADIUS_M * abs(to_latitude * RADIANS - latitude * RADIANS)


def geohash(longitude: float, latitude: float) -> bytes:
    """The standard geohash of a point: 11 characters, the last of which is always `0`."""
    # The bits of the score cannot be used: standard geohashes divide the latitudes from -90 to 90, scores
    # only those from MIN_LATITUDE to MAX_LATITUDE.
    bits = interleave(
        int((latitude + 90.0) / 180.0 * 67108864.0), int((longitude + 180.0) / 360.0 * 67108864.0)
    )
    return "".join([_ALPHABET[bits >> shift & 31] for shift in range(47, -1, -5)] + ["0"]).encode("ascii")
