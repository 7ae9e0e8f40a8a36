"""The environment variables in which a program under test finds its servers."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

if TYPE_CHECKING:
    from pyredis_cluster.server.tls.certificates import Certificates

FIELDS: Final = (
    *("url", "host", "port", "nodes", "username", "password"),
    *("sentinels", "master_name", "sentinel_password", "tls_ca", "tls_cert", "tls_key"),
)
"""The names that a template may have in braces. The standard variable for `url` is `REDIS_URL`, and so on."""

_STANDARD: Final = {f"REDIS_{name.upper()}": name for name in FIELDS}
_FIELD: Final = re.compile(r"\{([a-z_]+)\}")
_ASSIGNMENT: Final = re.compile(r"([^=\s]+)\s*=\s*(.*)", re.DOTALL)


@dataclass(frozen=True, slots=True)
class Endpoints:
    """The addresses and credentials of a group of servers. `nodes` has each host and port, a primary first.

    `endpoint` is the address that follows the primary, if there is one.
    """

    nodes: Sequence[tuple[str, int]]
    username: str = ""
    password: str = ""
    sentinels: Sequence[tuple[str, int]] = ()
    master_name: str = ""
    certificates: Certificates | None = None
    endpoint: tuple[str, int] | None = None
    sentinel_password: str = ""

    def fields(self) -> dict[str, str]:
        """Return the value for each name in `FIELDS`. A field that does not apply is empty."""
        host, port = self.endpoint or self.nodes[0]
        files = self.certificates
        return {
            "url": url_of(host, port, self.username, self.password, tls=files is not None),
            "host": host,
            "port": str(port),
            "nodes": ",".join([_format_address(*each) for each in self.nodes]),
            "username": self.username,
            "password": self.password,
            "sentinels": ",".join([_format_address(*each) for each in self.sentinels]),
            "master_name": self.master_name,
            "sentinel_password": self.sentinel_password,
            "tls_ca": files.ca if files else "",
            "tls_cert": files.client if files else "",
            "tls_key": files.client_key if files else "",
        }

    def variables(self, templates: Mapping[str, str]) -> dict[str, str]:
        """Fill in the fields of each template, and return the values by variable name."""
        fields = self.fields()
        return {name: _FIELD.sub(lambda found: fields[found[1]], text) for name, text in templates.items()}

    def environment(self, inherited: Mapping[str, str], templates: Mapping[str, str]) -> dict[str, str]:
        """Return a copy of `inherited` with the standard variables and those of `templates`.

        Standard variables without a value are removed, because an inherited one belongs to other servers.
        """
        standard = self.variables({variable: f"{{{name}}}" for variable, name in _STANDARD.items()})
        kept = {name: value for name, value in inherited.items() if name not in standard}
        with_values = {name: value for name, value in standard.items() if value}
        return kept | with_values | self.variables(templates)


def parse_templates(assignments: Iterable[str]) -> dict[str, str]:
    """Parse assignments such as `CACHE={url}/1`, and return the template of each variable.

    A name alone stands for the URL, or for its own field if it is a standard variable, such as `REDIS_PORT`.

    Raises ValueError for a text of another form, and for a name in braces that is not in `FIELDS`.
    """
    templates = {}
    for text in assignments:
        assignment = text
        if text.isidentifier():
            field = _STANDARD.get(text, "url")
            assignment = f"{text}={{{field}}}"
        found = _ASSIGNMENT.fullmatch(assignment)
        if found is None:
            raise ValueError(f"{text!r} is not NAME=TEMPLATE, such as CACHE={{url}}")
        for name in _FIELD.findall(found[2]):
            if name not in FIELDS:
                raise ValueError(f"{text!r}: there is no field {{{name}}}; choose from {', '.join(FIELDS)}")
        templates[found[1]] = found[2]
    return templates


def url_of(host: str, port: int, user: str = "", password: str = "", *, tls: bool = False) -> str:
    """Build the URL of a server, such as `redis://user:password@host:port`."""
    user, password = [quote(word, safe="", errors="surrogateescape") for word in (user, password)]
    sign_in = f"{user}:{password}@" if user or password else ""
    return f"{'rediss' if tls else 'redis'}://{sign_in}{_format_address(host, port)}"


def _format_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
