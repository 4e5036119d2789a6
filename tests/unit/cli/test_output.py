"""Control characters from other people and machines cannot manipulate the terminal."""

import json
import logging

import click
import pytest
from click.testing import CliRunner
from rich.live import Live
from rich.text import Text

from flamenco_p2p.cli import output, tables
from flamenco_p2p.cli.errors import ErrorReportingGroup
from flamenco_p2p.cli.node.log_setup import node_log
from flamenco_p2p.common.errors import Refused

CONTROLS = "a\x1b[2J\x1b]0;title\x07b\x9b1Ac\u202ed\ud800\x7f"
ESCAPED = "a\\x1b[2J\\x1b]0;title\\x07b\\x9b1Ac\\u202ed\\ud800\\x7f"


def in_live_display():
    with Live(Text(CONTROLS), console=tables.console(), auto_refresh=False) as live:
        live.console.print(Text.assemble((CONTROLS, "bold"), " ", CONTROLS))


OUTPUTS = {
    "line": lambda: output.print_line(CONTROLS),
    "note": lambda: output.print_note(CONTROLS),
    "table": lambda: tables.print_table(("name",), [(CONTROLS,), (Text(CONTROLS),)], ""),
    "console": lambda: tables.console().print(CONTROLS, Text(CONTROLS, "red")),
    "live display": in_live_display,
    "log": lambda: output.LogOutput().write(CONTROLS),
}


@pytest.mark.parametrize("print_text", OUTPUTS.values(), ids=OUTPUTS)
def test_control_characters_are_shown_as_text(print_text, capsys):
    print_text()
    text = "".join(capsys.readouterr())
    assert ESCAPED.replace("\\x07", "") in text.replace("\\x07", "")  # the table's library drops it
    assert text.replace("\n", "").isprintable()


def test_other_scripts_are_not_changed(capsys):
    output.print_line("Büro\t\u0634\u0627\u062a \U0001f469\u200d\U0001f3a8\r\n")
    assert capsys.readouterr().out == "Büro\t\u0634\u0627\u062a \U0001f469\u200d\U0001f3a8\n\n"


def test_json_keeps_its_value_and_has_no_control_characters(capsys):
    value = {"name": CONTROLS.replace("\ud800", "")}
    output.print_json(value)
    text = capsys.readouterr().out
    assert json.loads(text) == value
    assert text.replace("\n", "").isprintable()


def test_control_characters_in_errors_are_shown_as_text():
    @click.group(cls=ErrorReportingGroup)
    def program(): ...

    @program.command()
    @click.argument("what", type=click.Choice(["a"]))
    def choose(what): ...

    @program.command()
    def fail():
        raise Refused(CONTROLS.replace("\ud800", ""))

    for arguments in (["choose", "\x1b[2J"], ["fail"]):
        text = CliRunner().invoke(program, arguments).output
        assert "\\x1b[2J" in text
        assert "\x1b" not in text


def test_a_log_keeps_its_colours_and_resets_them(monkeypatch):
    printed = []
    monkeypatch.setattr(click, "echo", lambda text, **_: printed.append(text))
    log = output.LogOutput()
    for piece in ("\x1b[3", "1mred\x1b[2K\r", "\nnext\r100 %"):
        log.write(piece)
    log.flush()
    assert "".join(printed) == "\x1b[31mred\\x1b[2K\x1b[0m\nnext\n100 %"


def test_the_node_log_has_no_control_characters(tmp_path):
    with node_log(tmp_path, "info") as path:
        # Without the surrogate: pytest cannot pass it from one process to another.
        logging.getLogger("flamenco_p2p.test").warning("task %s", CONTROLS.replace("\ud800", ""))
    assert ESCAPED.replace("\\ud800", "") in path.read_text("utf-8")


@pytest.mark.posix
def test_a_character_that_the_encoding_lacks_becomes_a_question_mark():
    @click.group(cls=ErrorReportingGroup)
    def program(): ...

    @program.command()
    def tell():
        output.print_line("“büro” → 3")

    assert CliRunner(charset="cp1252").invoke(program, ["tell"]).output == "“büro” ? 3\n"
