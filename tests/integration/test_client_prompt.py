"""The prompt of pyredis-cli, typed into a terminal whose screen is emulated."""

import os
import select
import signal
import subprocess
import time

import pyte
import pytest

from tests.support.tutorial import PYREDIS_CLI

ENTER, TAB, UP, CTRL_C, CTRL_D, CTRL_U = "\r", "\t", "\x1b[A", "\x03", "\x04", "\x15"
LIMIT_S = 30


class Terminal:
    def __init__(self, port, history, *options):
        self.prompt = f"127.0.0.1:{port}>"
        self._screen = pyte.Screen(160, 40)
        self._stream = pyte.ByteStream(self._screen)
        self._fd, its_end = os.openpty()
        self._screen.write_process_input = self.type
        pytest.importorskip("termios").tcsetwinsize(its_end, (40, 160))
        environment = os.environ | {"TERM": "xterm", "PYREDIS_CLI_HISTFILE": str(history)}
        argv = [*PYREDIS_CLI, "-p", str(port), *options]
        self.process = subprocess.Popen(argv, stdin=its_end, stdout=its_end, stderr=its_end, env=environment)
        os.close(its_end)

    @property
    def lines(self):
        return "\n".join(line.rstrip() for line in self._screen.display).rstrip().splitlines()

    def type(self, keys):
        os.write(self._fd, keys.encode())

    def wait_until(self, holds):
        deadline = time.monotonic() + LIMIT_S
        while not holds():
            assert select.select([self._fd], [], [], max(deadline - time.monotonic(), 0))[0], self.lines
            self._stream.feed(os.read(self._fd, 65536))

    def shows(self, *last_lines):
        self.wait_until(lambda: self.lines[-len(last_lines) :] == list(last_lines))

    def close(self):
        self.process.kill()
        self.process.wait()
        os.close(self._fd)


@pytest.fixture
def history(tmp_path):
    return tmp_path / "history"


@pytest.fixture
def open_terminal(history):
    opened = []

    def open_one(port, *options):
        opened.append(Terminal(port, history, *options))
        opened[-1].shows(opened[-1].prompt)
        return opened[-1]

    yield open_one
    for terminal in opened:
        terminal.close()


def test_prompt_shows_hints_and_completes_with_tab(redis_server, open_terminal):
    terminal = open_terminal(redis_server.port)
    prompt = terminal.prompt
    terminal.type("getran" + TAB)
    terminal.shows(f"{prompt} getrange key start end")
    terminal.type(" k 0 -1" + ENTER)
    terminal.shows(f"{prompt} getrange k 0 -1", '""', prompt)
    terminal.type("CLIENT SETN" + TAB)
    terminal.shows(f"{prompt} CLIENT SETNAME connection-name")
    terminal.type(CTRL_C)
    terminal.shows(f"{prompt} CLIENT SETNAME", prompt)
    terminal.type('set k "a b" get ex ')
    terminal.shows(f'{prompt} set k "a b" get ex seconds [NX|XX]')
    terminal.type(CTRL_U + CTRL_D)
    assert terminal.process.wait(LIMIT_S) == 0


def test_the_history_is_private_and_has_no_passwords(redis_server, open_terminal, history):
    terminal = open_terminal(redis_server.port)
    terminal.type("echo first" + ENTER)
    terminal.shows('"first"', terminal.prompt)
    terminal.type("auth default secret" + ENTER)
    terminal.shows("OK", terminal.prompt)
    assert history.read_text() == "echo first\n"
    assert history.stat().st_mode & 0o777 == 0o600
    later = open_terminal(redis_server.port)
    later.type(UP + ENTER)
    later.shows('"first"', later.prompt)


def test_the_prompt_follows_redirections(redis_cluster, open_terminal):
    first, _, last = redis_cluster.primaries
    terminal = open_terminal(first.port, "-c")
    terminal.type("set foo bar" + ENTER)
    address = f"127.0.0.1:{last.port}"
    terminal.shows(f"-> Redirected to slot [12182] located at {address}", "OK", f"{address}>")


def test_subscription_prints_messages_until_ctrl_c(redis_server, open_terminal):
    terminal = open_terminal(redis_server.port)
    terminal.type("subscribe news" + ENTER)
    hint = "Reading messages... (press Ctrl-C to quit or type a command)"
    reading = f"{terminal.prompt[:-1]}(subscribed mode)> {hint}"
    terminal.shows("3) (integer) 1", reading)
    redis_server.client().publish("news", "hello")
    terminal.shows('1) "message"', '2) "news"', '3) "hello"', reading)
    terminal.type(CTRL_C)
    terminal.shows(terminal.prompt)


def test_monitor_runs_until_ctrl_c(redis_server, open_terminal):
    terminal = open_terminal(redis_server.port)
    terminal.type("monitor" + ENTER)
    terminal.shows("OK")
    redis_server.client().get("watched")
    terminal.wait_until(lambda: terminal.lines[-1].endswith('"GET" "watched"'))
    terminal.process.send_signal(signal.SIGINT)
    terminal.shows(terminal.prompt)
    terminal.type("ping" + ENTER)
    terminal.shows("PONG", terminal.prompt)


def test_escape_sequences_from_the_server_are_shown_as_text(redis_server, open_terminal):
    redis_server.client().set("key", "\x1b[2J世界")
    terminal = open_terminal(redis_server.port, "--raw")
    terminal.type("get key" + ENTER)
    terminal.shows(r"\x1b[2J世界", terminal.prompt)
