"""Reports about crashes of the process, unless `crash-log-enabled` is no."""

from __future__ import annotations

import faulthandler
import signal
import sys
import traceback
from types import FrameType
from typing import TYPE_CHECKING

from pyredis_cluster.server.process import exit_by_signal

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config
    from pyredis_cluster.server.log import Log


def report_crashes(config: Config, log: Log) -> None:
    """Log the stack when the server gets SIGABRT, which supervisors send to a process that hangs.

    If C code crashes (SIGSEGV and the like), Python prints the stack to the standard error stream.
    """

    def aborted(number: int, frame: FrameType | None) -> None:
        log.warning(f"{config.product} {config.release} crashed by signal: {number}")
        log.warning("------ STACK TRACE ------")
        for place in traceback.extract_stack(frame):
            log.warning(f"{place.filename}:{place.lineno} {place.name}")
        exit_by_signal(number)

    def apply() -> None:
        if config.flag("crash-log-enabled"):
            if sys.stderr is not None:
                faulthandler.enable()
            signal.signal(signal.SIGABRT, aborted)
        else:
            faulthandler.disable()
            signal.signal(signal.SIGABRT, signal.SIG_DFL)

    apply()
    config.on_change("crash-log-enabled", apply)
