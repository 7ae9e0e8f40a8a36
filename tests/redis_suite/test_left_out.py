"""The runner refuses the files that hold fuzz, crash and security cases."""

import pytest
from click.testing import CliRunner

from tests.redis_suite.__main__ import main


@pytest.mark.parametrize(
    "file", ["integration/corrupt-dump", "integration/corrupt-dump-fuzzer", "unit/cluster/packet"]
)
def test_is_refused(file, tmp_path):
    result = CliRunner().invoke(main, ["--source", str(tmp_path), "unit/wait", file])
    assert result.exit_code == 2
    assert f"{file} is left out" in result.output
