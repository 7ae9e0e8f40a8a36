"""Completes the options from the last start in the same directory, and from the configuration file."""

from __future__ import annotations

import os
from collections.abc import Collection
from dataclasses import asdict, replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.up.config.directives import (
    DATA_FILES,
    VERSION_DIRECTIVES,
    RefusedLineError,
    directive_name,
)
from pyredis_cluster.cli.up.config.layers import shared_config
from pyredis_cluster.cli.up.directory.last_start import LastStart
from pyredis_cluster.cli.up.options import UpOptions
from pyredis_cluster.cli.up.shape import UpError

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


def merge_last_start(last: LastStart, options: UpOptions, given: Collection[str]) -> UpOptions:
    """Return `options`, with missing values taken from the last start in the same directory.

    `given` names the fields that the command line has set. A directive replaces all lines that the last start
    had for the same directive. Raises UpError if the options do not fit the directory.
    """
    fields = {"bind", "announce", "config_file"}.difference(given)
    kept = {name: getattr(last, name) for name in fields}
    if "announce" in fields:
        kept["announce_port"] = last.announce_port
    path = kept.get("config_file")
    if path and not os.path.exists(path):
        raise UpError(
            f"The last start used --config {path}, which is not there: give the new path, or "
            '--config "" for none.'
        )
    if options.tls and not last.tls:
        raise UpError("The directory holds nodes without TLS: leave --tls out, or give another --dir.")
    kept["tls"] = last.tls
    monitoring = {name: value for name, value in asdict(options.monitoring).items() if name in given}
    kept["monitoring"] = replace(last.monitoring, **monitoring)
    new = options.directives.split(b"\n") if options.directives else []
    renewed = {directive_name(line) for line in new}
    if renewed & VERSION_DIRECTIVES:
        renewed |= VERSION_DIRECTIVES
    old = [line for line in last.directives.split(b"\n") if line and directive_name(line) not in renewed]
    return replace(options, **kept, directives=b"\n".join(old + new))


def drop_refused_directives(last: LastStart, options: UpOptions, given: bytes) -> tuple[UpOptions, list[str]]:
    """Drop the stored directives that are refused now. Return the new options, and a note for each.

    `given` has the directives of the command line, which are never dropped. Raises UpError.
    """
    stored = {line.strip() for line in set(last.directives.split(b"\n")) - set(given.split(b"\n"))}
    notes: list[str] = []
    while True:
        try:
            shared_config(options)
        except RefusedLineError as error:
            lines = options.directives.split(b"\n")
            kept = [line for line in lines if line.strip() != error.text]
            if error.text not in stored or kept == lines or directive_name(error.text) in DATA_FILES:
                raise
            options = replace(options, directives=b"\n".join(kept))
            notes.append(f"Dropped from the options of the last start: {error}")
        else:
            return options, notes


def kept_directives(last: LastStart | None, options: UpOptions) -> list[str]:
    """Return the names of the directives in `options` that had the same value in the last start, sorted."""
    old = last.directives.split(b"\n") if last is not None else []
    return sorted({directive_name(line) for line in options.directives.split(b"\n") if line and line in old})


def apply_bind_from_file(options: UpOptions) -> UpOptions:
    """Return the options with the `bind` addresses of the --config file, unless --bind was given.

    Raises UpError if the options contradict each other.
    """
    names = [directive_name(line) for line in options.directives.split(b"\n")]
    if options.shape.is_cluster and "databases" in names:
        raise UpError(
            "--databases: the nodes of a cluster have one database. Valkey 9 has --cluster-databases."
        )
    if options.config_file and not options.bind:
        bind = shared_config(options).words("bind")
        options = replace(options, bind=() if bind == options.addresses else bind)
    return options


def options_to_remember(options: UpOptions, host: str, config: Config) -> LastStart:
    """Return the options to store in the directory. `config` is the nodes' shared configuration."""
    return LastStart(
        options.shape,
        host,
        options.bind,
        options.announce,
        options.announce_port,
        os.path.abspath(options.config_file) if options.config_file else None,
        options.directives,
        {name: config.text(name) for name in DATA_FILES},
        options.tls,
        options.monitoring,
    )
