"""Only `deployment/directory/` knows the names of our files in a data directory."""

import ast
from pathlib import Path

import pyredis_cluster
from pyredis_cluster.deployment.directory import layout

PACKAGE = Path(pyredis_cluster.__file__).parent
OWNER = Path(layout.__file__).parent
ALSO_OTHER_THINGS = {layout.CERTIFICATES, layout.SERVER_CONF, layout.SENTINEL_CONF}
"""These are also an option, and the files of any Redis. They only count as a part of a path."""
OLD_NAMES = ("-is-unfinished", "sentinels-before-start", "changed-version", "dropped-keys-", "replaced/")


def list_names():
    constants = [value for name, value in vars(layout).items() if name.isupper() and name[0] != "_"]
    texts = {value for value in constants if isinstance(value, str) and value != layout.ROLLBACK_SUFFIX}
    return {text.partition("*")[0] for text in texts - ALSO_OTHER_THINGS} | {"imported-keys-", *OLD_NAMES}


def is_path(node):
    if isinstance(node, ast.Call):
        return ast.unparse(node.func) in ("Path", "os.path.join")
    return isinstance(node, ast.BinOp) and isinstance(node.op, ast.Div)


def find_names(source):
    names = list_names()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield from (name for name in names if name in node.value)
        elif is_path(node):
            parts = [each.value for each in ast.walk(node) if isinstance(each, ast.Constant)]
            yield from ALSO_OTHER_THINGS.intersection(parts)


def test_names_are_found():
    source = 'Path(d, "cluster.json"), f"{d}/safety-copies/{name}", d / "tls", options["tls"]'
    assert sorted(find_names(source)) == ["cluster.json", "safety-copies", "tls"]


def test_no_other_module_knows_a_name():
    words = list_names() | ALSO_OTHER_THINGS
    found = []
    for path in PACKAGE.rglob("*.py"):
        source = path.read_text("utf-8")
        if path.parent != OWNER and any(word in source for word in words):
            found += [f"{path}: {name}" for name in find_names(source)]
    assert found == []
