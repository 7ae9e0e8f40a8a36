"""The general ACL categories of the commands as Redis 8, by its command reference."""

from pyredis_cluster.execution.declarations.command import Category
from pyredis_cluster.execution.modules import CategoryTable

CATEGORIES: CategoryTable = {
    Category.READ | Category.FAST: "BF.CARD BF.INFO CF.INFO CMS.INFO TDIGEST.MAX TDIGEST.MIN TOPK.INFO",
    Category.READ | Category.SLOW: """
        BF.EXISTS BF.MEXISTS CF.COUNT CF.EXISTS CF.MEXISTS TOPK.COUNT TOPK.LIST TOPK.QUERY
    """,
    Category.WRITE | Category.FAST: """
        BF.RESERVE CF.RESERVE CMS.INITBYDIM CMS.INITBYPROB TDIGEST.RESET TOPK.RESERVE
    """,
    Category.WRITE | Category.SLOW: """
        BF.ADD BF.INSERT BF.LOADCHUNK BF.MADD BF.SCANDUMP CF.ADD CF.ADDNX CF.DEL CF.INSERT CF.INSERTNX
        CF.LOADCHUNK CF.SCANDUMP TDIGEST.ADD TDIGEST.MERGE TOPK.ADD TOPK.INCRBY
    """,
}
