"""Runs the commands of `pyredis-cluster cluster`, prints their results, and declares their common options."""

from __future__ import annotations

import functools
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

import click

from pyredis_cluster.cli.exit_codes import INTERRUPTED

if TYPE_CHECKING:
    from pyredis_cluster.admin.environment import Environment
    from pyredis_cluster.admin.link import Credentials
    from pyredis_cluster.admin.outcome import Outcome
    from pyredis_cluster.admin.tls import TlsOptions

PASSWORD_VARIABLE = "REDISCLI_AUTH"
_INTERRUPTED_TEXT = (
    "Interrupted. Completed steps are not undone. If a slot was being moved, run `fix` to close it."
)


@click.group()
def cluster() -> None:
    """Create and manage real or emulated clusters, as you would with redis-cli --cluster."""


@dataclass(frozen=True, slots=True)
class ClientOptions:
    """The options -d and -t, which only `pyredis-cli --cluster` has. They come in click's context."""

    delimiter: str = "\n"
    connect_limit_s: float | None = 10.0


@dataclass(frozen=True, slots=True)
class Common:
    """The options that all commands of `pyredis-cluster cluster` have."""

    user: str | None
    password: str | None
    asks_password: bool
    as_json: bool
    tls: TlsOptions | None = None
    client: ClientOptions = field(default_factory=ClientOptions)

    @property
    def credentials(self) -> Credentials:
        """The user and password for the nodes. Asks for the password if `--askpass` was given."""
        from pyredis_cluster.admin.link import Credentials

        return Credentials(self.user, ask_password() if self.asks_password else self.password, self.tls)


def command(name: str, **attributes: Any) -> Callable[[Callable[..., Any]], click.Command]:
    """Declare a command of the group `cluster`.

    The decorated function gets the common options as its argument `common`.
    """

    def wrap(function: Callable[..., Any]) -> click.Command:
        def run(
            user: str | None,
            password: str | None,
            askpass: bool,
            as_json: bool,
            tls: TlsOptions | None,
            **rest: Any,
        ) -> int:
            client = click.get_current_context().ensure_object(ClientOptions)
            return int(function(common=Common(user, password, askpass, as_json, tls, client), **rest))

        run.__doc__ = function.__doc__
        run.__dict__.update(function.__dict__)
        wrapped = tls_options(run)
        takes_yes = any(each.name == "cluster_yes" for each in function.__dict__["__click_params__"])
        for option in reversed((*_COMMON, *(() if takes_yes else (_IGNORED_YES,)))):
            wrapped = option(wrapped)
        return cluster.command(name, **attributes)(wrapped)

    return wrap


password_option = click.option(
    "-a",
    "--pass",
    "password",
    envvar=PASSWORD_VARIABLE,
    metavar="PASSWORD",
    help=f"Password for the nodes. It is safer to set the {PASSWORD_VARIABLE} environment variable.",
)
user_option = click.option("--user", metavar="NAME", help="ACL user name. Requires a password.")
askpass_option = click.option("--askpass", is_flag=True, help="Ask for the password.")

_COMMON = (
    password_option,
    user_option,
    askpass_option,
    click.option(
        "--no-auth-warning",
        is_flag=True,
        expose_value=False,
        help="Has no effect. Accepted for compatibility with redis-cli.",
    ),
    click.option(
        "--json",
        "as_json",
        is_flag=True,
        help="Print the result as JSON, and send all other output to standard error.",
    ),
)

_IGNORED_YES = click.option("--cluster-yes", is_flag=True, hidden=True, expose_value=False)
"""A hidden `--cluster-yes` option without effect, for the commands that do not use it.

redis-cli accepts this option with every command.
"""


def tls_options(function: Callable[..., Any]) -> Callable[..., Any]:
    """Add redis-cli's options for TLS to a command. Its function gets them as the argument `tls`."""

    @functools.wraps(function)
    def run(**options: Any) -> Any:
        given = {name: options.pop(name) for name, _, _ in _TLS}
        return function(tls=_read_tls_options(given), **options)

    for name, metavar, help_text in reversed(_TLS):
        option = f"--{name.replace('_', '-')}"
        add = click.option(option, name, metavar=metavar, is_flag=metavar is None, help=help_text)
        run = add(run)
    return run


_TLS: Final = (
    ("tls", None, "Connect with TLS."),
    ("sni", "HOST", "Server name for TLS."),
    ("cacert", "FILE", "File of trusted CA certificates. Defaults to the system's certificates."),
    ("cacertdir", "DIR", "Directory of trusted CA certificates."),
    ("insecure", None, "Do not verify the server's certificate."),
    ("cert", "FILE", "Certificate to authenticate with."),
    ("key", "FILE", "Private key for --cert."),
    ("tls_ciphers", "LIST", "Ciphers for TLS 1.2 and older."),
    ("tls_ciphersuites", "LIST", "Cipher suites for TLS 1.3. Requires Python 3.15."),
)
"""The name, the kind of value (None for a flag) and the help text of each option."""


def _read_tls_options(given: dict[str, Any]) -> TlsOptions | None:
    """Return the TLS options, or None without `--tls`. As in redis-cli, the others then have no effect."""
    if not given["tls"]:
        return None
    from pyredis_cluster.admin.tls import TlsOptions

    return TlsOptions(
        ca_file=given["cacert"],
        ca_directory=given["cacertdir"],
        certificate=given["cert"],
        key=given["key"],
        server_name=given["sni"],
        is_insecure=given["insecure"],
        ciphers=given["tls_ciphers"],
        ciphersuites=given["tls_ciphersuites"],
    )


def run_work(common: Common, work: Callable[[Environment], Outcome]) -> int:
    """Call `work`, which carries out a command. Print its error, or with `--json` its result as JSON.

    Returns the exit code, 0 for success.
    """
    import time
    from random import Random

    from pyredis_cluster.admin.environment import Environment
    from pyredis_cluster.admin.errors import AdminError, DeclinedError, UnreachableError, UsageError
    from pyredis_cluster.admin.link import NodeLink
    from pyredis_cluster.admin.outcome import Outcome
    from pyredis_cluster.cli.terminal import Terminal

    console = Terminal(is_quiet=common.as_json)
    failure = ""
    code = 1
    try:
        dial = functools.partial(NodeLink, connect_limit_s=common.client.connect_limit_s)
        environment = Environment(console, dial, time.sleep, Random(), common.credentials)
        outcome = work(environment)
        code = 0 if outcome.ok else 1
    except DeclinedError:
        outcome = Outcome(ok=False)
    except KeyboardInterrupt:
        outcome = Outcome(ok=False)
        failure = _INTERRUPTED_TEXT
        code = INTERRUPTED
        console.complain(f"\n{failure}")
    except AdminError as error:
        outcome = Outcome(ok=False)
        failure = str(error)
        (console.complain if isinstance(error, (UsageError, UnreachableError)) else console.error)(failure)
    if common.as_json:
        error_field = {"error": failure.strip()} if failure else {}
        click.echo(json.dumps({"ok": outcome.ok, **error_field, **outcome.details}, indent=2))
    return code


def ask_password() -> str:
    """Ask for a password without showing what is typed."""
    password: str = click.prompt("Please input password", hide_input=True, err=True)
    return password
