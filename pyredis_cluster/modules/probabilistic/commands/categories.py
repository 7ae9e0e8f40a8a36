"""The general ACL categories of the commands as Redis 8, by the command table in its documentation."""

from pyredis_cluster.execution.declarations.command import Category
from pyredis_cluster.execution.modules import CategoryTable

CATEGORIES: CategoryTable = {
    Category.READ: "TOPK.COUNT",
    Category.READ | Category.FAST: """
        BF.CARD BF.INFO CF.INFO CMS.INFO TOPK.INFO TDIGEST.BYRANK TDIGEST.BYREVRANK TDIGEST.CDF TDIGEST.INFO
        TDIGEST.MAX TDIGEST.MIN TDIGEST.QUANTILE TDIGEST.RANK TDIGEST.REVRANK
    """,
    Category.WRITE | Category.FAST: """
        BF.RESERVE CF.RESERVE CMS.INITBYDIM CMS.INITBYPROB TDIGEST.CREATE TDIGEST.RESET TOPK.RESERVE
    """,
}
