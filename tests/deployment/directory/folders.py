"""Prepares folders with a safety copy, runs `restore` in this process, and compares files."""

import contextlib
import io
import re

from pyredis_cluster import Server
from pyredis_cluster.cli.commands import run_subcommand
from tests.support.program import wait_until


def restore(folder, *words, code=0):
    """Run `restore`, check its exit code unless that is None, and return its output."""
    output = io.StringIO()
    with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
        exit_code = run_subcommand(["restore", "--dir", str(folder), *map(str, words)])
    assert code in (None, exit_code), output.getvalue()
    return output.getvalue()


def serve(folder, **directives):
    return Server(config={"dir": str(folder), "appendonly": "yes", "save": "3600 1", **directives})


def rehearse(folder, **directives):
    """Leave a server's files with the key `new`, and return the name of a copy with the key `old`."""
    with serve(folder, **directives) as server:
        server.run("SET", "old", 1)
        server.restart(redis_version="8.6")
        server.run("FLUSHALL")
        server.run("SET", "new", 1)
        server.run("BGREWRITEAOF")
        wait_until(lambda: not list(folder.glob("*/*.1.base.rdb")))  # The rewrite has ended.
        server.stop()
    (copy,) = list_copies(folder)
    return copy.name


def read_keys(folder, **directives):
    with serve(folder, **directives) as server:
        return {key.decode() for key in server.run("KEYS", "*")}


def list_copies(folder):
    return sorted(path for path in folder.glob("safety-copies/[0-9]*"))


def read_files(folder):
    """Return the content of each file in a directory without its copies, or in a copy without its records."""
    names = [path.relative_to(folder) for path in folder.rglob("[!.]*") if path.is_file()]
    return {
        name.as_posix(): (folder / name).read_bytes() for name in names if name.parts[0] != "safety-copies"
    }


def add_files(folder, *names):
    """Write files of the user, and return them as `read_files` does."""
    files = {name: f"the user's {name}".encode() for name in names}
    for name, content in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(content)
    return files


def find_kept_copy(output):
    """Return the name of the copy that undoes the restore with this output."""
    return re.search(r"is now the copy (\S+)\. To undo", output)[1]
