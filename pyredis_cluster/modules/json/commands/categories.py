"""The general ACL categories of the commands as Redis 8, by its command reference."""

from pyredis_cluster.execution.declarations.command import Category
from pyredis_cluster.execution.modules import CategoryTable

CATEGORIES: CategoryTable = {
    Category.READ | Category.SLOW: """
        JSON.ARRINDEX JSON.ARRLEN JSON.GET JSON.MGET JSON.OBJKEYS JSON.OBJLEN JSON.RESP JSON.STRLEN
        JSON.TYPE
    """,
    Category.WRITE | Category.SLOW: """
        JSON.ARRAPPEND JSON.ARRINSERT JSON.ARRPOP JSON.ARRTRIM JSON.CLEAR JSON.DEL JSON.FORGET JSON.MERGE
        JSON.MSET JSON.NUMINCRBY JSON.NUMMULTBY JSON.SET JSON.STRAPPEND JSON.TOGGLE
    """,
}
