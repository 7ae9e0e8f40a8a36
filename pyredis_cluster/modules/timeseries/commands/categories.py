"""The general ACL categories of the commands as Redis 8, by the command table in its documentation."""

from pyredis_cluster.execution.declarations.command import Category
from pyredis_cluster.execution.modules import CategoryTable

CATEGORIES: CategoryTable = {
    Category.READ | Category.FAST: "TS.GET TS.INFO",
    Category.WRITE | Category.FAST: "TS.CREATE TS.DELETERULE",
}
