"""Declares and validates the options of the bug finders, for pytest, `run` and the replay command.

To add an option, declare it here, and read its value from `OptionValues` where you need it.
Every run of pytest imports this module, so it imports the finders only when an option is given.
"""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, Generic, TypeVar

if TYPE_CHECKING:
    from pyredis_cluster.finders.points import Point

_Value = TypeVar("_Value")
_MAX_JOBS: Final = 64
OUTSIDE_VARIABLE: Final = "PYREDIS_CLUSTER_ALLOW_OUTSIDE"


class FrontEnd(Enum):
    """A program that offers the bug finders. The value is the prefix of their options in that program."""

    PYTEST = "--redis-"
    RUN = "--"


class Group(Enum):
    """The tool that an option belongs to. The value is the heading in `run --help-all`."""

    SEARCH = "Bug search"
    """These options need the bug search."""
    FAULTS = "Fault injection"
    """These options apply to the search and to fault runs. Under `run`, any of them turns faults on."""
    CHECK = "Cluster and service checks"
    """Any of these options turns the check on."""
    BASELINE = "Known findings"
    """These options need the bug search or a check."""


@dataclass(frozen=True, eq=False)
class Option(Generic[_Value]):
    """The declaration of one option of the bug finders.

    It is `--NAME` for `run`, `--redis-NAME` for pytest, and `redis_NAME` in pytest's ini file. Creating an
    option adds it to `OPTIONS`.
    """

    name: str
    group: Group
    help: str
    """The help text. It spells other options as `run` does; `help_in` adapts them for pytest."""
    parse: Callable[[str], _Value | None] | None = None
    """Converts a text, or raises ValueError. If it returns None, the option is unset. A flag has none."""
    metavar: str | None = None
    is_repeatable: bool = False
    is_path: bool = False
    is_replayed: bool = True
    """Whether a replay command keeps the option. False if it selects faults, or concerns the whole report."""
    only_in: FrontEnd | None = None
    """The only program that has the option, or None if both pytest and `run` have it."""
    short_flag: str = ""
    """A second name of a flag under `run`, such as `-v`."""
    run_note: str = ""
    """Text that is appended to `help` under `run`."""
    pytest_note: str = ""
    """Text that is appended to `help` under pytest."""
    ini_help: str = ""
    """The help text for pytest's ini file. Only an option with such a text can be set there."""

    def __post_init__(self) -> None:
        OPTIONS.append(self)

    @property
    def is_flag(self) -> bool:
        """Whether the option has no value."""
        return self.parse is None

    def name_in(self, front_end: FrontEnd) -> str:
        """Return the name on the command line, such as `--redis-fault-at`."""
        return front_end.value + self.name

    def key_in(self, front_end: FrontEnd) -> str:
        """Return the name among the parsed arguments and in the ini file, such as `redis_fault_at`."""
        return self.name_in(front_end).removeprefix("--").replace("-", "_")

    def help_in(self, front_end: FrontEnd) -> str:
        """Return the help text for pytest or `run`, with that program's note and its names of options."""
        note = self.run_note if front_end is FrontEnd.RUN else self.pytest_note
        return f"{self.help} {note}".rstrip().replace("--", front_end.value)


