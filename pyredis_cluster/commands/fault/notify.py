"""FAULT NOTIFY: sends a maintenance notification without the operation that it announces."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pyredis_cluster.commands.fault.addresses import parse_address
from pyredis_cluster.commands.fault.replies import FLAGS, SINCE, fault, parse_slot_range
from pyredis_cluster.commands.fault.words import quote
from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.maintenance.notifier import notifier_of
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.numbers import integer_between
from pyredis_cluster.protocol.reply import Reply

if TYPE_CHECKING:
    from pyredis_cluster.execution.server_state import ServerState

_MOST_S = 2**31
_BAD_SECONDS = "ERR the time is a whole number of seconds, at least 0"
_GRAMMAR = (
    "MOVING seconds [address], MIGRATING [seconds], MIGRATED, FAILING_OVER [seconds],"
    " FAILED_OVER, SMIGRATING slots, or SMIGRATED source target slots [source target slots ...]"
)


@fault.command(
    "FAULT NOTIFY",
    arity=-3,
    flags=FLAGS,
    since=SINCE,
    syntax="notification [argument ...]",
    summary="Sends a maintenance notification.",
)
def fault_notify(call: Call, argv: list[bytes]) -> Reply:
    """FAULT NOTIFY notification [argument ...]

    The number of clients that got the notification. Raises an error for invalid arguments, or if maintenance
    notifications are disabled.
    """
    return notify(call.server, argv[2].upper(), argv[3:])


def notify(server: ServerState, name: bytes, arguments: list[bytes]) -> int:
    """Send a notification, and return the number of receivers.

    Raises CommandError for invalid arguments, or if maintenance notifications are disabled.
    """
    notifier = notifier_of(server)
    match name, arguments:
        case b"MOVING", [seconds]:
            return notifier.moving(_seconds(seconds))
        case b"MOVING", [seconds, address]:
            parse_address(address)
            return notifier.moving(_seconds(seconds), address)
        case b"MIGRATING" | b"FAILING_OVER", [] | [_]:
            return notifier.starting(name, *map(_seconds, arguments))
        case b"MIGRATED" | b"FAILED_OVER", []:
            return notifier.completed(name)
        case b"SMIGRATING", [slots]:
            _check_slots(slots)
            return notifier.send(name, lambda session: arguments)
        case b"SMIGRATED", _ if arguments and len(arguments) % 3 == 0:
            moves = [arguments[at : at + 3] for at in range(0, len(arguments), 3)]
            for source, target, slots in moves:
                parse_address(source)
                parse_address(target)
                _check_slots(slots)
            return notifier.send(name, lambda session: [moves])
    raise CommandError(f"ERR a notification is {_GRAMMAR}, not {quote(b' '.join([name, *arguments]))}")


def _seconds(word: bytes) -> int:
    return integer_between(word, 0, _MOST_S, _BAD_SECONDS)


def _check_slots(text: bytes) -> None:
    """Raise CommandError unless `text` is a list of slots and ranges, such as `5,100-199`."""
    for part in text.split(b","):
        first, dash, last = part.partition(b"-")
        parse_slot_range(first, last if dash else first)
