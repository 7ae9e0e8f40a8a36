"""`python -m tests.generators.command_index` writes the generated files of `pyredis_cluster/commands/`.

They are `index.py` and `server/default_descriptions.py`.
"""

import inspect
import subprocess
import sys
import textwrap
from collections import defaultdict
from functools import partial
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from unittest.mock import patch

from pyredis_cluster import commands
from pyredis_cluster.commands.info.additions import InfoAdditions
from pyredis_cluster.commands.registry import COMMANDS
from pyredis_cluster.execution.declarations.describe import describe
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.protocol.reply import encode
from pyredis_cluster.version import DEFAULT, has

ON_REQUEST = ("clients.maintenance", "fault", "sentinel")
"""The modules and packages whose commands an ordinary server does not have."""

INDEX = '''"""Which module declares which commands. Written by `python -m tests.generators.command_index`."""

from typing import Final

MODULES: Final = {{
{default}}}
"""The commands of the default version to which each module contributes."""

LATER_MODULES: Final = {{
{later}}}
"""The commands that each module adds or changes in later versions."""

LATER_COMMANDS: Final = {{
{added}}}
"""The commands that later versions add, by the first releases that have them."""

EXTENDING_INFO: Final = (
{info})
"""The modules that declare later fields of INFO."""
'''
DESCRIPTIONS_HEAD = '''\
"""The reply to COMMAND for the default commands. Written by `python -m tests.generators.command_index`."""

# ruff: noqa: E501

from typing import Final

REPLIES: Final = {
'''
DESCRIPTIONS_TAIL = '''}
"""The encoded reply by protocol version. Each tab and each line break stands for CRLF."""
'''


def declarations():
    """Import all handlers, and return the parts of the index. None may be imported before."""
    prefix = f"{commands.__name__}."
    found = {part: defaultdict(set) for part in ("default", "later", "added", "info")}

    def noting(kind, method, note):
        original = getattr(kind, method)

        def call(self, *args, **kwargs):
            frame = inspect.currentframe()
            while frame.f_code.co_name != "<module>":
                frame = frame.f_back
            note(frame.f_globals["__name__"].removeprefix(prefix), *args)
            return original(self, *args, **kwargs)

        return patch.object(kind, method, call)

    def note_command(module, command):
        name, is_subcommand, _ = command.name.partition("|")
        if has(DEFAULT, command.since):
            found["default"][module].add(name)
            return
        found["later"][module].add(name)
        if not is_subcommand:
            found["added"][command.since].add(name)

    def note_change(part, module, release, *names):
        found[part][module].update(name.split()[0].lower() for name in names)

    with (
        noting(Group, "_store", note_command),
        noting(Group, "before", partial(note_change, "default")),
        noting(Group, "since", partial(note_change, "later")),
        noting(InfoAdditions, "_declare", lambda module, *_: found["info"][module]),
    ):
        for module in walk_packages(commands.__path__, prefix):
            if not module.name.removeprefix(prefix).startswith(ON_REQUEST):
                import_module(module.name)
    return found


def format_entries(names_by_key):
    entries = []
    for key, names in sorted(names_by_key.items()):
        lines = textwrap.wrap(" ".join(sorted(names)), 99 - len(key), break_on_hyphens=False)
        entries.append(f'    "{key}": "' + ' "\n    "'.join(lines) + '",\n')
    return "".join(entries)


def index_text():
    """The source of the index."""
    found = declarations()
    info = "".join(f'    "{module}",\n' for module in sorted(found.pop("info")))
    return INDEX.format(info=info, **{part: format_entries(names) for part, names in found.items()})


def descriptions_text():
    """The source of the reply to COMMAND, with a line for each command."""
    entries = []
    for resp in (2, 3):
        lines = [b"*%d\r\n" % len(COMMANDS), *[encode(describe(each), resp) for each in COMMANDS.values()]]
        text = "".join(
            line.decode("ascii").removesuffix("\r\n").replace("\r\n", "\t") + "\n" for line in lines
        )
        entries.append(f'    {resp}: rb"""{text}""",\n')
    return DESCRIPTIONS_HEAD + "".join(entries) + DESCRIPTIONS_TAIL


def write(name, text):
    Path(commands.__path__[0], name).write_text(text, encoding="utf-8", newline="\n")


if __name__ == "__main__":
    if sys.argv[1:] == ["descriptions"]:
        write("server/default_descriptions.py", descriptions_text())
    else:
        write("index.py", index_text())
        # Only a new process sees the commands of the new index.
        subprocess.run([sys.executable, "-m", __spec__.name, "descriptions"], check=True)
