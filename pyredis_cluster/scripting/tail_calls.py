"""Changes compiled Lua code so that errors tell where a script called a library function.

`return cjson.decode(text)` compiles to a tail call, which replaces the script's frame with that of the
function. For a function written in C, Lua keeps the frame. Here the library functions are written in Lua, so
an error could not say which line of the script it comes from. Therefore such tail calls are turned into
ordinary ones. Tail calls of functions that the script defines itself stay, so that recursion by tail calls
has no limit.

What `string.dump` of Lua 5.1 writes (`lundump.c`, `lopcodes.h`):

| part | fields |
|---|---|
| header | 12 bytes, of which the seventh is 1 for little-endian, and the ninth the size of size_t |
| function | source: string; two lines: int; counts of upvalues and parameters, vararg flag, stack size: byte; lists of instructions, constants, functions, lines (int), local variables (string, int, int), names of upvalues (string) |
| list | length: int; elements |
| string | length with the final NUL, or 0 for none: size_t; bytes |
| constant | type: byte; nothing (0, nil), a byte (1, boolean), 8 bytes (3, number) or a string (4) |
| instruction | from the lowest bit: opcode 6 bits, A 8, C 9, B 9 |
"""  # noqa: E501

from __future__ import annotations

import struct
from dataclasses import dataclass
from functools import lru_cache

MOVE, GETUPVAL, GETGLOBAL, GETTABLE, SETGLOBAL, SETTABLE, SELF = 0, 4, 5, 6, 7, 9, 11
CALL, TAILCALL, CLOSURE = 28, 29, 36

WITHOUT_RESULT = frozenset((7, 8, 9, 22, 23, 24, 25, 26, 29, 30, 34, 35))
"""Opcodes that do not write to register A."""

FIRST_CONSTANT = 256
"""From this value on, the operands B and C mean constants, not registers."""


@dataclass(slots=True)
class Instruction:
    """One instruction of compiled Lua code, at the offset `position`."""

    position: int
    opcode: int
    a: int
    b: int
    c: int


@dataclass(slots=True)
class Function:
    """A function in compiled Lua code, and the functions defined within it."""

    parent: Function | None
    code: list[Instruction]
    constants: list[bytes | None]
    """The constants that are strings, None in place of others."""
    functions: list[Function]
    upvalue_count: int
    upvalues: list[Instruction]
    """For each upvalue, the instruction that says where it comes from.

    MOVE means register B of the enclosing function, GETUPVAL its upvalue B.
    """


class _Reader:
    """Reads compiled Lua code. Raises `struct.error` or `IndexError` if the code ends too early."""

    def __init__(self, chunk: bytes) -> None:
        self.chunk = chunk
        order = "<" if chunk[6] else ">"
        self._int = struct.Struct(order + "I")
        self._size = struct.Struct(order + ("Q" if chunk[8] == 8 else "I"))
        self._position = 12

    def function(self, parent: Function | None = None) -> Function:
        self._string()
        self._position += 8
        upvalue_count = self.chunk[self._position]
        self._position += 4
        code = [self._instruction() for _ in range(self._integer())]
        constants = [self._constant() for _ in range(self._integer())]
        function = Function(parent, code, constants, [], upvalue_count, [])
        function.functions = [self.function(function) for _ in range(self._integer())]
        line_count = self._integer()
        self._position += 4 * line_count
        for _ in range(self._integer()):
            self._string()
            self._position += 8
        for _ in range(self._integer()):
            self._string()
        _take_upvalues(function)
        return function

    def _integer(self) -> int:
        (value,) = self._int.unpack_from(self.chunk, self._position)
        self._position += 4
        return int(value)

    def _string(self) -> bytes:
        (length,) = self._size.unpack_from(self.chunk, self._position)
        start = self._position + self._size.size
        self._position = start + length
        return self.chunk[start : self._position - 1]

    def _constant(self) -> bytes | None:
        kind = self.chunk[self._position]
        self._position += 1
        if kind == 4:
            return self._string()
        self._position += {0: 0, 1: 1, 3: 8}[kind]
        return None

    def _instruction(self) -> Instruction:
        position = self._position
        word = self._integer()
        return Instruction(position, word & 63, word >> 6 & 255, word >> 23, word >> 14 & 511)


def _take_upvalues(function: Function) -> None:
    """Move the instructions that describe upvalues to the functions that they belong to.

    These instructions follow the CLOSURE instruction that creates such a function, and are never executed.
    """
    code = []
    instructions = iter(function.code)
    for instruction in instructions:
        code.append(instruction)
        if instruction.opcode == CLOSURE:
            inner = function.functions[instruction.b << 9 | instruction.c]
            inner.upvalues = [next(instructions) for _ in range(inner.upvalue_count)]
    function.code = code


def keep_callers(chunk: bytes) -> bytes:
    """Turn tail calls in compiled Lua code into ordinary calls, so that errors can name the calling line.

    Only tail calls of functions that the script defines itself stay.
    """
    return _patch_cached(chunk) if len(chunk) <= _MOST_CACHED_BYTES else _patch(chunk)


def _patch(chunk: bytes) -> bytes:
    main = _Reader(chunk).function()
    functions = [main]
    for function in functions:
        functions += function.functions
    own_names = {_name_set(function, instruction) for function in functions for instruction in function.code}
    patched = bytearray(chunk)
    for function in functions:
        for index, instruction in enumerate(function.code):
            if instruction.opcode == TAILCALL and not _calls_own(function, index, own_names):
                # Change only the opcode: two bits of its byte belong to operand A. After each tail call, the
                # compiler has put a RETURN of all results, so an ordinary call has the same effect.
                at = instruction.position if chunk[6] else instruction.position + 3
                patched[at] = patched[at] & 0xC0 | CALL
    return bytes(patched)


_MOST_CACHED_BYTES = 1 << 16
_patch_cached = lru_cache(maxsize=64)(_patch)
"""Each test of a suite loads the same scripts again, and this takes longer than compiling them."""


def _name_set(function: Function, instruction: Instruction) -> bytes | None:
    """The name of the global variable or field that an instruction sets, if it is a constant."""
    if instruction.opcode == SETGLOBAL:
        return function.constants[instruction.b << 9 | instruction.c]
    if instruction.opcode == SETTABLE and instruction.b >= FIRST_CONSTANT:
        return function.constants[instruction.b - FIRST_CONSTANT]
    return None


def _calls_own(function: Function, index: int, own_names: set[bytes | None]) -> bool:
    """Whether the tail call at `index` may call a function that the script defines itself.

    `own_names` has the names of the globals and fields that the script sets.
    """
    register = function.code[index].a
    for instruction in reversed(function.code[:index]):
        if instruction.a == register and instruction.opcode not in WITHOUT_RESULT:
            break
    else:
        return False
    if instruction.opcode == GETGLOBAL:
        return function.constants[instruction.b << 9 | instruction.c] in own_names
    if instruction.opcode in (GETTABLE, SELF):
        return (
            instruction.c >= FIRST_CONSTANT
            and function.constants[instruction.c - FIRST_CONSTANT] in own_names
        )
    if instruction.opcode in (MOVE, GETUPVAL):
        return _holds_own(function, instruction)
    return instruction.opcode == CLOSURE


def _holds_own(function: Function, source: Instruction) -> bool:
    """Whether the register or upvalue that `source` reads may hold a function that the script defines."""
    while source.opcode == GETUPVAL:
        source = function.upvalues[source.b]
        assert function.parent is not None, "a main function has no upvalues"
        function = function.parent
    return any(each.opcode == CLOSURE and each.a == source.b for each in function.code)
