"""Texts from servers reach the terminal without their escape sequences."""

import pytest

from pyredis_cluster.admin.address import Address
from pyredis_cluster.admin.errors import AdminError
from pyredis_cluster.admin.link import Credentials
from pyredis_cluster.admin.status_drawing import Span
from pyredis_cluster.cli import status
from pyredis_cluster.cli.terminal import Terminal
from pyredis_cluster.cli.up.nodes.logs import LogBuffer
from pyredis_cluster.cli.up.report import complain
from pyredis_cluster.printable import printable

TITLE = "\x1b]0;title\x07"
SHOWN = r"\x1b]0;title\x07"


def test_printable_escapes_only_control_characters_and_invalid_bytes():
    assert printable("é\t\r\n\n\r\x9b\udcff") == "é\t\r\n\n" + r"\x0d\x9b\xff"


@pytest.mark.parametrize("method", ["write", "info", "error", "complain"])
def test_cluster_commands_escape_control_characters(capsys, method):
    getattr(Terminal(), method)(TITLE)
    assert "".join(capsys.readouterr()).strip() == SHOWN


def test_status_escapes_control_characters(capsys, monkeypatch):
    def look(self):
        raise AdminError(TITLE)

    monkeypatch.setattr(status.Observer, "look", look)
    assert status.show(Address("127.0.0.1", 1, 0), Credentials(), is_json=False) == 1
    status._print([[Span(TITLE)]])
    assert [text.strip() for text in capsys.readouterr()] == [SHOWN, SHOWN]
    assert status._to_rich_text([[Span(TITLE)]]).plain == SHOWN


def test_up_escapes_control_characters_in_messages_and_logs(capsys):
    complain(TITLE)
    lines = LogBuffer()
    lines.release()
    lines.write(TITLE.encode())
    assert capsys.readouterr().err == f"{SHOWN}\n{SHOWN}"
