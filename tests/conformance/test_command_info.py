"""COMMAND INFO, DOCS, GETKEYS and GETKEYSANDFLAGS have the same replies as Redis 7.2."""

from __future__ import annotations

import pytest

from tests.conformance.command_table import (
    INFO_FIELDS,
    CommandInfo,
    Value,
    command_docs,
    command_infos,
)
from tests.conformance.conftest import Laboratory
from tests.support.servers import Program

pytestmark = pytest.mark.real_server

DOCS_FIELDS = ("since", "group", "complexity", "doc flags", "deprecated since", "history", "arguments")

KEYS_OF = """
GET k|SET k v|SET k v GET|SET k v EX 10 NX|GETEX k|GETDEL k|GETSET k v|APPEND k v|INCR k|SETRANGE k 0 v
LCS a b|LCS a b LEN|MSET a 1 b 2|MSET a 1 b|MSETNX a 1 b 2|MGET a b c|DEL a b|UNLINK a b|EXISTS a b
TOUCH a b|COPY a b|RENAME a b|EXPIRE k 1|RPUSH l a b|LPOP l|LMOVE a b LEFT RIGHT|RPOPLPUSH a b
BLPOP a b 0|BRPOP a 0|BLMOVE a b LEFT LEFT 0|BRPOPLPUSH a b 0|LMPOP 2 a b LEFT|LMPOP 3 a b LEFT
LMPOP 0 a LEFT|LMPOP x a LEFT|BLMPOP 0 2 a b LEFT|LINSERT l BEFORE a b|LRANGE l 0 1|HSET h f v|HGETALL h
HDEL h f|HRANDFIELD h|HSCAN h 0|SADD s a|SMOVE a b m|SINTER a b|SINTERSTORE d a b|SUNIONSTORE d a
SINTERCARD 2 a b|SINTERCARD 2 a b LIMIT 1|SINTERCARD 3 a b|SPOP s|SSCAN s 0|ZADD z 1 a
ZRANGESTORE d z 0 1|ZUNIONSTORE d 2 a b|ZUNIONSTORE d 2 a b WEIGHTS 1 2|ZUNIONSTORE d 5 a b
ZUNIONSTORE d x a b|ZINTER 2 a b|ZDIFF 1 a|ZINTERCARD 2 a b|ZMPOP 1 a MIN|BZMPOP 0 1 a MIN|BZPOPMIN a b 0
ZRANK z m|ZREMRANGEBYRANK z 0 1|SORT k|SORT k STORE d|SORT k BY w_* GET o_*|SORT k BY w_* GET o_* STORE d
SORT k STORE a STORE b|SORT_RO k BY x|SORT k LIMIT 0 1|OBJECT ENCODING k|OBJECT HELP|OBJECT FREQ k
MEMORY USAGE k|MEMORY DOCTOR|PUBLISH c m|SPUBLISH c m|SSUBSCRIBE a b|SUBSCRIBE a|WATCH a b|MULTI|PING
ECHO x|CONFIG GET x|CLIENT ID|CLIENT|KEYS *|SCAN 0|DBSIZE|FLUSHALL|NOSUCHCOMMAND x|GET|GET a b|set k v
DEBUG SLEEP 0|SELECT 0|MOVE k 1|RANDOMKEY|TYPE k|PERSIST k|OBJECT|OBJECT NOSUCH k|SWAPDB 0 1
CLUSTER KEYSLOT k
""".replace("\n", "|").split("|")


@pytest.fixture(scope="module")
def infos(laboratory: Laboratory, oracle: Program, ours: Program) -> list[dict[str, CommandInfo]]:
    """COMMAND INFO of the real server and of ours, by command."""
    return [command_infos(laboratory(program, False)) for program in (oracle, ours)]


@pytest.fixture(scope="module")
def docs(laboratory: Laboratory, oracle: Program, ours: Program) -> list[dict[str, dict[str, Value]]]:
    """COMMAND DOCS of the real server and of ours, by command."""
    return [command_docs(laboratory(program, False)) for program in (oracle, ours)]


@pytest.mark.parametrize("field", INFO_FIELDS)
def test_command_info(field: str, infos: list[dict[str, CommandInfo]]) -> None:
    """COMMAND INFO has the same arity, flags, keys, categories, tips and key specifications as in Redis."""
    real, ours = ({command: info.fields[field] for command, info in table.items()} for table in infos)
    assert len(ours) > 200
    assert ours == {command: real[command] for command in ours}


def test_every_command_is_one_of_redis(infos: list[dict[str, CommandInfo]]) -> None:
    """All our commands and subcommands exist in the real server, too."""
    real, ours = infos
    assert sorted(ours.keys() - real.keys()) == []
    for command, info in ours.items():
        assert all(one.name.startswith(f"{command}|") for one in info.subcommands)


@pytest.mark.parametrize("field", DOCS_FIELDS)
def test_command_docs(field: str, docs: list[dict[str, dict[str, Value]]]) -> None:
    """COMMAND DOCS has the same data as in Redis, except for free texts, which are not compared."""
    real, ours = ({command: one[field] for command, one in table.items()} for table in docs)
    assert len(ours) > 200
    assert ours == {command: real[command] for command in ours}


@pytest.mark.parametrize("subcommand", ["GETKEYS", "GETKEYSANDFLAGS"])
def test_keys_of_invocations(subcommand: str, laboratory: Laboratory, oracle: Program, ours: Program) -> None:
    """COMMAND GETKEYS and GETKEYSANDFLAGS find the same keys in a request as a real server."""
    expected, actual = (
        {line: target.control("COMMAND", subcommand, *line.split()) for line in filter(None, KEYS_OF)}
        for target in (laboratory(oracle, False), laboratory(ours, False))
    )
    assert actual == expected
