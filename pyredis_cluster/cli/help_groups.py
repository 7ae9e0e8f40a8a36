"""Lists the options of `up` and `run` under headings in `--help`."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable
from typing import Any, Final

import click

from pyredis_cluster.deployment.options.declaration import Heading
from pyredis_cluster.finders.options import Group

HelpRow = tuple[str, str]
"""The names of an option, and its help text."""


_ORDER: Final = (Heading.COMMON, *Group, *(heading for heading in Heading if heading is not Heading.COMMON))

_WANTS_ALL: Final = "pyredis_cluster.help_all"
"""The key in `Context.meta` that `--help-all` sets."""


class _GroupedOption(click.Option):
    """An option that `--help` lists under `heading`."""

    def __init__(self, *args: Any, heading: Heading | Group, **settings: Any) -> None:
        super().__init__(*args, **settings)
        self.heading = heading


def grouped_option(
    *names: str, heading: Heading | Group, **settings: Any
) -> Callable[[Callable[..., int]], Callable[..., int]]:
    """Like `click.option`, for an option that `--help` lists under `heading`."""
    return click.option(*names, cls=_GroupedOption, heading=heading, **settings)


class GroupedCommand(click.Command):
    """A command whose help has a section for each heading."""

    def sections(self, context: click.Context) -> dict[str, list[HelpRow]]:
        """Return the help rows of the visible options, by heading. Empty sections are left out.

        Options without a heading, such as `--help` itself, are listed as common options.
        """
        sections: dict[str, list[HelpRow]] = {heading.value: [] for heading in _ORDER}
        for parameter in self.get_params(context):
            heading = parameter.heading if isinstance(parameter, _GroupedOption) else Heading.COMMON
            if (row := parameter.get_help_record(context)) is not None:
                names_without_negation = row[0].partition(" / ")[0]
                sections[heading.value].append((names_without_negation, row[1]))
        return {title: rows for title, rows in sections.items() if rows}

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for title, rows in self.sections(ctx).items():
            with formatter.section(title):
                formatter.write_dl(rows)


class ShortHelpCommand(GroupedCommand):
    """A command whose `--help` describes only the common options. It needs `help_all_option`."""

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if ctx.meta.get(_WANTS_ALL):
            super().format_options(ctx, formatter)
            return
        sections = self.sections(ctx)
        with formatter.section(Heading.COMMON.value):
            formatter.write_dl(sections.pop(Heading.COMMON.value))
        with formatter.section("More options, which --help-all describes"):
            for title, rows in sections.items():
                names = ", ".join(re.findall(r"--[\w-]+", " ".join(names for names, _ in rows)))
                # click's own wrapping would break the names at their hyphens.
                lines = textwrap.wrap(
                    f"  {title}: {names}", formatter.width, subsequent_indent="    ", break_on_hyphens=False
                )
                formatter.write("\n".join(lines) + "\n")


def _show_all_help(context: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given:
        context.meta[_WANTS_ALL] = True
        click.echo(context.get_help())
        context.exit()


help_all_option = grouped_option(
    "--help-all",
    heading=Heading.COMMON,
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_show_all_help,
    help="Describe all options, including those of the bug finders, and exit.",
)
