"""`pyredis-cluster node`: stops, starts or pauses single nodes of a running `up`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from pyredis_cluster.cli.up.background.messages import (
    explain_os_errors,
    other_version_message,
)
from pyredis_cluster.cli.up.background.selection import ClusterSelector, find_started
from pyredis_cluster.cli.up.background.state_directory import StateDirectory
from pyredis_cluster.cli.up.background.view import NodeView, View, look_at, look_at_all
from pyredis_cluster.cli.up.errors import UpError
from pyredis_cluster.protocol.addresses import split_address


class NodeSelector(NamedTuple):
    """An argument of `node`. Without a `host`, it selects the node with this port on any address."""

    host: str
    port: int

    @classmethod
    def parse(cls, text: str) -> NodeSelector:
        """Parse PORT or HOST:PORT. An IPv6 address may be in brackets. Raises ValueError."""
        host, port = split_address(text)
        try:
            return cls(host.lower(), int(port))
        except ValueError:
            raise ValueError(f"{text!r} is neither PORT nor HOST:PORT.") from None

    def __str__(self) -> str:
        return f"{self.host}:{self.port}" if self.host else f"port {self.port}"

    def matches(self, node: NodeView) -> bool:
        """Return whether this selects `node`. No name is resolved, except for `localhost`."""
        hosts = {self.host, node.host.lower()}
        is_same_host = len(hosts) == 1 or hosts in ({"localhost", "127.0.0.1"}, {"localhost", "::1"})
        return node.port == self.port and (is_same_host or not self.host)


@explain_os_errors()
def control_nodes(
    action: str,
    selectors: Sequence[NodeSelector],
    name: str = "",
    version: Mapping[str, object] | None = None,
) -> None:
    """Carry out an action, such as `kill`, on the selected nodes. Raises UpError.

    `name` limits the search to that deployment. If one of the nodes is not found, no node is changed.
    `version` has the directive that selects another version for a start or a restart.
    """
    views = _look_at_named(name) if name else look_at_all()
    targets = [(_find_owner(selector, views), selector.port) for selector in selectors]
    for state_dir, port in dict.fromkeys(targets):
        print(state_dir.ask("node", action, port, version or {}))


def _look_at_named(name: str) -> dict[StateDirectory, View]:
    state_dir, cluster = find_started(ClusterSelector(name))
    return {state_dir: look_at(state_dir, cluster)}


def _find_owner(selector: NodeSelector, views: Mapping[StateDirectory, View]) -> StateDirectory:
    """Return the deployment that has the node. Of several, prefer that of the project."""
    owners = [state_dir for state_dir, view in views.items() if any(map(selector.matches, view.nodes))]
    if not owners:
        raise UpError(_explain_missing_node(selector, views.values()))
    if len(owners) > 1:
        own = ClusterSelector().home()
        owners = [state_dir for state_dir in owners if own is not None and state_dir.path == own.path]
    if not owners:
        raise UpError(
            f"Several deployments have a node on {selector}."
            " Choose one with --name, or run this command in its project folder."
        )
    [owner] = owners
    if not owner.is_of_this_version():
        raise UpError(other_version_message(owner, views[owner].cluster))
    return owner


def _explain_missing_node(selector: NodeSelector, views: Iterable[View]) -> str:
    port = selector.port
    for view in views:
        if view.cluster.details.get("endpoint", "").endswith(f":{port}"):
            return f"Port {port} is an endpoint, not a node. `pyredis-cluster status` shows the nodes."
        for node in view.nodes:
            if node.port == port:
                return f"Found no node on {selector}. Did you mean {node.host}:{port}?"
    return f"Found no node on {selector}. `pyredis-cluster ps` lists your deployments and ports."
