"""Logs a stack trace when the process crashes, if `crash-log-enabled` is yes."""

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
    """Install a handler that logs the stack and exits on SIGABRT, which supervisors send to a hung process.

    If C code crashes (SIGSEGV and the like), Python prints the stack to standard error. Both reports are on
    only while `crash-log-enabled` is yes.
    """

    def log_stack_and_exit(signal_number: int, frame: FrameType | None) -> None:
        log.warning(f"{config.product} {config.release} crashed by signal: {signal_number}")
        log.warning("------ STACK TRACE ------")
        for entry in traceback.extract_stack(frame):
            log.warning(f"{entry.filename}:{entry.lineno} {entry.name}")
        exit_by_signal(signal_number)

    def apply_setting() -> None:
        if config.flag("crash-log-enabled"):
            if sys.stderr is not None:
                faulthandler.enable()
            signal.signal(signal.SIGABRT, log_stack_and_exit)
        else:
            faulthandler.disable()
            signal.signal(signal.SIGABRT, signal.SIG_DFL)

    apply_setting()
    config.on_change("crash-log-enabled", apply_setting)
