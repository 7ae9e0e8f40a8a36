"""`call` and `set-timeout`, which run the same command on all nodes."""

from __future__ import annotations

from collections.abc import Sequence

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.environment import Environment
from pyredis_cluster.admin.errors import AdminError, ReplyError, UnreachableError, UsageError
from pyredis_cluster.admin.link import Reply
from pyredis_cluster.admin.live import LiveCluster, loaded
from pyredis_cluster.admin.outcome import Outcome
from pyredis_cluster.admin.topology import Node

LOWEST_TIMEOUT_MS = 100


def call(
    environment: Environment,
    address: Address,
    words: Sequence[str],
    *,
    only_primaries: bool = False,
    only_replicas: bool = False,
    errors_count: bool = False,
    delimiter: str = "\n",
) -> Outcome:
    """Send a command to all nodes and print their replies. Raises AdminError.

    With `errors_count`, an error or an unreachable node makes the outcome a failure. By default these are
    only printed, as in redis-cli: scripts use `call` to make all nodes forget a dead one.
    """

    def is_selected(node: Node) -> bool:
        return not (only_primaries if node.is_replica else only_replicas)

    console = environment.console
    with loaded(environment, address) as cluster:
        console.info(">>> Calling " + " ".join(words))
        replies: list[dict[str, object]] = []
        unreachable = [str(node) for node in cluster.unreachable if is_selected(node)]
        failed = bool(unreachable)
        for node in filter(is_selected, cluster.nodes):
            cluster.links[node].lift_time_limit()  # The user's command, such as SAVE, may take any time.
            entry: dict[str, object] = {"name": node.node_id, "address": str(node)}
            try:
                reply = cluster.call(node, *(word.encode(errors="surrogateescape") for word in words))
                console.write(f"{node}: {raw_text(reply, delimiter)}\n")
                entry["reply"] = as_json(reply)
            except ReplyError as error:
                console.write(f"{node}: {raw_text(error)}\n")
                entry["error"] = error.text
                failed = True
            except UnreachableError:
                console.write(f"{node}: Failed!\n")
                entry["error"] = "Failed!"
                failed = True
            replies.append(entry)
        return Outcome(not (failed and errors_count), {"replies": replies, "unreachable": unreachable})


def set_timeout(environment: Environment, address: Address, timeout_ms: int) -> Outcome:
    """Set `cluster-node-timeout` on all nodes and in their configuration files.

    Nodes that refuse are reported. An unreachable node makes the outcome a failure. Raises AdminError.
    """
    console = environment.console
    if timeout_ms < LOWEST_TIMEOUT_MS:
        raise UsageError(
            f"Setting a node timeout of less than {LOWEST_TIMEOUT_MS} milliseconds is a bad idea."
        )
    with loaded(environment, address) as cluster:
        console.info(">>> Reconfiguring node timeout in every cluster node...")
        refused = {}
        unreachable = [str(node) for node in cluster.unreachable]
        for node in cluster.nodes:
            try:
                _configure(cluster, node, timeout_ms)
                console.warning(f"*** New timeout set for {node}")
            except AdminError as error:
                text = error.text if isinstance(error, ReplyError) else str(error)
                console.error(f"ERR setting node-timeout for {node}: {text}")
                refused[str(node)] = text
                if isinstance(error, UnreachableError):
                    unreachable.append(str(node))
        done = len(cluster.nodes) - len(refused)
        console.info(f">>> New node timeout set. {done} OK, {len(refused)} ERR.")
        if unreachable:
            console.error(f"[ERR] Could not set the timeout of unreachable nodes: {', '.join(unreachable)}")
        return Outcome(not unreachable, {"done": done, "refused": refused, "unreachable": unreachable})


def _configure(cluster: LiveCluster, node: Node, timeout_ms: int) -> None:
    cluster.call(node, "CONFIG", "SET", "cluster-node-timeout", timeout_ms)
    cluster.call(node, "CONFIG", "REWRITE")


def raw_text(reply: Reply, delimiter: str = "\n") -> str:
    """A reply in the format that redis-cli writes to a pipe, with `delimiter` between elements."""
    match reply:
        case None:
            return ""
        case ReplyError():
            return f"{reply.text}\n"
        case bytes():
            return reply.decode(errors="backslashreplace")
        case list():
            return delimiter.join([raw_text(each, delimiter) for each in reply])
        case _:
            return str(reply)


def as_json(reply: Reply) -> object:
    """A reply for the output of `--json`."""
    match reply:
        case ReplyError():
            return {"error": reply.text}
        case list():
            return [as_json(each) for each in reply]
        case bytes():
            return raw_text(reply)
        case _:
            return reply
