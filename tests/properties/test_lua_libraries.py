"""The libraries of Lua scripts: calls with random values have the same results as on a real server."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from hypothesis.strategies import SearchStrategy

from tests.properties.commands import Servers
from tests.support.wire import Node, parse

pytestmark = [pytest.mark.level(3), pytest.mark.real_server]

# Lua code that converts values to text, with all digits of numbers, and the items of tables in the order of
# `pairs`.
SHOW = """
local function show(value)
    local kind = type(value)
    if kind == 'number' then return string.format('%.17g', value) end
    if kind == 'string' then return #value .. ':' .. value end
    if kind ~= 'table' then return tostring(value) end
    local out = {}
    for key, element in pairs(value) do out[#out + 1] = show(key) .. '=' .. show(element) end
    return '{' .. table.concat(out, ' ') .. '}'
end
local function shown(...)
    local out = {...}
    for i = 1, select('#', ...) do out[i] = show(out[i]) end
    return table.concat(out, ' ')
end
local out = {}
"""
DECODE = SHOW + "for i, text in ipairs(ARGV) do out[i] = shown(pcall(cjson.decode, text)) end return out"
CHECKED = SHOW + "for i, code in ipairs(ARGV) do out[i] = shown(pcall(loadstring(code))) end return out"
UNPACK = SHOW + "for i, data in ipairs(ARGV) do out[i] = shown(pcall(cmsgpack.unpack, data)) end return out"


def check(servers: Servers, script: str, arguments: list[bytes]) -> None:
    """Run a script, which returns one text for each argument, on both servers.

    Each text from our server must equal that of the real server.
    """
    replies = [client.call("EVAL", script, 0, *arguments) for client in (servers.ours, servers.real)]
    found, expected = (texts(parse(reply)) for reply in replies)
    for argument, text, real in zip(arguments, found, expected, strict=True):
        assert text == real, argument


def texts(reply: Node) -> list[Any]:
    assert reply.kind == "*", reply
    return [node.value for node in reply.items]


# Tests of cjson.decode with random JSON texts

strings = st.one_of(
    st.sampled_from(
        ["", "a", "name", "a\\b", 'say "x"', "a/b", "line\nbreak", "\t", "\x7f", "é", "\U0001f600", "\0"]
    ),
    st.text(max_size=7),
)
floats = st.one_of(
    st.floats(),
    st.integers(-(2**66), 2**66).map(float),
    st.integers(-300, 300).map(float),
    st.sampled_from([0.1, -0.0, 1e15, 1e14, 123456789012345.6, 2.0**53, 2.0**63, -(2.0**63), 1e-5, 5e-324]),
)
documents = st.recursive(
    st.one_of(st.none(), st.booleans(), strings, floats, st.integers(-1000, 1000)),
    lambda inner: st.one_of(
        st.lists(inner, max_size=9),
        st.dictionaries(strings, inner, max_size=6),
        st.lists(floats, max_size=20),
    ),
    max_leaves=12,
)
FRAGMENTS = [
    *'{}[],:"\\ \n\t0123456789.eE+-xX/tfnu\0\x01\x0b',
    *(
        "true",
        "null",
        "NaN",
        "-nan",
        "inf",
        "Infinity",
        "0x1f",
        "0x1p4",
        "1e5",
        "1E+2",
        "\\u0041",
        "\\ud83d\\ude00",
    ),
    *("\\ud800", "\\u0000", "\\n", "\\\\", '\\"', '""', '"a":', "é", "01", "-", "1.", ".5", "1e", "nan(1)"),
]


@st.composite
def json_texts(draw: Callable[[SearchStrategy[Any]], Any]) -> bytes:
    """JSON in different layouts. In half of the texts, fragments are inserted, removed or replaced."""
    text = json.dumps(
        draw(documents),
        ensure_ascii=draw(st.booleans()),
        indent=draw(st.sampled_from([None, None, 2])),
        separators=draw(st.sampled_from([None, (",", ":"), (" , ", " : ")])),
    )
    for _ in range(draw(st.sampled_from([0, 0, 0, 1, 1, 2]))):
        at = draw(st.integers(0, len(text)))
        text = text[:at] + draw(st.sampled_from(["", *FRAGMENTS])) + text[at + draw(st.integers(0, 2)) :]
    return text.encode(errors="surrogatepass")


@given(st.lists(json_texts(), min_size=1, max_size=5))
def test_cjson_decode(started: Servers, documents: list[bytes]) -> None:
    check(started, DECODE, documents)


@given(st.lists(st.lists(st.sampled_from(FRAGMENTS), max_size=6).map("".join), min_size=1, max_size=20))
def test_cjson_decode_of_fragments(started: Servers, fragments: list[str]) -> None:
    check(started, DECODE, [fragment.encode(errors="surrogatepass") for fragment in fragments])


# Tests of cjson.encode and cmsgpack with random values, written as Lua code


def lua_string(value: bytes) -> str:
    return '"' + "".join(f"\\{byte:03d}" for byte in value) + '"'


def lua_number(value: float) -> str:
    if value != value:
        return "(0/0)"
    if value in (float("inf"), float("-inf")):
        return "(1/0)" if value > 0 else "(-1/0)"
    return f"({value!r})"


lua_strings = st.one_of(
    st.binary(max_size=6), st.binary(min_size=30, max_size=34), strings.map(str.encode)
).map(lua_string)
lua_numbers = floats.map(lua_number)
# No long strings: Redis and our server hash them differently, so tables with such keys have another order.
lua_keys = st.one_of(
    strings.map(str.encode).map(lua_string),
    st.integers(-2, 40).map(str),
    floats.filter(lambda f: f == f).map(lua_number),
    st.just("true"),
)


def lua_tables(inner: SearchStrategy[str]) -> SearchStrategy[str]:
    lists = st.lists(inner, max_size=17).map(lambda each: "{" + ",".join(each) + "}")
    maps = st.lists(st.tuples(lua_keys, inner), max_size=6).map(
        lambda pairs: "{" + ",".join(f"[{key}]={value}" for key, value in pairs) + "}"
    )
    return st.one_of(lists, maps)


lua_values = st.recursive(
    st.one_of(st.sampled_from(["nil", "true", "false", "cjson.null", "math.abs"]), lua_strings, lua_numbers),
    lua_tables,
    max_leaves=20,
)


def calls(template: str, *values: SearchStrategy[str]) -> SearchStrategy[list[bytes]]:
    """A strategy for lists of Lua code. Each item is the template with random values in its placeholders."""
    code = st.tuples(*values).map(lambda each: template.format(*each).encode())
    return st.lists(code, min_size=1, max_size=5)


@given(calls("return cjson.encode({})", lua_values))
def test_cjson_encode(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


settings = st.sampled_from(
    [
        "encode_sparse_array(true)",
        "encode_sparse_array('on', 0)",
        "encode_sparse_array(false, 1, 3)",
        "encode_sparse_array(nil, 2147483647, 0)",
        "encode_max_depth(2)",
        "decode_max_depth(2)",
        "encode_number_precision(3)",
        "encode_keep_buffer(false)",
        "encode_invalid_numbers(true)",
        "encode_invalid_numbers('null')",
        "decode_invalid_numbers('off')",
        "encode_invalid_numbers(1)",
        "encode_number_precision('15')",
        "decode_max_depth(4294967297)",
        "encode_max_depth(1, 2)",
    ]
)


@given(
    calls(
        "local c = cjson.new() local a = c.{} return c.encode({}), a, c.decode({})",
        settings,
        lua_values,
        json_texts().map(lua_string),
    )
)
def test_cjson_settings(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


@given(calls("return cmsgpack.pack({}, {})", lua_values, lua_values))
def test_cmsgpack_pack(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


CODES = st.sampled_from([bytes([code]) for code in (*range(0x7E, 0xE2), 0xFF)])


@given(
    st.lists(
        st.lists(st.one_of(CODES, st.binary(max_size=9)), max_size=6).map(b"".join), min_size=1, max_size=20
    )
)
def test_cmsgpack_unpack(started: Servers, packed: list[bytes]) -> None:
    check(started, UNPACK, packed)


@given(
    calls(
        "return cmsgpack.{}",
        st.sampled_from(
            [
                "unpack_one(d)",
                "unpack_one(d, 1)",
                "unpack_limit(d, 2)",
                "unpack_limit(d, 3, 2)",
                "unpack_limit(d, 0, 1)",
                "unpack_one(d, 9)",
                "unpack_limit(d, -1)",
            ]
        ).flatmap(lambda call: lua_strings.map(lambda data: call.replace("d", data, 1))),
    )
)
def test_cmsgpack_unpack_in_parts(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


# Tests of `struct`, the Lua library that packs values into strings, with random formats

formats = st.lists(
    st.sampled_from(
        [
            *(
                "b",
                "B",
                "h",
                "H",
                "l",
                "L",
                "T",
                "i",
                "I",
                "f",
                "d",
                "x",
                "s",
                "c0",
                "c3",
                "c",
                "i3",
                "I5",
                "i7",
                "i8",
            ),
            *("i0", "i9", "I16", "i32", ">", "<", "!", "!4", "!1", "!16", " ", "!3", "i33", "q", "\\0", "%"),
        ]
    ),
    max_size=5,
).map(lambda options: '"' + "".join(options) + '"')


@given(calls("return struct.pack({}, {}, {}, {})", formats, *[st.one_of(lua_numbers, lua_strings)] * 3))
def test_struct_pack(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


@given(
    calls(
        "return struct.unpack({}, {}, {})",
        formats,
        st.binary(max_size=40).map(lua_string),
        st.sampled_from(["nil", "1", "2", "0", "-1", "50"]),
    )
)
def test_struct_unpack(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


@given(calls("return struct.size({})", formats))
def test_struct_size(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


# Tests of `bit`, the Lua library for bitwise operations, and of converting numbers to text

bit_arguments = st.one_of(
    lua_numbers,
    st.integers(-(2**33), 2**33).map(str),
    st.integers(-(2**12), 2**12).map(lambda number: str(number / 4)),
    st.sampled_from(["'7'", "'0xff'", "' 12 '", "'x'", "nil", "{}"]),
)


@given(
    calls(
        "return bit.{}({}, {}{})",
        st.sampled_from(
            [
                "tobit",
                "bnot",
                "band",
                "bor",
                "bxor",
                "lshift",
                "rshift",
                "arshift",
                "rol",
                "ror",
                "bswap",
                "tohex",
            ]
        ),
        bit_arguments,
        bit_arguments,
        st.one_of(
            st.just(""), st.lists(bit_arguments, max_size=2).map(lambda each: "".join(f", {x}" for x in each))
        ),
    )
)
def test_bit(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)


@given(
    calls(
        "local n = {} redis.call('SET', 'number', n) "
        "return tostring(n), n .. '', redis.call('GET', 'number'), cjson.encode({{1, n - n == 0 and n}}), "
        "tonumber(tostring(n))",
        lua_numbers,
    )
)
def test_formats_of_numbers(started: Servers, code: list[bytes]) -> None:
    check(started, CHECKED, code)