def _parse_integer(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ValueError(f"{text!r} is not an integer") from None


def _parse_run_count(text: str) -> int:
    count = _parse_integer(text)
    if count < 0:
        raise ValueError(f"must be 0 or more, not {text}")
    return count


def _parse_job_count(text: str) -> int:
    count = _parse_integer(text)
    if not 1 <= count <= _MAX_JOBS:
        raise ValueError(f"must be between 1 and {_MAX_JOBS}, not {text}")
    return count


def _parse_seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        raise ValueError(f"{text!r} is not a number of seconds") from None
    if math.isnan(seconds) or seconds <= 0:
        raise ValueError(f"must be more than 0 seconds, not {text}")
    return seconds


def _parse_finite_seconds(text: str) -> float:
    seconds = _parse_seconds(text)
    if math.isinf(seconds):
        raise ValueError(f"must be a finite number of seconds, not {text}")
    return seconds


def _parse_severity(text: str) -> str:
    if text not in ("error", "warning"):
        raise ValueError(f"must be error or warning, not {text!r}")
    return text


def _parse_package(text: str) -> str:
    if not text.isidentifier():
        raise ValueError(f"must be the import name of one top-level package, such as lxml, not {text!r}")
    return text


def split_outside_names(text: str) -> list[str]:
    """Split a list of hosts and programs at commas and spaces. Raises ValueError for a URL or a pattern."""
    if "/" in text or "*" in text:  # The text is not quoted, because a URL may contain a password.
        raise ValueError("must list names such as postgres:5432 or curl, or be `all`; not a URL or pattern")
    return text.replace(",", " ").split()


def read_outside_variable() -> list[str]:
    """Return the hosts and programs that the environment allows in repeated runs. Raises ValueError."""
    try:
        return split_outside_names(os.environ.get(OUTSIDE_VARIABLE, ""))
    except ValueError as error:
        raise ValueError(f"{OUTSIDE_VARIABLE}: {error}") from None


def _parse_file(text: str) -> Path | None:
    """Return the path of a file, or None for an empty text. Raises ValueError for a directory."""
    if not text:
        return None
    if os.path.isdir(text):
        raise ValueError(f"{text} is a directory")
    return Path(text)


def _parse_writable_file(text: str) -> Path | None:
    if os.path.isfile(text) and not os.access(text, os.W_OK):
        raise ValueError(f"{text} is not writable")
    return _parse_file(text)


def _parse_kinds(text: str) -> Sequence[str]:
    from pyredis_cluster.finders.faults import split_kinds

    return split_kinds(text)


def _parse_point(text: str) -> Point | None:
    from pyredis_cluster.finders.points import parse_point

    return parse_point(text) if text else None


OPTIONS: Final[list[Option[Any]]] = []
"""All options, in the order of the help."""


def options_in(front_end: FrontEnd) -> list[Option[Any]]:
    """Return the options that the given program, pytest or `run`, accepts on its command line."""
    return [option for option in OPTIONS if option.only_in in (None, front_end)]


_FAILS_ON_ERRORS: Final = "The exit code is 1 if the report contains an error (not just warnings)."

FIND_BUGS: Final = Option[bool](
    "find-bugs",
    Group.SEARCH,
    f"Rerun the tests with injected faults, and report any bugs. {_FAILS_ON_ERRORS}",
    is_replayed=False,
)
FIND_BUGS_JSON: Final = Option(
    "find-bugs-json",
    Group.SEARCH,
    "Search for bugs, and write the report to this JSON file.",
    parse=_parse_writable_file,
    metavar="FILE",
    is_path=True,
    is_replayed=False,
    only_in=FrontEnd.PYTEST,
)
FIND_BUGS_TIME: Final = Option(
    "find-bugs-time",
    Group.SEARCH,
    "Total time for --find-bugs, counted from the end of the normal run. The report says what was left"
    " out. Replaces the default limits on time and on the number of runs.",
    parse=_parse_finite_seconds,
    metavar="SECONDS",
    is_replayed=False,
    pytest_note="With xdist, each worker searches for this long.",
    ini_help="the default for --redis-find-bugs-time, in seconds",
)
VERBOSE: Final = Option[bool](
    "verbose",
    Group.SEARCH,
    "With --find-bugs, show every warning in full, and list the functions that were skipped.",
    is_replayed=False,
    only_in=FrontEnd.RUN,
    short_flag="-v",
)
FAIL_ON: Final = Option(
    "fail-on",
    Group.SEARCH,
    "With --find-bugs, fail the run on findings of this severity or higher. The default is `error`, or"
    " `warning` if you select faults with --fault-kinds or --fault-at.",
    parse=_parse_severity,
    metavar="error|warning",
    is_replayed=False,
)
CACHE_KEYS: Final = Option(
    "cache-keys",
    Group.SEARCH,
    "Tell --find-bugs that keys like `page:*` are caches, which may lose data. Can be repeated.",
    parse=str,
    metavar="PATTERN",
    is_repeatable=True,
    ini_help="patterns for --redis-cache-keys, one per line",
)
HARMLESS_PACKAGES: Final = Option(
    "harmless-packages",
    Group.SEARCH,
    "Tell --find-bugs that this package has no side effects, so it is safe to repeat calls that use its"
    " compiled code. Can be repeated.",
    parse=_parse_package,
    metavar="NAME",
    is_repeatable=True,
    only_in=FrontEnd.PYTEST,
    ini_help="names for --redis-harmless-packages, one per line",
)
FAULTS: Final = Option[bool](
    "faults",
    Group.FAULTS,
    "Repeat the tests, injecting one fault per run. Every run must pass.",
    is_replayed=False,
)
FAULT_AT: Final = Option(
    "fault-at",
    Group.FAULTS,
    "Reproduce a reported failure by injecting only the fault that caused it. Copy POINT from the"
    " report's replay line.",
    parse=_parse_point,
    metavar="POINT",
    is_replayed=False,
)
FAULT_KINDS: Final = Option(
    "fault-kinds",
    Group.FAULTS,
    "Kinds of faults to inject, such as restart, outage or expiry; docs/tasks/faults-at-every-request.md"
    " describes them. Pass `all` to select every kind. With --faults, the default is lost_request,"
    " lost_reply, lost_write, kill, failover, reshard and stale_read. With --find-bugs, it is all kinds"
    " except lost_write and stale_read.",
    parse=_parse_kinds,
    metavar="KIND,...",
    is_replayed=False,
    pytest_note="A test can override this list with the redis_faults marker.",
)
FAULT_JOBS: Final = Option(
    "fault-jobs",
    Group.FAULTS,
    "Number of copies of your command to run at once. Each copy gets its own nodes.  [default: 1]",
    parse=_parse_job_count,
    metavar="RUNS",
    only_in=FrontEnd.RUN,
)
FAULT_BUDGET: Final = Option(
    "fault-budget",
    Group.FAULTS,
    "Maximum number of runs with an injected fault.",
    parse=_parse_run_count,
    metavar="RUNS",
    is_replayed=False,
    run_note="The default is 100.",
    pytest_note="With --faults, the limit is per test; with --find-bugs, it is per session.",
)
FAULT_SEED: Final = Option(
    "fault-seed",
    Group.FAULTS,
    "Random seed for choosing faults when the number of possible faults exceeds --fault-budget.",
    parse=_parse_integer,
    metavar="SEED",
    is_replayed=False,
)
FAULT_OUTAGE: Final = Option(
    "fault-outage",
    Group.FAULTS,
    "How long the `outage` fault keeps the servers down. Also sets how long the `late_reply` fault"
    " delays a reply, up to a maximum of 6 seconds.  [default: 10]",
    parse=_parse_finite_seconds,
    metavar="SECONDS",
)
FAULT_TIMEOUT: Final = Option(
    "fault-timeout",
    Group.FAULTS,
    "Time limit for each run with an injected fault. With --faults, the default is 30 s plus five times"
    " the normal run.",
    parse=_parse_seconds,
    metavar="SECONDS",
)
ALLOW_OUTSIDE: Final = Option(
    "allow-outside",
    Group.FAULTS,
    "Let repeated runs reach other machines, so that a payment or an email is repeated, too.",
    parse=split_outside_names,
    metavar="NAME,...",
    is_repeatable=True,
    run_note="`run` cannot watch your command, so NAME must be `all`. It is needed unless this machine"
    f" has only loopback addresses. The default comes from {OUTSIDE_VARIABLE}.",
    pytest_note="NAME is HOST, HOST:PORT, a program or package that the report names, or `all`. Can be"
    f" repeated. Adds to {OUTSIDE_VARIABLE}.",
    ini_help="names for --redis-allow-outside, one per line",
)
FAULT_ALLOW_ERRORS: Final = Option(
    "fault-allow-errors",
    Group.FAULTS,
    "Exceptions (such as redis.ConnectionError) that do not count as test failures when a fault is"
    " injected. Pass `client` to allow any error from the client library.",
    parse=str,
    metavar="CLASS,...",
    only_in=FrontEnd.PYTEST,
)
FAULT_ALLOW_EXIT: Final = Option(
    "fault-allow-exit",
    Group.FAULTS,
    "Do not report a failure if your command exits with this code after an injected fault. Can be repeated.",
    parse=_parse_integer,
    metavar="CODE",
    is_repeatable=True,
    only_in=FrontEnd.RUN,
)
FAULTS_JSON: Final = Option(
    "faults-json",
    Group.FAULTS,
    "Also write the results of --faults or --find-bugs to this JSON file.",
    parse=_parse_writable_file,
    metavar="FILE",
    is_path=True,
    is_replayed=False,
    only_in=FrontEnd.RUN,
)
CLUSTER_CHECK: Final = Option[bool](
    "cluster-check",
    Group.CHECK,
    f"Report the requests that would fail or behave differently on a cluster. {_FAILS_ON_ERRORS}",
)
CHECK_FOR: Final = Option(
    "check-for",
    Group.CHECK,
    "Report the requests that a managed service would reject. NAME is elasticache,"
    " elasticache-serverless, azure-cache, azure-managed, azure-managed-oss or memorystore, optionally"
    f" followed by @VERSION. FILE is a .toml file that describes the service. {_FAILS_ON_ERRORS}",
    parse=str,
    metavar="NAME|FILE",
    is_repeatable=True,  # A second service is refused. It must not silently replace the first.
    run_note="With this option, the default is a standalone server instead of a cluster.",
)
CLUSTER_CHECK_JSON: Final = Option(
    "cluster-check-json",
    Group.CHECK,
    "Run the cluster check, or the check of --check-for, and write its report to this JSON file.",
    parse=_parse_writable_file,
    metavar="FILE",
    is_path=True,
)
CLUSTER_ALLOW: Final = Option(
    "cluster-allow",
    Group.CHECK,
    "Tell --cluster-check and --check-for to ignore a rule. To ignore the rule only for certain"
    " requests, also specify a command and a key pattern. Can be repeated.",
    parse=str,
    metavar="'RULE [COMMAND [KEY]]'",
    is_repeatable=True,
    only_in=FrontEnd.RUN,
    ini_help="findings that --redis-cluster-check should ignore, one per line: RULE [COMMAND [KEY]]",
)
BASELINE: Final = Option(
    "baseline",
    Group.BASELINE,
    "File that lists known findings. Only new findings fail the run.",
    parse=_parse_file,
    metavar="FILE",
    is_path=True,
    is_replayed=False,
    ini_help="the default for --redis-baseline, relative to the project root",
)
BASELINE_UPDATE: Final = Option[bool](
    "baseline-update",
    Group.BASELINE,
    "Add this run's findings to the baseline file.",
    is_replayed=False,
)


class OptionValues:
    """The validated options of one command line. Raises ValueError for a wrong value or combination.

    `arguments` is the result of the argument parser of pytest or `run`. `resolve_path` turns the argument of
    a file option into a path.
    """

    def __init__(
        self, front_end: FrontEnd, arguments: Mapping[str, Any], resolve_path: Callable[[str], Path] = Path
    ) -> None:
        self.front_end = front_end
        self._given: dict[Option[Any], list[Any]] = {}
        self._defaults: dict[Option[Any], list[Any]] = {}
        for option in options_in(front_end):
            argument = arguments[option.key_in(front_end)]
            try:
                self._given[option] = _parse_argument(option, argument, resolve_path)
                # In pytest, an empty value is a way to override `addopts`. Under `run`, it has no such use,
                # and would silently turn a bug finder off.
                if argument == "" and not self._given[option] and front_end is FrontEnd.RUN:
                    raise ValueError("must not be empty")
            except ValueError as error:
                raise ValueError(f"{self.name_of(option)}: {error}") from None
        self._check_combination()
        self._check_kinds()

    def set_default(self, option: Option[Any], setting: object, resolve_path: Callable[[str], Path]) -> None:
        """Set an option's default from the ini file. Raises ValueError for a wrong value.

        Unlike an option on the command line, a default does not turn a bug finder on.
        """
        try:
            self._defaults[option] = _parse_argument(option, setting, resolve_path)
        except ValueError as error:
            raise ValueError(f"{option.key_in(self.front_end)}: {error}") from None

    def get_all(self, option: Option[_Value]) -> list[_Value]:
        """Return the values of a repeatable option, from the ini file and then from the command line."""
        return [*self._defaults.get(option, []), *self._given.get(option, [])]

    def get(self, option: Option[_Value]) -> _Value | None:
        """Return the value of an option, or None if it is not set.

        The command line overrides the ini file.
        """
        values = self.get_all(option)
        return values[-1] if values else None

    def is_set(self, option: Option[Any]) -> bool:
        """Return whether a flag is on, or another option has a value."""
        return self.get(option) is not None

    def name_of(self, option: Option[Any]) -> str:
        """Return the name of an option on this command line, such as `--redis-fault-at` under pytest."""
        return option.name_in(self.front_end)

    def given_in(self, group: Group) -> list[Option[Any]]:
        """Return the options of a group that the command line sets."""
        return [option for option, values in self._given.items() if values and option.group is group]

    @property
    def is_check(self) -> bool:
        """Whether the options ask for the cluster check, or the check for a service."""
        return bool(self.given_in(Group.CHECK))

    @property
    def is_search(self) -> bool:
        """Whether the options ask for the bug search, or replay a point that only the search has."""
        if self.is_set(FIND_BUGS) or self.is_set(FIND_BUGS_JSON):
            return True
        point = self.get(FAULT_AT)
        if point is None:
            return False
        from pyredis_cluster.finders.faults import Trait

        return point.fault.has(Trait.OF_CALL)

    def allowed_outside(self) -> list[str]:
        """Return the hosts and programs that the options and the environment allow. Raises ValueError."""
        return read_outside_variable() + [name for names in self.get_all(ALLOW_OUTSIDE) for name in names]

    def replay_notes(self) -> list[str]:
        """Return a warning for each given option that has no effect in a replay without `--find-bugs`."""
        return [
            f"{self.name_of(option)} has no effect in a replay without {self.name_of(FIND_BUGS)}."
            for option in self._options_without_tool()
            if not option.is_replayed
        ]

    def _options_without_tool(self) -> list[Option[Any]]:
        """Return the given options that have no effect, because their search or check is turned off."""
        if self.is_search:
            return []
        if self.is_check:
            return self.given_in(Group.SEARCH)
        return [*self.given_in(Group.SEARCH), *self.given_in(Group.BASELINE)]

    def _check_combination(self) -> None:
        """Raise ValueError if options exclude each other, or need a search or check that is not turned on."""
        if len(self.get_all(CHECK_FOR)) > 1:
            raise ValueError(
                f"{self.name_of(CHECK_FOR)} accepts one service at a time: run the tests once for each"
            )
        if self.is_search and self.is_set(FAULTS):
            raise ValueError(f"{self.name_of(FIND_BUGS)} cannot be used with {self.name_of(FAULTS)}")
        if self.is_set(FAULT_AT):  # A replay may reuse the rest of the search's command line.
            return
        for option in self._options_without_tool():
            needed = self.name_of(FIND_BUGS)
            if option.group is Group.BASELINE:
                needed += f", {self.name_of(CLUSTER_CHECK)} or {self.name_of(CHECK_FOR)}"
            raise ValueError(f"{self.name_of(option)} needs {needed}")

    def _check_kinds(self) -> None:
        """Raise ValueError if `--fault-kinds` names a kind that is unknown, or that needs the bug search."""
        kinds = self.get(FAULT_KINDS)
        if kinds is None:
            return
        from pyredis_cluster.finders.faults import resolve_search_kinds, resolve_strict_kinds

        try:
            if self.is_search:
                resolve_search_kinds(kinds)
            else:
                resolve_strict_kinds(kinds)
        except ValueError as error:
            raise ValueError(f"{self.name_of(FAULT_KINDS)}: {error}") from None


def _parse_argument(option: Option[Any], argument: Any, resolve_path: Callable[[str], Path]) -> list[Any]:
    """Convert the raw argument of one option into a list of parsed values.

    The list is empty if the option is not set. Raises ValueError.
    """
    if argument is None:
        return []
    if option.parse is None:
        return [True] if argument else []
    texts = argument if option.is_repeatable else [argument]
    values = []
    for text in texts:
        if option.is_path and text:
            text = str(resolve_path(text))
        value = option.parse(text)
        if value is not None:
            values.append(value)
    return values
