"""Finds this user's deployments: all that run, or the one that a command's arguments select."""

from __future__ import annotations

from dataclasses import dataclass, replace

from pyredis_cluster.cli.up.background.records import DetachedCluster
from pyredis_cluster.cli.up.background.state_directory import (
    StateDirectory,
    list_foreground_directories,
    list_state_directories,
)


@dataclass(frozen=True, slots=True)
class ClusterSelector:
    """Selects a detached deployment by its name or its --dir.

    With neither, it selects the unnamed deployment that was started from the current directory.
    """

    name: str = ""
    directory: str = ""

    def __str__(self) -> str:
        """Return the words that follow "deployment" in a message, such as "named shop"."""
        if self.directory:
            return f"with --dir {self.directory}"
        return f"named {self.name}" if self.name else "that was started from this directory"

    def home(self) -> StateDirectory | None:
        """Return the state directory of the selected deployment. Raises UpError and OSError.

        Return None if no deployment uses the given --dir, or if the name is taken by another project.
        """
        if not self.directory:
            state_dir = StateDirectory.for_name(self.name)
            return None if state_dir.has_refused_current_directory() else state_dir
        matches = [
            state_dir for state_dir in list_state_directories() if state_dir.has_directory(self.directory)
        ]
        # Prefer a running deployment: the state files of a killed deployment may still name the same --dir.
        return max(matches, key=StateDirectory.is_occupied, default=None)


def list_running() -> dict[StateDirectory, DetachedCluster]:
    """Return all running deployments of this user, with their present project folders. Raises OSError."""
    running = {}
    for state_dir in (*list_state_directories(), *list_foreground_directories()):
        if (cluster := state_dir.find()) and (location := state_dir.find_location()):
            running[state_dir] = replace(cluster, started_in=location.project)
    return running


def list_detached_clusters() -> list[DetachedCluster]:
    """Return all running detached deployments of this user. Raises OSError."""
    return [cluster for state_dir, cluster in list_running().items() if state_dir.is_detached]
