"""The general ACL categories of the commands as Redis 8, by its command reference."""

from pyredis_cluster.execution.declarations.command import Category
from pyredis_cluster.execution.modules import CategoryTable

CATEGORIES: CategoryTable = {
    Category.READ | Category.FAST: "TS.GET TS.INFO",
    Category.READ | Category.SLOW: "TS.MGET TS.MRANGE TS.MREVRANGE TS.QUERYINDEX TS.RANGE TS.REVRANGE",
    Category.WRITE | Category.FAST: "TS.CREATE TS.CREATERULE TS.DELETERULE",
    Category.WRITE | Category.SLOW: "TS.ADD TS.ALTER TS.DECRBY TS.DEL TS.INCRBY TS.MADD",
}
