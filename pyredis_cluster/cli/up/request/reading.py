"""Checks the parsed command line of `up` and `run`, and turns it into an `UpRequest`."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

import click
from click.core import ParameterSource

from pyredis_cluster.cli.up.directive_paths import paths_in
from pyredis_cluster.cli.up.directory.last_start import read_last_start, require_same_shape
from pyredis_cluster.cli.up.options import HIGHEST_PORT, UpOptions, UpRequest
from pyredis_cluster.cli.up.request.arguments import REPLICAS_OF_A_CLUSTER, REPLICAS_OF_A_GROUP
from pyredis_cluster.cli.up.request.directives import parse_directives, read_lines
from pyredis_cluster.cli.up.request.overridden import (
    drop_overridden,
    ignored_option_notes,
    require_fitting_shape,
)
from pyredis_cluster.cli.up.shape import MASTER_NAME, Monitoring, Shape, UpError, option_name
from pyredis_cluster.config.image_tags import Emulated, emulated_for
from pyredis_cluster.deployment.configuration.directives import require_single_names
from pyredis_cluster.deployment.initial_data.choices import LoadChoices

_SHAPE_OPTIONS = {
    *("primaries", "replicas", "sentinels", "standalone", "endpoint", "hosted"),
    *("sentinel_port", "cluster_port"),
}
_MASTER_NAME = re.compile(r"""[^\s,'"\\]+""")
"""Sentinels write the name without quotes in their files, and between commas in their messages."""


@contextlib.contextmanager
def read_request(context: click.Context, *, for_tests: bool = False) -> Iterator[UpRequest]:
    """Check the command line of `up` or `run`, and yield it as an `UpRequest`.

    The ports that `--port auto` finds stay reserved during the block. With `for_tests`, the FAULT command is
    enabled, and those ports are chosen at random. Raises click.ClickException.
    """
    values = context.params
    given = _given_option_names(context)
    has_page = values.get("web", False)
    shape = _read_shape(values, given)
    directives = _read_directives(context)
    with contextlib.ExitStack() as reservations:
        try:
            shape = _assign_ports(shape, given, values["directory"], reservations, at_random=for_tests)
        except UpError as error:
            raise click.ClickException(str(error)) from None
        _check_sentinel_options(values, shape)
        _check_directives_fit(directives, values, shape)
        options = UpOptions(
            shape,
            split_addresses(values["bind"]),
            values["directory"],
            values["config_file"],
            drop_overridden(directives),
            *_parse_announce(values["announce"]),
            values["tls"],
            allows_faults=for_tests or has_page,
            is_temporary=for_tests or values["temporary"],
            check_for="".join(values.get("check_for", ())),
            monitoring=_read_monitoring(values),
            load=values["load"],
            load_choices=_read_load_choices(values),
        )
        yield UpRequest(options, values["processes"], given, has_page)


def check_options(context: click.Context) -> None:
    """Run only the checks that need neither free ports nor --dir. Raises click.UsageError.

    `up --detach` calls this to report mistakes before it starts the background process.
    """
    _read_shape(context.params, _given_option_names(context))
    _read_directives(context)
    _read_monitoring(context.params)
    _parse_announce(context.params["announce"])
    _read_load_choices(context.params)


def given_paths(context: click.Context) -> list[str]:
    """Return the paths of --dir, --config and directives such as --include, as they were typed."""
    paths = [context.params["directory"], context.params["config_file"]]
    paths += paths_in(read_lines(_directive_words(context)))
    return [path for path in paths if path]


def split_addresses(values: Sequence[str]) -> tuple[str, ...]:
    """Return the addresses in the `values` of --bind. As in Redis, one value can hold several."""
    return tuple(" ".join(values).split())


def _check_directives_fit(directives: bytes, values: dict[str, Any], shape: Shape) -> None:
    """Raise click.UsageError if a directive contradicts the final `shape`."""
    last_start = read_last_start(values["directory"])
    tls = values["tls"] if last_start is None else last_start.tls
    try:
        require_fitting_shape(directives, shape, tls=tls)
    except UpError as error:
        raise click.UsageError(str(error)) from None


def _read_load_choices(values: dict[str, Any]) -> LoadChoices:
    """Read the --load-… options. Raise click.UsageError if they come without --load."""
    choices = LoadChoices(values["load_db"], values["load_fresh_ttls"], values["load_skip_errors"])
    if choices != LoadChoices() and not values["load"]:
        raise click.UsageError("--load-db, --load-fresh-ttls and --load-skip-errors need --load.")
    return choices


def _given_option_names(context: click.Context) -> set[str]:
    """Return the names of the options that the command line has set."""
    return {
        name for name in context.params if context.get_parameter_source(name) is ParameterSource.COMMANDLINE
    }


def _read_shape(values: dict[str, Any], given: set[str]) -> Shape:
    """Read the node counts and ports from the option `values`. The first port is 0 for `--port auto`.

    `given` names the options that were set on the command line. Raises click.UsageError.
    """
    if values["hosted"] is not None:
        return _read_hosted_shape(values, given)
    primaries, replicas, sentinels = values["primaries"], values["replicas"], values["sentinels"] or 0
    # --check-for starts a single server by default, not a cluster.
    is_for_check = bool(values.get("check_for")) and given.isdisjoint(("primaries", "replicas", "sentinels"))
    standalone = values["standalone"] or (is_for_check and values["endpoint"] is None)
    if standalone and sentinels:
        raise click.UsageError("--standalone cannot be used with --sentinels.")
    if standalone or sentinels:
        option = "--sentinels, which watch" if sentinels else "--standalone, which starts"
        if "primaries" in given and primaries != 1:
            raise click.UsageError(f"--primaries cannot be used with {option} one primary.")
        if standalone and values["announce"]:
            raise click.UsageError(
                "--announce cannot be used with --standalone: only cluster nodes and sentinels advertise"
                " addresses to clients."
            )
        primaries = 1
    if replicas is None and standalone:
        replicas = 0
    elif replicas is None:
        replicas = REPLICAS_OF_A_GROUP if sentinels else REPLICAS_OF_A_CLUSTER
    return Shape(
        primaries,
        replicas,
        sentinels,
        values["port"],
        standalone,
        values["endpoint"],
        sentinel_port=values["sentinel_port"],
        cluster_port=values["cluster_port"] or None,
    )


def _read_monitoring(values: dict[str, Any]) -> Monitoring:
    """Read the options for sentinels. Raises click.UsageError."""
    name = MASTER_NAME if values["master_name"] is None else values["master_name"]
    if not (name.isprintable() and _MASTER_NAME.fullmatch(name)):
        raise click.BadParameter(
            f"{name!r} is not a valid name. Use printable characters other than spaces, commas, quotes and"
            " backslashes.",
            param_hint="--master-name",
        )
    return Monitoring(name, values["quorum"], values["down_after_ms"], values["sentinel_password"])


def _check_sentinel_options(values: dict[str, Any], shape: Shape) -> None:
    """Raise click.UsageError if the sentinel options do not fit the number of sentinels or the ports."""
    if not shape.sentinels:
        for name in ("master_name", "sentinel_port", "sentinel_password", "quorum"):
            if values[name] is not None:
                raise click.UsageError(f"{option_name(name)} needs --sentinels.")
        if values["down_after_ms"] and not (shape.standalone and shape.endpoint):
            raise click.UsageError("--down-after-ms needs --sentinels, or --standalone with --endpoint.")
    if values["quorum"] and values["quorum"] > shape.sentinels:
        raise click.UsageError(f"--quorum cannot be more than the number of sentinels, {shape.sentinels}.")
    if not shape.sentinel_port:
        return
    if shape.sentinel_ports[-1] > HIGHEST_PORT:
        raise click.BadParameter(
            f"too high for {shape.sentinels} sentinels: the last port would be above {HIGHEST_PORT}",
            param_hint="--sentinel-port",
        )
    if shared := set(shape.sentinel_ports).intersection(shape.consecutive_ports):
        raise click.BadParameter(
            f"port {min(shared)} is needed for the servers. Choose another port for the sentinels.",
            param_hint="--sentinel-port",
        )


def _read_hosted_shape(values: dict[str, Any], given: set[str]) -> Shape:
    """Return the node counts for --hosted: the service's default topology, or a cluster with --primaries.

    Raises click.UsageError.
    """
    from pyredis_cluster.deployment.profiles.loading import SUFFIX, load_profile

    for option in given & {"sentinels", "endpoint"}:
        raise click.UsageError(f"--{option} cannot be used with --hosted: the service has its own endpoint.")
    name = values["hosted"]
    name = os.path.abspath(name) if name.lower().endswith(SUFFIX) else name
    try:
        profile = load_profile(name)
        if "primaries" in given:
            topology = profile.require_shape("cluster")
        elif values["standalone"]:
            topology = profile.require_shape("replicated", "one_node_cluster")
        else:
            topology = profile.require_shape(*profile.shapes)
        if topology == "one_node_cluster" and values["replicas"]:
            profile.require_shape("replicated")
    except ValueError as error:
        raise click.UsageError(f"--hosted: {error}") from None
    overrides: dict[str, Any] = {"hosted": None, "endpoint": profile.old_connections}
    if topology == "one_node_cluster":
        overrides |= {"standalone": False, "primaries": 1, "replicas": 0}
    elif topology == "replicated":
        if values["announce"]:
            raise click.UsageError(
                "--announce cannot be used here: with cluster mode off, clients of `--hosted"
                f" {values['hosted']}` connect only to the endpoint. Remove --announce."
            )
        overrides |= {"standalone": True, "replicas": 1 if values["replicas"] is None else values["replicas"]}
    return replace(_read_shape(values | overrides, given), hosted=name)


def _read_version(values: dict[str, Any]) -> Emulated | None:
    """Return the version that --redis-version or --valkey-version selects, or None without these options.

    Raises click.UsageError.
    """
    redis_version, valkey_version = values["redis_version"], values["valkey_version"]
    if redis_version and valkey_version:
        raise click.UsageError("--redis-version cannot be used with --valkey-version.")
    if valkey_version:
        return emulated_for("valkey-version", valkey_version)
    return emulated_for("redis-version", redis_version) if redis_version else None


def print_option_notes(context: click.Context) -> None:
    """Print which options are ignored, and the emulated version if it is not the given one.

    Raises click.UsageError.
    """
    if (emulated := _read_version(context.params)) is not None and emulated.note:
        click.echo(emulated.note, err=True)
    for note in ignored_option_notes(_read_directives(context)):
        click.echo(note, err=True)


def _directive_words(context: click.Context) -> list[str]:
    """Return each `--DIRECTIVE VALUE`, also those that are declared as options. Raises click.UsageError."""
    words = list(context.args)
    if (emulated := _read_version(context.params)) is not None:
        directive, number = emulated.directive
        words += [f"--{directive}", number]
    for name in ("modules", "token_lifetime", "token_connection_lifetime"):
        if context.params[name]:
            words += [f"--{name.replace('_', '-')}", context.params[name]]
    if context.params["token_user"]:
        try:
            require_single_names(context.params["token_user"])
        except ValueError as error:
            raise click.UsageError(f"--token-user: {error}.") from None
        words += ["--token-user", " ".join(context.params["token_user"])]
    return words


def _read_directives(context: click.Context) -> bytes:
    """Return the directives on the command line as configuration lines. Raises click.UsageError."""
    flags = [flag for parameter in context.command.params for flag in parameter.opts]
    option_names = [flag.removeprefix("--") for flag in flags if flag.startswith("--")]
    try:
        return parse_directives(_directive_words(context), option_names)
    except UpError as error:
        raise click.UsageError(str(error)) from None


def _parse_announce(announce: str | None) -> tuple[str, int]:
    """Split the value of --announce into host and port. The port is 0 if only a host is given."""
    if not announce:
        return "", 0
    host, colon, port = announce.rpartition(":")
    # In `::1` and `[::1]`, the last colon is part of the address.
    is_ipv6_without_port = (":" in host and not announce.startswith("[")) or port.endswith("]")
    if not colon or is_ipv6_without_port:
        return announce.strip("[]"), 0
    if not port.isdecimal() or not 0 < int(port) <= HIGHEST_PORT:
        raise click.BadParameter(f"{announce} is not HOST or HOST:PORT", param_hint="--announce")
    return host.strip("[]"), int(port)


def _assign_ports(
    wanted: Shape,
    given: set[str],
    directory: str | None,
    reservations: contextlib.ExitStack,
    *,
    at_random: bool,
) -> Shape:
    """Return the final node counts and ports.

    If `directory` was used before, these are the values of its last start. UpError is raised if an option in
    `given`, the options set on the command line, differs from them.

    Otherwise they are the `wanted` values. With `--port auto`, free ports are chosen, and stay reserved until
    `reservations` is closed. Raises UpError and click.UsageError if the ports cannot be used.
    """
    last_start = read_last_start(directory)
    if last_start is not None:
        compared = _SHAPE_OPTIONS | {"port"} if wanted.port else _SHAPE_OPTIONS
        return require_same_shape(wanted, last_start.shape, given & compared)
    if wanted.cluster_port and not wanted.is_cluster:
        raise click.UsageError("--cluster-port needs a cluster: other servers have no cluster bus.")
    if wanted.cluster_port and wanted.bus_ports[-1] > HIGHEST_PORT:
        count = wanted.server_count
        raise click.BadParameter(
            f"too high for {count} nodes: give {HIGHEST_PORT + 1 - count} or less",
            param_hint="--cluster-port",
        )
    if not wanted.port:
        from pyredis_cluster.cli.up.request.free_ports import reserve_free_ports

        reservation = reservations.enter_context(
            contextlib.closing(reserve_free_ports(wanted, at_random=at_random))
        )
        return replace(wanted, port=min(reservation.ports))
    _check_ports(wanted)
    return wanted


def _check_ports(shape: Shape) -> None:
    """Raise click.BadParameter if a port would be above 65535, or if bus ports and client ports overlap."""
    ports, bus_ports = shape.consecutive_ports, shape.bus_ports
    too_high = f"too high for {len(shape.ports)} nodes"
    if ports[-1] > HIGHEST_PORT:
        raise click.BadParameter(
            f"{too_high}: the last port would be above {HIGHEST_PORT}", param_hint="--port"
        )
    if bus_ports and bus_ports[-1] > HIGHEST_PORT:
        raise click.BadParameter(
            f"{too_high}: their bus ports would end at {bus_ports[-1]}, beyond {HIGHEST_PORT}. Give a lower"
            " port, or choose the first bus port with --cluster-port.",
            param_hint="--port",
        )
    if not set(ports).isdisjoint(bus_ports):
        raise click.BadParameter(
            f"the bus ports {bus_ports[0]}-{bus_ports[-1]} overlap the client ports"
            f" {ports[0]}-{ports[-1]}. Choose a port that keeps the two ranges apart.",
            param_hint="--cluster-port",
        )
