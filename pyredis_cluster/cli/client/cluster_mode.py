"""`pyredis-cli --cluster`: runs a command of `pyredis-cluster cluster` with the options of the client.

As in redis-cli, they can come before or after `--cluster`, and those that a command does not use are ignored.
"""

from __future__ import annotations

import sys
from itertools import islice
from typing import Final

import click

from pyredis_cluster.cli.client.modes import NO_TAG
from pyredis_cluster.cli.client.ordering import LACKING, LastOptionWins
from pyredis_cluster.cli.client.output import complain, decode_text
from pyredis_cluster.cli.cluster_runner import ClientOptions
from pyredis_cluster.cli.cluster_subcommands import cluster, spread_weights

_CLUSTER: Final = "--cluster"
_OF_CALL: Final = ("-e", "-2", "-3", "-4", "-6")
"""After `call`, these words are its own option, or negative numbers in a request."""


def run_cluster_command(client: click.Command, words: list[str], program: str) -> int | None:
    """Run the command after `--cluster`, and return its exit code. Raises the exceptions of click.

    Returns None if `--cluster` is only an argument of a Redis command.
    """
    cluster_options = {
        each.name: click.Option(each.opts, is_flag=each.is_flag, multiple=each.multiple, hidden=True)
        for command in cluster.commands.values()
        for each in command.params
        if isinstance(each, click.Option) and each.opts[0].startswith(_CLUSTER)
    }
    parser = LastOptionWins(
        program, client.context_settings, params=[*client.params, *cluster_options.values()]
    )
    at = words.index(_CLUSTER)
    first, name = spread_weights(words[:at]), words[at + 1 : at + 2]
    if parser.make_context(program, list(first)).params["words"]:
        return None
    general, rest = _split_client_options(parser, words[at + 2 :], _OF_CALL if name == ["call"] else ())
    given = parser.make_context(program, first + general).params
    if given["mode"]:
        raise click.UsageError(f"{given['mode']} cannot be combined with {_CLUSTER}.")
    if given["reads_last_word"]:
        if "--" not in rest:
            rest.append("--")
        rest.append(decode_text(sys.stdin.buffer.read()))
    elif given["tag"] is not None:
        if given["tag"] not in rest:
            complain(NO_TAG)
            return 1
        rest = _replace_tag(rest, rest.index(given["tag"]), decode_text(sys.stdin.buffer.read()))

    command = cluster.commands.get("".join(name))
    accepted = {each.opts[-1] for each in command.params} if command else set()
    options: list[str] = []
    for each in parser.params:
        option, value = each.opts[-1], given.get(each.name or "")
        if option.startswith("--") and option in accepted and value is not None and value is not False:
            values = value if each.multiple else [value]
            options += [option if one is True else f"{option}={one}" for one in values]
    others = ClientOptions(given["delimiter"], given["connect_limit_s"] or None)
    code = cluster.main([*name, *options, *rest], f"{program} {_CLUSTER}", standalone_mode=False, obj=others)
    return int(code or 0)


def _replace_tag(words: list[str], at: int, value: str) -> list[str]:
    """Return `words` with the placeholder of `-X` at index `at` replaced by `value`, the text from stdin.

    The value is put after a `--`, so that it is not parsed as an option. Options that followed the
    placeholder are moved in front of that `--`.
    """
    before, after = words[:at], words[at + 1 :]
    if "--" in before:
        return [*before, value, *after]
    end = after.index("--") if "--" in after else len(after)
    options = [word for word in after[:end] if word.startswith(_CLUSTER) or word == "-e"]
    arguments = [word for word in after[:end] if word not in options]
    return [*before, *options, "--", value, *arguments, *after[end + 1 :]]


def _split_client_options(
    parser: click.Command, words: list[str], kept: tuple[str, ...]
) -> tuple[list[str], list[str]]:
    """Split `words` into the client's options with their values, and the rest.

    The options in `kept` count as part of the rest.
    """
    value_counts = dict.fromkeys(LACKING.split(), 0)
    for each in parser.params:
        if isinstance(each, click.Option):
            value_counts |= dict.fromkeys(each.opts, 0 if each.is_flag else 1)
    general: list[str] = []
    rest: list[str] = []
    remaining = iter(words)
    for word in remaining:
        is_general = word in value_counts and word not in kept and not word.startswith(_CLUSTER)
        values = remaining if word == "--" else islice(remaining, value_counts.get(word, 0))
        (general if is_general else rest).extend([word, *values])
    return general, rest
