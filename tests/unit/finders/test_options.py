"""pytest, `run` and the replay command get the bug finders' options from one declaration."""

import shlex
import subprocess
import sys

import click
import pytest
from click.testing import CliRunner

from pyredis_cluster.cli import commands
from pyredis_cluster.cli.run.tool_options import choose_tool, tool_options
from pyredis_cluster.deployment.options.declaration import Heading
from pyredis_cluster.finders import options
from pyredis_cluster.finders.options import FrontEnd, Group, Option, OptionValues
from pyredis_cluster.testing.finding.choices import read_option_values
from pyredis_cluster.testing.finding.replay import replay_command

pytestmark = pytest.mark.level(2)

pytest_plugins = "pytester"

PLUGIN = "-ppyredis_cluster.testing.plugin"
ACCEPTED = [
    "--faults --fault-budget=0 --fault-seed=-1 --fault-outage=4000 --fault-timeout=100000",
    "--faults --fault-timeout=inf --fault-kinds=Lost-Reply,kill",
    "--faults --fault-kinds=",
    "--find-bugs --fault-kinds=app_crash --fail-on=warning --cache-keys=a --cache-keys=b",
    "--fault-at=lost_reply:incr:1 --fail-on=error --cache-keys=a --baseline=known",
    "--fault-at=app_crash:incr:1",
    "--check-for=memorystore --baseline=known --baseline-update",
]
REFUSED = {
    "--faults --fault-budget=-1": "--fault-budget: must be 0 or more",
    "--faults --fault-seed=1.5": "--fault-seed: '1.5' is not an integer",
    "--faults --fault-outage=0": "--fault-outage: must be more than 0",
    "--faults --fault-outage=inf": "--fault-outage: must be a finite number",
    "--faults --fault-timeout=nan": "--fault-timeout: must be more than 0",
    "--faults --fault-timeout=1s": "--fault-timeout: '1s' is not a number",
    "--faults --fault-kinds=app_crash": "--fault-kinds: the fault kind app_crash is only available",
    "--find-bugs --fault-kinds=crash": "--fault-kinds: there is no kind .* app_crash",
    "--fault-at=nowhere": "--fault-at: 'nowhere' is not an injection point",
    "--find-bugs --fail-on=note": "--fail-on: must be error or warning",
    "--find-bugs --faults": "--find-bugs cannot be used with --faults",
    "--find-bugs --baseline-update": "--baseline-update needs --baseline FILE",
    "--faults --fail-on=error": "--fail-on needs --find-bugs",
    "--cluster-check --cache-keys=a": "--cache-keys needs --find-bugs",
    "--baseline=known": "--baseline needs --find-bugs, --cluster-check or --check-for",
    "--cluster-check-json=.": "--cluster-check-json: .* is a directory",
    "--check-for=memorystore --check-for=azure-cache": "--check-for accepts one service",
}


