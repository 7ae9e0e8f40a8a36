"""Changes to the replies of HELP subcommands."""

from __future__ import annotations

from pyredis_cluster.execution.additions import Additions
from pyredis_cluster.execution.help import with_help, with_help_changed

helps = Additions("server")


def _add(since: str, container: str, after: str, lines: str) -> None:
    helps.since(since, f"{container} HELP", wrap=with_help(after, lines))


def _change(since: str, container: str, replacements: dict[str, str]) -> None:
    helps.since(since, f"{container} HELP", wrap=with_help_changed(replacements))


_change("valkey-8.0.0", "COMMAND", {" Redis ": " "})
_change("valkey-8.0.0", "FUNCTION", {"\n    * Library description": ""})
_change("valkey-9.0.0", "ACL", {"attribute": "rule"})

_change("valkey-8.0.0", "SCRIPT", {"determined by the\n    ": "determined\n     by the "})
_add(
    "valkey-8.0.0",
    "SCRIPT",
    "    Load a script into the scripts cache without executing it.",
    "SHOW <sha1>\n    Show a script from the scripts cache.",
)
_change(
    "valkey-9.1.0",
    "SCRIPT",
    {
        "(YES|SYNC|NO)": "(YES|SYNC|NO) [<engine_name>]",
        "scripts executed.": "scripts executed of the specified engine.\n    Default engine name: 'lua'",
    },
)

_change("valkey-8.0.0", "CLIENT", {"|MASTER|": "|PRIMARY|"})
_change(
    "valkey-8.1.0",
    "CLIENT",
    {"ID <client-id>": "ID <client-id> [<client-id>...]", "client id.": "client ids."},
)
_change(
    "valkey-9.0.0",
    "CLIENT",
    {
        "specified address\n": "specified address.\n",
        "to specified local address": "to the specified local address.",
        "client ids.": "client IDs.",
    },
)
_add(
    "valkey-8.0.0",
    "CLIENT",
    "    Enable/disable tracking of the keys for next command in OPTIN/OPTOUT modes.",
    """
CAPA <option> [options...]
    The client claims its some capability options. Options are:
    * REDIRECT
      The client can handle redirection during primary and replica failover in standalone mode.
""",
)
_add(
    "valkey-8.1.0",
    "CLIENT",
    "      Return clients of specified type.",
    """
    * USER <username>
      Return clients authenticated by <username>.
    * ADDR <ip:port>
      Return clients connected from the specified address.
    * LADDR <ip:port>
      Return clients connected to the specified local address.
    * ID <client-id> [<client-id>...]
      Return clients with the specified IDs.
    * SKIPME (YES|NO)
      Exclude the current client from the list (default: no).
    * MAXAGE <maxage>
      List connections older than the specified age.
""",
)
_add(
    "valkey-8.1.0",
    "CLIENT",
    "    Will not touch LRU/LFU stats when this mode is on.",
    """
IMPORT-SOURCE (ON|OFF)
    Mark this connection as an import source if import-mode is enabled.
    Sync tools can set their connections into 'import-source' state to visit
    expired keys.
""",
)
_add(
    "valkey-9.0.0",
    "CLIENT",
    "      Kill connections older than the specified age.",
    """
    * FLAGS <flags>
      Kill connections that include the specified flags.
    * NAME <client-name>
      Kill connections with the specified name.
    * IDLE <idle>
      Kill connections with idle time greater than or equal to <idle> seconds.
    * LIB-NAME <library-name>
      Kill connections with the specified library name.
    * LIB-VER <library-version>
      Kill connections with the specified library version.
    * DB <db-id>
      Kill connections currently operating on the specified database ID.
    * CAPA <capa>
      Kill connections currently with the specified capa.
    * IP <ip>
      Kill connections made from the specified ip.
""",
)
_add(
    "valkey-9.0.0",
    "CLIENT",
    "      List connections older than the specified age.",
    """
    * FLAGS <flags>
      Return clients with the specified flags.
    * NAME <client-name>
      Return clients with the specified name.
    * IDLE <idle>
      Return clients with idle time greater than or equal to <idle> seconds.
    * LIB-NAME <lib-name>
      Return clients with the specified lib name.
    * LIB-VER <lib-version>
      Return clients with the specified lib version.
    * DB <db-id>
      Return clients currently operating on the specified database ID.
    * CAPA <capa>
      Return connections currently with the specified capa.
    * IP <ip>
      Return connections made from the specified ip.
""",
)
