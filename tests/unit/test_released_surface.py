"""Everything that programs could import and call in the released versions still works.

`released/` has the output of `python -m tests.support.surface` in each of them, less the private machinery
that was deleted on purpose. `40686fb` called all but the testing API private, so its file lists only the
import paths of packages that were rearranged since. Later files list the documented testing API;
that of `39c15b2b` is the same as that of `a760c98e`, and from `548cbe35` on they list only what has changed.
In `bdf9b7ee`, nothing has.
`released/options/` has the result of `surface.options`.
"""

import inspect
import json
from importlib import import_module
from pathlib import Path

import pytest

from tests.support.surface import options, parameters

RELEASED = [
    (module, names)
    for path in sorted(Path(__file__).with_name("released").glob("*.json"))
    for module, names in json.loads(path.read_text(encoding="utf-8")).items()
]


@pytest.mark.level(2)
def test_every_class_and_function_can_be_imported():
    assert len(RELEASED) > 1000
    missing = [
        f"{module}.{name}"
        for module, names in RELEASED
        for found in [import_module(module)]
        for name in {name.partition(".")[0] for name in names}
        if not callable(getattr(found, name, None))
    ]
    assert missing == []


def test_unknown_names_are_not_found():
    for module in ("commands.strings", "commands.newer", "commands.generic"):
        assert not hasattr(import_module(f"pyredis_cluster.{module}"), "nothing")
    with pytest.raises(ModuleNotFoundError):
        import_module("pyredis_cluster.commands.registry.nothing")


def takes(function, released):
    """Whether `function` still accepts every call that was possible with its `released` parameters."""
    now = parameters(function)
    if "**" in "".join(released) and not any(each.startswith("**") for each in now):
        return False
    by_name = {each.strip("*="): each for each in now}
    known = {each.strip("*=") for each in released}
    by_position = [each.strip("=") for each in now if each[0] != "*"]
    was_by_position = [each.strip("=") for each in released if each[0] != "*"]
    return (
        by_position[: len(was_by_position)] == was_by_position
        and all(each.strip("*=") in by_name or (each.startswith("*") and each[1] == "*") for each in released)
        and all(by_name[each.strip("*=")].endswith("=") for each in released if each.endswith("="))
        and all(
            each.endswith("=") or each.startswith("**") for name, each in by_name.items() if name not in known
        )
    )


CALLS = [
    (module, name, released)
    for module, names in RELEASED
    if isinstance(names, dict)
    for name, released in names.items()
    if released
]


@pytest.mark.level(2)
def test_every_call_is_still_possible():
    assert len(CALLS) > 200
    broken = []
    for module, name, released in CALLS:
        value = import_module(module)
        for part in name.split("."):
            value = inspect.getattr_static(value, part) if inspect.isclass(value) else getattr(value, part)
        value = getattr(value, "__func__", value)
        # A method that is inherited from asyncio has the parameters of this version of Python.
        if not getattr(value, "__module__", "").startswith("asyncio.") and not takes(value, released):
            broken.append(f"{module}.{name}{released} is now {parameters(value)}")
    assert broken == []


@pytest.mark.parametrize(
    "release",
    ["22644c7f", "a760c98e", "39c15b2b", "548cbe35", "58c4feae", "bdf9b7ee", "62539027", "28a709d1"],
)
def test_every_option_is_still_declared(release):
    here = Path(__file__).parent
    now = options(here.parent.parent)
    for heading, names in json.loads((here / f"released/options/{release}.json").read_bytes()).items():
        assert set(names) <= set(now[heading]), heading


def test_a_changed_parameter_is_noticed():
    def released(first, *, option=1): ...
    def fewer(first): ...
    def stricter(first, *, option): ...
    def more(first, second=2, *, option=1, another=None): ...

    assert takes(released, parameters(released))
    assert takes(more, parameters(released))
    assert not takes(fewer, parameters(released))
    assert not takes(stricter, parameters(released))
