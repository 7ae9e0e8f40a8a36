"""The shutdown of a server."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TYPE_CHECKING

from pyredis_cluster.server.replication.shutdown_wait import ShutdownWait

if TYPE_CHECKING:
    from pyredis_cluster.server.server import Server


class Stopping:
    """Shuts down one server, for the command SHUTDOWN, a signal, or the program that embeds it."""

    def __init__(self, server: Server) -> None:
        self._server = server
        self.stopped = asyncio.Event()
        self.before_saving: list[Callable[[bool], bool]] = []
        """Callbacks that run before the last snapshot. The argument tells whether the shutdown is forced.
        If a callback returns False, the shutdown is aborted."""
        self.on_stop: list[Callable[[], None]] = []
        """Callbacks that run when the shutdown is certain, while the sockets are still open."""
        self.on_resume: list[Callable[[], None]] = []
        """Callbacks that run when a shutdown is given up, and the server goes on."""
        self.on_signal: list[Callable[[tuple[str, ...]], None]] = []
        """Callbacks that run before a signal starts the shutdown. They get the options in
        `shutdown-on-sigint` or `shutdown-on-sigterm`."""
        self.on_kill: list[Callable[[], None]] = []
        """Callbacks that `kill` runs while the sockets are still open."""
        self.start_again: Callable[[float], None] | None = None
        """Called when DEBUG RESTART has ended the server, with the seconds to wait before the next start."""
        self.is_requested = False
        self._is_finishing = False
        self._postponed_signal = ""
        """The name of a signal that arrived while the periodic tasks were paused, or empty.

        The server shuts down when the tasks resume, because Redis handles such signals in a periodic task.
        """
        server.cron.every(0, self._take_postponed_signal)
        self.exit_code = 0
        """The exit code for the program; -N means that the program is to end by signal N."""
        self._wait = ShutdownWait(server)

    def shutdown(self, *, save: bool | None, now: bool, force: bool) -> bool:
        """Wait for replicas, save the data, and end the server.

        Return False if the server continues, because data would be lost. With `save` None, data is saved if
        there are save points. `now` does not wait for replicas, and `force` ends the server even if saving
        fails.
        """
        if self.is_requested or self.stopped.is_set() or self._wait.is_active:
            return True
        self._server.log.notice("User requested shutdown...")
        if not now and self._wait.begin(lambda: self._finish(save, force)):
            return True
        return self._finish(save, force)

    def _finish(self, save: bool | None, force: bool) -> bool:
        self._is_finishing = True
        try:
            return self._save_and_end(save, force)
        finally:
            self._is_finishing = False

    def _save_and_end(self, save: bool | None, force: bool) -> bool:
        server = self._server
        self._wait.report()
        if not self._keep_data(save, force):
            server.log.warning("Errors trying to shut down the server. Check the logs for more information.")
            self._wait.cancel()
            self._resume()
            return False
        self.is_requested = True
        for callback in self.on_stop:
            try:
                callback()
            except Exception as error:
                server.log.failure("Failure while shutting down", error)
        if server.listeners.unix_path:
            server.log.notice("Removing the unix socket file.")
        self._release()
        name = "Sentinel" if server.config.is_sentinel else server.config.product
        server.log.warning(f"{name} is now ready to exit, bye bye...")
        self.stopped.set()
        return True

    def kill(self, exit_code: int = 1) -> None:
        """End immediately without saving, like a killed process. Sets the attribute `exit_code`.

        Every write that was confirmed to a client is first sent to the replicas, because a killed Redis has
        already passed both the reply and the write to the operating system. A paused replica may still miss
        these writes.
        """
        if not self.stopped.is_set():
            for callback in self.on_kill:
                callback()
        self.fail(exit_code)

    def fail(self, exit_code: int = 1) -> None:
        """End immediately without saving, after a fatal error that was logged. Sets `exit_code`."""
        if self.stopped.is_set():
            return
        self.exit_code = exit_code
        self.is_requested = True
        self._release()
        self.stopped.set()

    def _release(self) -> None:
        # Redis exits before the end of the loop turn, when it would write replies and messages.
        for session in self._server.state.sessions.values():
            session.out.clear()
        self._server.release()

    def _keep_data(self, save: bool | None, force: bool) -> bool:
        """Sync the AOF. Write the RDB file if `save` is True, or if it is None and there are save points.

        Return whether the server may end. Source: finishShutdown.
        """
        server = self._server
        log = server.log
        if server.background.is_saving:
            log.warning("There is a child saving an .rdb. Killing it!")
            server.background.cancel()
        saves = bool(server.config.save_points) if save is None else save
        if saves and server.state.scripting is not None and not server.state.scripting.finish_paused():
            log.warning("Not saving the DB, because a script that has written is still running.")
            if not force:
                return False
            saves = False
        if not all(keep(force) for keep in self.before_saving):
            return False
        # An incompletely loaded dataset must not replace the file.
        if not saves or not server.has_whole_dataset:
            return True
        log.notice("Saving the final RDB snapshot before exiting.")
        if server.persistence.save():
            return True
        if force:
            log.warning("Error trying to save the DB. Exit anyway.")
        else:
            log.warning("Error trying to save the DB, can't exit.")
        return force

    def by_signal(self, name: str) -> bool:
        """Shut down with the options in `shutdown-on-sigint` or `shutdown-on-sigterm`.

        Return False if the server continues, because data would be lost.
        """
        if self._server.cron.is_paused:
            self._postponed_signal = name
            return True
        words = self._server.config.words(f"shutdown-on-{name.lower()}")
        for callback in self.on_signal:
            callback(words)
        save = True if "save" in words else False if "nosave" in words else None
        return self.shutdown(save=save, now="now" in words, force="force" in words)

    def _take_postponed_signal(self, now_ms: int) -> None:
        name, self._postponed_signal = self._postponed_signal, ""
        if name:
            self.by_signal(name)

    def abort(self) -> bool:
        """Abort a pending shutdown. Return whether there was one.

        A shutdown is pending while it waits for replicas, or if a signal requested it while the periodic
        tasks were paused.
        """
        postponed, self._postponed_signal = self._postponed_signal, ""
        if not self._wait.cancel() and not postponed:
            return False
        self._server.log.notice("Shutdown manually aborted.")
        self._resume()
        return True

    def _resume(self) -> None:
        for callback in self.on_resume:
            callback()

    @property
    def is_under_way(self) -> bool:
        """Whether a shutdown has begun that was not aborted."""
        return self.is_requested or self._is_finishing or self._wait.is_active or bool(self._postponed_signal)

    @property
    def waits_until_ms(self) -> int | None:
        """The time at which a shutdown stops waiting for replicas; None if none is waiting."""
        return self._wait.until_ms if self._wait.is_active else None
