"""The logo, which replaces the log line about mode and port if the log goes to a terminal."""

from __future__ import annotations

import os
import sys
from typing import TYPE_CHECKING

from pyredis_cluster.version import __version__

if TYPE_CHECKING:
    from pyredis_cluster.config.config import Config

_LOGO = r"""
     /\_____/\
    /  o   o  \      pyredis-cluster {version}, speaking {product} {release}
   ( ==  ^  == )     Running in {mode} mode
    )         (      Port: {port}
   (           )     PID: {pid}
  (__(__)___(__)__)

"""


def is_logo_wanted(config: Config) -> bool:
    """Whether `always-show-logo` is set, or the log goes only to a terminal."""
    if config.flag("always-show-logo"):
        return True
    return not config.flag("syslog-enabled") and not config.text("logfile") and sys.stdout.isatty()


def logo(release: str, mode: str, port: int, product: str = "Redis") -> str:
    """The logo with the emulated version, mode, port and process id."""
    return _LOGO.format(
        version=__version__, product=product, release=release, mode=mode, port=port, pid=os.getpid()
    )
