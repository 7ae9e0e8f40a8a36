"""The general ACL categories of the commands as Redis 8, by the command table in its documentation."""

from pyredis_cluster.execution.declarations.command import Category
from pyredis_cluster.execution.modules import CategoryTable

CATEGORIES: CategoryTable = {
    Category(0): """
        FT.ALIASADD FT.ALIASDEL FT.ALIASLIST FT.ALIASUPDATE FT.ALTER FT.CREATE FT.DICTADD FT.DICTDEL
        FT.DICTDUMP FT.EXPLAIN FT.EXPLAINCLI FT.INFO FT.SPELLCHECK FT.SYNDUMP
        FT.SYNUPDATE FT._CREATEIFNX FT._ALTERIFNX FT._ALIASADDIFNX FT._ALIASDELIFX FT.SYNADD FT.DEBUG
        _FT.SHARD _FT.SHARDCHANGE
    """,
    Category.ADMIN: "FT.CONFIG",
    Category.ADMIN | Category.SLOW: "FT._LIST",
    Category.READ | Category.DANGEROUS | Category.SLOW: "FT.TAGVALS",
    Category.WRITE | Category.DANGEROUS | Category.SLOW: "FT.DROPINDEX FT.DROP FT._DROPINDEXIFX",
}
