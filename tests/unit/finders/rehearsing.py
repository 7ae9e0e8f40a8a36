"""Runs a function under the guard."""

from pyredis_cluster.finders.guard.guard import Guard
from pyredis_cluster.finders.guard.policy import SideEffectPolicy


def rehearse(function, packages=(), scratch=None):
    """Return the reasons of all side effects that the guard sees in a call."""
    effects = []
    guard = Guard(SideEffectPolicy(effects.append, scratch), is_flushed=False, harmless_packages=packages)
    with guard.install_for_rehearsal(), guard.observe_test():
        function()
    return "; ".join(dict.fromkeys(effect.reason for effect in effects))
