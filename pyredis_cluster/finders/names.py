"""The words with which a line of a baseline can begin. All bug finders may share one file."""

from typing import Final

from pyredis_cluster.finders.cluster_check.rules import RULES as OF_CHECK
from pyredis_cluster.finders.faults import ALL_KINDS
from pyredis_cluster.finders.judge.rules import RULES as OF_SEARCH

NAMES: Final = frozenset({*OF_CHECK, *OF_SEARCH, *ALL_KINDS})
