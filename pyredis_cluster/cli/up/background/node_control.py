"""`pyredis-cluster node`: stops, starts or pauses single nodes of a running `up`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from pyredis_cluster.cli.up.background.detaching import explain_os_errors, not_running_message
from pyredis_cluster.cli.up.background.selection import ClusterSelector
from pyredis_cluster.cli.up.background.state_directory import StateDirectory
from pyredis_cluster.cli.up.background.view import View, look_at, look_at_all
from pyredis_cluster.cli.up.shape import UpError


@explain_os_errors()
def control_nodes(action: str, ports: Sequence[int], name: str = "") -> None:
    """Carry out an action, such as `kill`, on the nodes with these ports. Raises UpError.

    `name` limits the search to that deployment. If one of the ports is not found, no node is changed.
    """
    views = _look_at_named(name) if name else look_at_all()
    owners = {port: _find_owner(port, views) for port in ports}
    for port, state_dir in owners.items():
        print(state_dir.ask("node", action, port))


def _look_at_named(name: str) -> dict[StateDirectory, View]:
    selector = ClusterSelector(name)
    state_dir = selector.home()
    if state_dir is None or (cluster := state_dir.find()) is None:
        raise UpError(not_running_message(selector))
    return {state_dir: look_at(state_dir, cluster)}


def _find_owner(port: int, views: Mapping[StateDirectory, View]) -> StateDirectory:
    """Return the deployment that has a node on `port`. Of several, prefer that of the current directory."""
    owners = [state_dir for state_dir, view in views.items() if any(node.port == port for node in view.nodes)]
    if not owners:
        if any(view.cluster.details.get("endpoint", "").endswith(f":{port}") for view in views.values()):
            raise UpError(
                f"Port {port} is an endpoint, not a node. `pyredis-cluster status` shows the nodes."
            )
        raise UpError(f"Found no node on port {port}. `pyredis-cluster ps` lists your deployments and ports.")
    owner, *others = [state_dir for state_dir in owners if state_dir.belongs_to_current_directory()] or owners
    if others:
        raise UpError(
            f"Several deployments have a node on port {port}."
            " Choose one with --name, or run this command in its project folder."
        )
    if not owner.takes_requests():
        raise UpError(
            f"The node on port {port} was started by an earlier version of pyredis-cluster, which has no"
            " `node` command. Restart its deployment with `down` and `up`."
        )
    return owner
