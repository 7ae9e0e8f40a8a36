"""MODULE. It shows the built-in modules, and refuses to load or unload any."""

from __future__ import annotations

from pyredis_cluster.execution.call import Call
from pyredis_cluster.execution.declarations.command import (
    ADMIN,
    LOADING,
    NO_ASYNC_LOADING,
    NOSCRIPT,
    PROTECTED,
    STALE,
    Category,
)
from pyredis_cluster.execution.declarations.group import Group
from pyredis_cluster.execution.declarations.help import help_lines
from pyredis_cluster.protocol.errors import CommandError
from pyredis_cluster.protocol.reply import Reply

module = Group("server")

_NOT_LOADED = "ERR Error loading the extension. Please check the server logs."
_NO_SUCH_MODULE = "ERR Error unloading module: no such module with that name"
_CANNOT_UNLOAD = "ERR Error unloading module: the module can't be unloaded"
_CHANGES = NO_ASYNC_LOADING | ADMIN | NOSCRIPT | PROTECTED

module.container("MODULE", since="4.0.0", summary="A container for commands about modules.")


@module.command(
    "MODULE LIST",
    arity=2,
    flags=ADMIN | NOSCRIPT,
    since="4.0.0",
    complexity="O(N) where N is the number of loaded modules.",
    summary="Lists the loaded modules.",
    tips=("nondeterministic_output_order",),
)
def module_list(call: Call, argv: list[bytes]) -> Reply:
    """MODULE LIST

    An array with a map for each module.
    """
    return call.server.modules.described()


@module.command(
    "MODULE LOAD",
    arity=-3,
    flags=_CHANGES,
    since="4.0.0",
    syntax="path [arg [arg ...]]",
    summary="Loads a module. This server refuses all.",
)
def module_load(call: Call, argv: list[bytes]) -> Reply:
    """MODULE LOAD path [arg [arg ...]]

    Always raises an error; the log has the reason.
    """
    name = argv[2].decode("utf-8", "replace")
    call.server.host.log.warning(f"Module {name} failed to load: this server does not load modules")
    raise CommandError(_NOT_LOADED)


@module.command(
    "MODULE LOADEX",
    arity=-3,
    flags=_CHANGES,
    since="7.0.0",
    syntax="path [configs=CONFIG name value [configs=CONFIG name value ...]] [ARGS args [args ...]]",
    summary="Loads a module with its directives. This server refuses all.",
)
def module_loadex(call: Call, argv: list[bytes]) -> Reply:
    """MODULE LOADEX path [CONFIG name value [CONFIG name value ...]] [ARGS args ...]

    Always raises an error; the log has the reason.
    """
    return module_load(call, argv)


@module.command(
    "MODULE UNLOAD",
    arity=3,
    flags=_CHANGES,
    since="4.0.0",
    syntax="name",
    summary="Unloads a module.",
)
def module_unload(call: Call, argv: list[bytes]) -> Reply:
    """MODULE UNLOAD name

    Always raises an error, as built-in modules cannot be unloaded.
    """
    name = argv[2].decode("utf-8", "replace")
    if name.lower() in map(str.lower, call.server.modules.loaded):
        raise CommandError(_CANNOT_UNLOAD)
    call.server.host.log.warning(f"Error unloading module {name}: no such module with that name")
    raise CommandError(_NO_SUCH_MODULE)


@module.command(
    "MODULE HELP", arity=2, flags=LOADING | STALE, since="5.0.0", summary="Shows the subcommands of MODULE."
)
def module_help(call: Call, argv: list[bytes]) -> Reply:
    """MODULE HELP

    The help text, as an array of status lines.
    """
    return help_lines(argv[0], _HELP)


_HELP = """
LIST
    Return a list of loaded modules.
LOAD <path> [<arg> ...]
    Load a module library from <path>, passing to it any optional arguments.
LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]
    Load a module library from <path>, while passing it module configurations and optional arguments.
UNLOAD <name>
    Unload a module.
"""

module.before(
    "7.0.0",
    "MODULE",
    adds=ADMIN | NOSCRIPT,
    categories=Category.ADMIN | Category.SLOW | Category.DANGEROUS,
)