@pytest.fixture
def configure_pytest(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return lambda line: pytester.parseconfigure(PLUGIN, *for_pytest(line).split())


def for_pytest(text):
    return text.replace("--", "--redis-")


def parse_run(line):
    return commands.run.make_context("run", [*line.split(), "--", "pytest", "-v"])


@pytest.mark.parametrize("line", ACCEPTED)
def test_pytest_and_the_run_command_parse_valid_options_to_the_same_values(configure_pytest, line):
    arguments = parse_run(line).params
    choose_tool(arguments)
    in_run = OptionValues(FrontEnd.RUN, arguments)
    in_pytest = read_option_values(configure_pytest(line))
    for option in options.OPTIONS:
        expected = in_run.get_all(option)
        if option.is_path:
            expected = [path.absolute() for path in expected]
        assert in_pytest.get_all(option) == expected


@pytest.mark.parametrize("line", REFUSED)
def test_pytest_and_the_run_command_refuse_invalid_options_with_the_same_message(configure_pytest, line):
    with pytest.raises(click.UsageError, match=REFUSED[line]):
        choose_tool(parse_run(line).params)
    with pytest.raises(pytest.UsageError, match=for_pytest(REFUSED[line])):
        configure_pytest(line)


@pytest.mark.parametrize("option", [options.FAULT_AT, options.BASELINE, options.CLUSTER_CHECK_JSON])
def test_an_empty_option_value_unsets_the_option_in_pytest_but_is_an_error_in_run(configure_pytest, option):
    assert not read_option_values(configure_pytest(f"--{option.name}=")).is_set(option)
    with pytest.raises(click.UsageError, match="must not be empty"):
        choose_tool(parse_run(f"--{option.name}=").params)


@pytest.fixture(params=[True, False], ids=["replayed", "not replayed"])
def depth(request):
    option = Option("depth", Group.SEARCH, "Depth.", parse=int, is_replayed=request.param, ini_help="depth")
    yield option
    options.OPTIONS.remove(option)


def test_an_option_declared_once_is_available_in_run_pytest_the_ini_file_and_the_replay_command(
    configure_pytest, depth
):
    run = click.command("run")(tool_options(lambda **_: 0))
    arguments = run.make_context("run", ["--find-bugs", "--depth=3"]).params
    assert OptionValues(FrontEnd.RUN, arguments).get(depth) == 3

    assert read_option_values(configure_pytest("-oredis_depth=2")).get(depth) == 2
    with pytest.raises(pytest.UsageError, match="--redis-depth needs --redis-find-bugs"):
        configure_pytest("--depth=3")
    config = configure_pytest("-oredis_depth=2 --find-bugs --depth 3")
    assert read_option_values(config).get(depth) == 3

    kept = ["--redis-depth", "3"] if depth.is_replayed else []
    replay = shlex.split(replay_command(config, "a.py::test", "kill:get:1"))
    assert replay == ["pytest", "a.py::test", PLUGIN, "-oredis_depth=2", *kept, "--redis-fault-at=kill:get:1"]


@pytest.mark.parametrize(
    ("line", "is_verbose", "directives"),
    [
        ("", False, ""),
        ("-v", True, ""),
        ("--verbose", True, ""),
        ("--maxmemory 1mb -v", True, "--maxmemory 1mb"),
        ("--appendonly -v", True, "--appendonly"),
        ("--requirepass -v", False, "--requirepass -v"),
        ("--requirepass -vault", False, "--requirepass -vault"),
        ("--cache-keys -v", False, ""),
    ],
)
def test_run_does_not_take_its_verbose_flag_from_the_wrapped_command_or_from_an_options_value(
    line, is_verbose, directives
):
    context = parse_run(f"--find-bugs {line}")
    assert choose_tool(context.params).__self__.is_verbose is is_verbose
    assert context.args == directives.split()
    assert context.params["command"] == ["pytest", "-v"]


def test_verbose_is_a_usage_error_with_faults_and_only_prints_a_notice_with_fault_at(capsys):
    with pytest.raises(click.UsageError, match="--verbose needs --find-bugs"):
        choose_tool(parse_run("--faults -v").params)
    choose_tool(parse_run("--fault-at=kill:get:1 -v").params)
    assert "--verbose has no effect in a replay" in capsys.readouterr().err


def print_help(command, option):
    result = CliRunner().invoke(command, [option], terminal_width=78)
    assert result.exit_code == 0
    return result.output


def test_the_help_of_run_describes_the_common_options_and_only_names_the_others():
    text = print_help(commands.run, "--help")
    assert len(text.splitlines()) <= 65
    common, _, others = text.partition("More options, which --help-all describes:")
    assert "The number of primaries." in common
    for option in commands.run.params:
        section = common if option.heading is Heading.COMMON else others
        assert option.opts[0] in section.replace(",", " ").split()


def test_help_all_is_a_usage_error_if_it_keeps_a_command_from_running():
    result = CliRunner().invoke(commands.run, ["--help-all", "--", "pytest"])
    assert result.exit_code == 2
    assert "The command was not run" in result.output


@pytest.mark.parametrize(
    ("command", "help_option"), [(commands.up, "--help"), (commands.run, "--help-all")], ids=["up", "run"]
)
def test_the_help_of_up_and_run_lists_each_option_under_its_heading(command, help_option):
    text = print_help(command, help_option)
    headings = [line for line in text.splitlines() if line.endswith(":") and not line.startswith(" ")]
    assert headings[0] == "Common options:"
    for option in command.params:
        if not option.hidden:
            section = text.partition(f"\n{option.heading.value}:\n")[2].partition("\n\n")[0]
            assert option.opts[0] in section.split()


def test_pytest_without_bug_finder_options_imports_only_their_option_modules(pytester, monkeypatch):
    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    program = f"import pytest, sys; pytest.main([{PLUGIN!r}]); print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert "click" not in modules
    assert {name for name in modules if ".finders." in name or ".finding." in name} == {
        "pyredis_cluster.finders.options",
        "pyredis_cluster.testing.finding.options",
    }
