"""What a command prints, and its exit status, when it fails."""

import re
from collections.abc import Callable
from pathlib import Path

import click
import msgspec
import pytest
from click.testing import CliRunner

import flamenco_p2p
from flamenco_p2p.cli.command_list import COMMANDS
from flamenco_p2p.cli.errors import TRACEBACK_FILE, ErrorReportingGroup
from flamenco_p2p.cli.program import import_command, program
from flamenco_p2p.cli.target import data_dir_option
from flamenco_p2p.common.errors import Refused


def group(command: Callable[[], None]) -> click.Group:
    @click.group(cls=ErrorReportingGroup)
    @click.option("--debug", is_flag=True)
    @data_dir_option()
    def program(*, debug: bool) -> None:
        pass

    program.command("go")(command)
    return program


def refuse() -> None:
    raise ExceptionGroup("of a task group", [Refused("It is not there.", remedy="Look again.")])


def fail_internally() -> None:
    raise KeyError("oops")


def interrupt() -> None:
    raise KeyboardInterrupt


def test_a_refused_command_prints_problem_and_remedy_and_exits_with_2() -> None:
    result = CliRunner().invoke(group(refuse), ["go"])
    assert result.exit_code == 2
    assert result.stderr == "It is not there. Look again.\n"


def test_an_error_message_begins_with_a_capital() -> None:
    def go() -> None:
        raise Refused("invalid range.")

    assert CliRunner().invoke(group(go), ["go"]).stderr == "Invalid range.\n"


def test_an_internal_error_is_one_sentence_with_the_path_of_its_traceback(tmp_path: Path) -> None:
    result = CliRunner().invoke(group(fail_internally), ["--data-dir", str(tmp_path), "go"])
    assert result.exit_code == 70
    assert "Traceback" not in result.stderr
    details = tmp_path / "logs" / TRACEBACK_FILE
    assert str(details) in result.stderr
    assert "oops" in details.read_text(encoding="utf-8")


def test_debug_prints_the_traceback(tmp_path: Path) -> None:
    result = CliRunner().invoke(
        group(fail_internally), ["--debug", "--data-dir", str(tmp_path), "go"]
    )
    assert "Traceback" in result.stderr


def test_an_interrupted_command_exits_with_130() -> None:
    assert CliRunner().invoke(group(interrupt), ["go"]).exit_code == 130


@pytest.mark.parametrize("arguments", [["nonsense"], ["priority", "last", "101"], ["submit", "-x"]])
def test_a_wrong_command_line_exits_with_2(arguments: list[str]) -> None:
    assert CliRunner().invoke(program, arguments).exit_code == 2


@pytest.mark.parametrize("command", COMMANDS)
def test_every_command_has_help(command: str) -> None:
    result = CliRunner().invoke(program, [command, "--help"])
    assert result.exit_code == 0
    assert "Usage:" in result.stdout
    assert not re.search(r"(?m)[a-z,;]\.\.\.$", result.stdout), "a line is cut off"


def test_the_help_begins_with_five_everyday_commands_and_cuts_off_nothing() -> None:
    text = CliRunner().invoke(program, ["--help"], terminal_width=60).stdout
    first = re.split(r"(?m)^\w.*:$", text)[1]
    assert re.findall(r"(?m)^  (\S+)", first) == ["submit", "status", "jobs", "cancel", "doctor"]
    letters = "".join(text.split())
    assert all(name + one.summary.replace(" ", "") in letters for name, one in COMMANDS.items())


def test_the_options_of_submit_are_in_small_groups() -> None:
    groups = CliRunner().invoke(program, ["submit", "--help"]).stdout.split("---\n")
    sizes = [group.count("\n  -") + group.startswith("  -") for group in groups]
    assert sizes[0] == 0
    assert max(sizes) <= 7
    assert sum(sizes) == len(import_command("submit").params)  # with --help, without FILE


@pytest.mark.parametrize("command", COMMANDS)
def test_the_list_of_commands_says_what_their_own_help_says(command: str) -> None:
    assert COMMANDS[command].summary == import_command(command).get_short_help_str(1000)


def test_every_command_in_the_source_is_listed() -> None:
    texts = [one.read_text("utf-8") for one in Path(flamenco_p2p.__file__).parent.rglob("*.py")]
    declared = re.findall(r"(?m)^@click\.(?:command|group)\b", "".join(texts))
    assert len(declared) == len(COMMANDS) + 3  # with the program itself, and its two installers


def test_the_help_explains_shell_completion() -> None:
    help_text = CliRunner().invoke(program, ["--help"]).stdout
    assert "_FLAMENCO_P2P_COMPLETE=bash_source" in help_text


def test_bundled_job_types_complete_without_a_node(tmp_path: Path) -> None:
    result = CliRunner().invoke(
        program,
        env={
            "_FLAMENCO_P2P_COMPLETE": "bash_complete",
            "COMP_WORDS": "flamenco-p2p --manager http://127.0.0.1:1 submit --type si",
            "COMP_CWORD": "5",
        },
        prog_name="flamenco-p2p",
    )
    assert result.stdout.split() == ["plain,simple-blender-render", "plain,single-image-render"]


@pytest.mark.parametrize(
    ("typed", "meant"), [("sumbit", "submit"), ("job", "jobs"), ("machines", "workers")]
)
def test_a_mistyped_command_gets_a_suggestion(typed: str, meant: str) -> None:
    result = CliRunner().invoke(program, [typed])
    assert result.exit_code == 2
    assert f"There is no command “{typed}”. Do you mean “{meant}”" in result.stderr


def test_an_argument_in_another_encoding_is_refused() -> None:
    result = CliRunner().invoke(group(lambda: msgspec.json.encode("caf\udce9")), ["go"])
    assert result.exit_code == 2
    assert "is not valid UTF-8" in result.stderr
