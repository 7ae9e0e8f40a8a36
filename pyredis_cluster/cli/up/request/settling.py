"""Settles the options: combines the command line with the directory and the configuration file.

After `settle_options`, the options are only read.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from pyredis_cluster.cli.up.config.layers import shared_config
from pyredis_cluster.cli.up.directory.initial_data import (
    is_new,
    loading_into,
    undo_unfinished_load,
    unused_dump_notes,
)
from pyredis_cluster.cli.up.directory.last_start import LastStart, remembered
from pyredis_cluster.cli.up.directory.scratch import scratch_directory
from pyredis_cluster.cli.up.directory.sentinel_backup import (
    restore_sentinels,
)
from pyredis_cluster.cli.up.options import UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.cli.up.request.checks import require_possible, require_same_data
from pyredis_cluster.cli.up.request.merging import (
    this_start,
    with_bind_of_file,
    with_options_of,
    without_refused,
)
from pyredis_cluster.cli.up.shape import UpError

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config


@dataclass(frozen=True, slots=True)
class Settled:
    """The final options, and the facts that were found while settling them."""

    options: UpOptions
    directory: str
    """The absolute path of --dir, or else a temporary directory."""
    config: Config
    """The configuration that all nodes share."""
    last_start: LastStart | None
    to_remember: LastStart
    """The options to store in --dir after a successful start."""
    unloaded: list[str]
    """A note for each data file that is not loaded."""


@contextlib.contextmanager
def settle_options(request: UpRequest) -> Iterator[Settled]:
    """Yield the final options. Their directory exists during the block. Raises UpError and OSError."""
    if (given_directory := request.options.directory) is not None:
        undo_unfinished_load(given_directory)
        restore_sentinels(given_directory)
    chosen, unloaded = _with_files_to_load(request.options)
    last = remembered(chosen.directory)
    if last is not None:
        merged = with_options_of(last, chosen, request.given)
        chosen, notes = without_refused(last, merged, request.options.directives)
        for note in notes:
            complain(note)
    # The addresses from the configuration file are not remembered, because that file may change.
    options = with_bind_of_file(chosen)
    with loading_into(options), _directory(options.directory) as directory:
        if options.tls:
            options = _with_certificates(options, directory)
        config = shared_config(options)
        require_possible(options, config)
        if last is not None:
            require_same_data(last, options, config)
        yield Settled(options, directory, config, last, this_start(chosen, options.host, config), unloaded)


def _with_files_to_load(options: UpOptions) -> tuple[UpOptions, list[str]]:
    """The options without --load if the nodes have data, and the notes on files that are not loaded."""
    if not options.load:
        return options, unused_dump_notes(options)
    if is_new(options):
        return options, []
    note = f"Not loaded, as {options.directory} has the data of an earlier start: {', '.join(options.load)}."
    return replace(options, load=()), [note]


@contextlib.contextmanager
def _directory(wanted: str | None) -> Iterator[str]:
    if wanted is not None:
        os.makedirs(wanted, exist_ok=True)
        yield os.path.abspath(wanted)
        return
    with scratch_directory() as directory:
        yield directory


def _with_certificates(options: UpOptions, directory: str) -> UpOptions:
    """The options with certificates in `directory`, which are created if they are missing.

    Raises UpError.
    """
    from pyredis_cluster.server.tls.certificates import (
        MissingLibraryError,
        certificates_in,
        create_certificates,
    )

    home = os.path.join(directory, "tls")
    if not all(os.path.exists(path) for path in certificates_in(home)):
        os.makedirs(home, exist_ok=True)
        names = [address.removeprefix("-") for address in options.addresses]
        names = [name for name in (*names, options.host, options.announce) if name and "*" not in name]
        try:
            create_certificates(home, names)
        except MissingLibraryError as error:
            raise UpError(f"--tls: {error}") from None
    return replace(options, certificates=home)
