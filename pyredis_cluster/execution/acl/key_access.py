"""Which keys and channels a request uses, and how: for ACL rules and COMMAND GETKEYSANDFLAGS.

Source: getKeysFromCommandWithSpecs and getChannelsFromCommand of Redis 7.2.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from pyredis_cluster.execution.declarations.command import Command
from pyredis_cluster.execution.declarations.keyspec import (
    INCOMPLETE,
    NOT_KEY,
    VARIABLE_FLAGS,
    KeyFlag,
    KeyRange,
    KeySpec,
    KeyUnknown,
)


class Channels(NamedTuple):
    """Whether all arguments of a command are channels or only the first, and whether they are patterns."""

    are_all_arguments: bool
    are_patterns: bool


CHANNELS: Final = {
    "subscribe": Channels(True, False),
    "ssubscribe": Channels(True, False),
    "psubscribe": Channels(True, True),
    "publish": Channels(False, False),
    "spublish": Channels(False, False),
}
"""The commands that need permission for channels."""


def has_keys(command: Command) -> bool:
    """Whether requests of the command may have keys."""
    return command.get_keys is not None or any(NOT_KEY not in spec.flags for spec in command.keys)


def key_accesses(command: Command, argv: list[bytes]) -> list[tuple[int, KeyFlag]]:
    """The position of each key in `argv`, and how the command uses it.

    Empty if the arguments do not fit the key specifications.
    """
    if command.get_keys is not None and any(map(_is_vague, command.keys)):
        # The specifications do not say where all keys are, as in SORT and MIGRATE. The first key gets the
        # flags of the first specification. The others, such as the key after STORE, get those of the last.
        return [
            (place, _flags(command, command.keys[-1 if at else 0].flags, argv))
            for at, place in enumerate(command.get_keys(argv))
            # Leave out missing keys: `redis.acl_check_cmd` may ask about a request that is too short.
            if place < len(argv)
        ]
    places: list[tuple[int, KeyFlag]] = []
    for spec in command.keys:
        if NOT_KEY in spec.flags:
            continue
        positions = spec.positions(argv)
        if positions is None:
            # The command's own function may confirm that no key is missing, as for PFMERGE without sources.
            get_keys = command.get_keys if isinstance(spec, KeyRange) else None
            return places if get_keys and get_keys(argv) == [place for place, _ in places] else []
        flags = _flags(command, spec.flags, argv)
        places.extend((position, flags) for position in positions)
    return places


def _is_vague(spec: KeySpec) -> bool:
    return isinstance(spec, KeyUnknown) or bool(spec.flags & (INCOMPLETE | VARIABLE_FLAGS))


def _flags(command: Command, flags: KeyFlag, argv: list[bytes]) -> KeyFlag:
    if VARIABLE_FLAGS in flags and command.key_flags_of is not None:
        return command.key_flags_of(argv)
    return flags & ~(INCOMPLETE | VARIABLE_FLAGS)
