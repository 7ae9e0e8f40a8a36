"""Works out the final options from the command line, the last start in --dir, and the --config file.

After `settle_options`, the options are only read.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from pyredis_cluster.cli.up.config.directives import reporting_config_errors
from pyredis_cluster.cli.up.config.layers import configure_all, shared_config
from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.cli.up.options import UpOptions, UpRequest
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.cli.up.request.checks import (
    require_one_database,
    require_place_for_aof,
    require_same_data,
    require_workable_config,
)
from pyredis_cluster.cli.up.request.merging import (
    drop_refused_directives,
    drop_resets,
    forget_project,
    merge_last_start,
    options_to_remember,
)
from pyredis_cluster.cli.up.scratch import scratch_directory
from pyredis_cluster.config.config import Config
from pyredis_cluster.deployment.directory.change import changing, finish_change
from pyredis_cluster.deployment.directory.layout import CERTIFICATES, list_files
from pyredis_cluster.deployment.directory.mark import read_mark
from pyredis_cluster.deployment.directory.opening import create_directory, open_directory
from pyredis_cluster.deployment.directory.record import LastStart, read_last_start
from pyredis_cluster.deployment.directory.saved_nodes import match_certificates
from pyredis_cluster.server.tls.certificates import MissingLibraryError, create_certificates


@dataclass(frozen=True, slots=True)
class FinalOptions:
    """The final options of `up` or `run`, with the directory and the configuration that follow from them."""

    options: UpOptions
    directory: str
    """The absolute path of --dir, or else a temporary directory."""
    config: Config
    """The configuration that all nodes share."""
    last_start: LastStart | None
    """The options of the last start in --dir, or None if there was none."""
    start: LastStart
    """The options to store in --dir after a successful start."""
    data_notes: list[str]
    """Notes on the data files that are not loaded, and on the version that was chosen for --load."""


@contextlib.contextmanager
def settle_options(request: UpRequest) -> Iterator[FinalOptions]:
    """Merge the command line with the last start in --dir and the --config file, and yield the result.

    The directory of the nodes exists during the block, and is locked. A temporary one is deleted afterwards.
    Raises UpError and OSError.
    """
    if request.options.directory is None:
        with scratch_directory() as scratch:
            yield _settle(request, scratch, None, [])
        return
    directory = Path(request.options.directory)
    with create_directory(directory), open_directory(directory) as notes:
        if (mark := read_mark(directory)) is not None:
            raise UpError(mark.describe(directory))
        last = read_last_start(directory)
        if last is not None and last.shape != request.options.shape:
            raise UpError(f"The nodes in {directory} have just changed. Run the command again.")
        yield _settle(request, os.path.abspath(directory), last, notes)


def _settle(request: UpRequest, directory: str, last: LastStart | None, notes: list[str]) -> FinalOptions:
    options, data_notes = _drop_load_if_data_exists(request.options, is_restart=last is not None)
    if last is not None and request.from_project is not None:
        last = forget_project(last)
    if last is None:
        options = drop_resets(options)
    else:
        merged = merge_last_start(last, options, request.given)
        options, warnings = drop_refused_directives(last, merged, request.options.directives)
        for note in warnings:
            complain(note)
    if options.load:
        options, version_notes = _fit_version_to_load(options)
        data_notes += version_notes
    require_one_database(options)
    if options.tls:
        options = _add_certificates(options, Path(directory), is_restart=last is not None)
    config = shared_config(options)
    require_workable_config(options, config)
    require_place_for_aof(options, config)
    if last is not None:
        require_same_data(last, options, config)
    start = options_to_remember(options, config, request.from_project or ())
    return FinalOptions(options, directory, config, last, start, notes + data_notes)


def _drop_load_if_data_exists(options: UpOptions, *, is_restart: bool) -> tuple[UpOptions, list[str]]:
    """Return the options without --load if --dir already has data, and notes on files that are not loaded."""
    if options.directory is None or (is_restart and not options.load):
        return options, []
    root = Path(options.directory)
    if not options.load:
        return options, [
            f"{path} is not loaded, because each node reads only its own subfolder. To load it, use --load"
            " FILE with a new --dir."
            for path in sorted([*root.glob("*.rdb"), *root.glob("*.aof"), *root.glob("appendonlydir")])
        ]
    # A failed start may have left logs and configuration files.
    files = (path for port in options.shape.ports for path in (root / str(port)).rglob("*"))
    if not is_restart and all(file.is_dir() or file.suffix in (".log", ".conf") for file in files):
        return options, []
    note = f"Not loaded, as {options.directory} has the data of an earlier start: {', '.join(options.load)}."
    return replace(options, load=()), [note]


def _fit_version_to_load(options: UpOptions) -> tuple[UpOptions, list[str]]:
    """Add the version that the files of --load need, unless the user has chosen one.

    Return the new options, and notes for the user. Raises UpError.
    """
    from pyredis_cluster.deployment.initial_data.fitting_version import find_fitting_version

    with reporting_config_errors():
        if configure_all(options).names_version():
            return options, []
    fitting = find_fitting_version(options.load)
    if fitting is None:
        return options, []
    lines = [" ".join(fitting.directive).encode(), *options.directives.splitlines()]
    return replace(options, directives=b"\n".join(lines)), [fitting.describe()]


def _add_certificates(options: UpOptions, directory: Path, *, is_restart: bool) -> UpOptions:
    """Create certificates in `directory` if any is missing, and return options that use them.

    Raises OSError and UpError.
    """
    folder = directory / CERTIFICATES
    patterns = match_certificates()
    present = list_files(directory, patterns)
    if len(present) < len(patterns):
        if present and not is_restart:
            raise UpError(
                f"--tls would replace {directory / present[0]}. Move it away, or use another --dir."
            )
        names = [address.removeprefix("-") for address in options.addresses]
        names = [name for name in (*names, options.host, options.announce) if name and "*" not in name]
        with changing(directory, patterns):
            folder.mkdir(exist_ok=True)
            try:
                create_certificates(str(folder), names)
            except MissingLibraryError as error:
                raise UpError(f"--tls: {error}") from None
            finish_change(directory)
    return replace(options, certificates=str(folder))
