"""Runs `application.py` with each client library. Only `.ci/tokens` collects this file."""

import os
import socket
import sys
from pathlib import Path

import pytest

from tests.support.program import run
from tests.support.servers import our_program

TOKENS = "--token-user app --token-lifetime 4 --token-connection-lifetime 5 --requirepass secret"
SHAPES = {"cluster": "", "endpoint": "--standalone --replicas 1 --endpoint close"}
TLS = "--tls --tls-auth-clients no"


def run_application(directory, library, client, options):
    assert [name for _, name in socket.if_nameindex()] == ["lo"], "the SDKs must not reach a network"
    program = [sys.executable, "-P", str(Path(__file__).with_name("application.py")), client]
    libraries = Path(os.environ["PYREDIS_TEST_LIBRARIES"], library)
    words = ["run", *TOKENS.split(), *options.split(), "--", "env", f"PYTHONPATH={libraries}", *program]
    return run(our_program(), *words, directory=directory)


@pytest.mark.parametrize("shape", SHAPES)
@pytest.mark.parametrize(
    ("library", "client", "options"),
    [
        ("glide-2.4.2", "glide", ""),
        ("glide-2.7.0", "glide", TLS),
        ("redis-py", "botocore", ""),
        ("redis-py", "entraid", ""),
    ],
)
def test_a_client_works_through_two_expiries_and_a_failover(tmp_path, library, client, options, shape):
    code, output = run_application(tmp_path, library, client, f"{SHAPES[shape]} {options}")
    assert code == 0, output
    assert "has survived" in output


def test_glide_2_3_keeps_sending_its_first_token(tmp_path):
    code, output = run_application(tmp_path, "glide-2.3.0", "glide", SHAPES["endpoint"])
    assert code != 0
    assert "has written" in output
    assert "refuses the login of app" in output
    assert "the token expired" in output
