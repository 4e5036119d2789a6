"""Tables fit into the terminal without breaking ids."""

import re

import pytest

from flamenco_p2p.cli import tables

COLUMNS = ("job", "name", "status", "progress", "priority", "type", "changed")
ROW = (
    "01a29e4c-061b", "shot010_lighting", "rendering", "102 of 120 frames, 2 failed", "50",
    "simple-blender-render", "5 min ago",
)  # fmt: skip


def printed(capsys: pytest.CaptureFixture[str], *row: str, columns: tuple[str, ...]) -> list[str]:
    tables.print_table(columns, [row], "")
    return [re.sub(r"\x1b\[[0-9;]*m", "", line) for line in capsys.readouterr().out.splitlines()]


def terminal(monkeypatch: pytest.MonkeyPatch, width: int) -> None:
    monkeypatch.setenv("COLUMNS", str(width))
    monkeypatch.setenv("FORCE_COLOR", "1")
    monkeypatch.setenv("TERM", "xterm")


@pytest.mark.parametrize("width", [60, 80, 100])
def test_a_narrow_terminal_drops_columns_instead_of_breaking_ids(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], width: int
) -> None:
    terminal(monkeypatch, width)
    heading, _, first, *_ = printed(capsys, *ROW, columns=COLUMNS)
    assert all(word in first for word in ROW[:3])
    assert "type" not in heading
    assert len(first) <= width


def test_the_reason_of_a_failure_stays_in_a_narrow_terminal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    terminal(monkeypatch, 60)
    columns = ("no", "worker", "outcome", "took", "started", "message")
    row = (
        "1",
        "workstation-7",
        "failed",
        "1:02:03",
        "5 min ago",
        "Failed: The scene has no camera.",
    )
    assert "message" in printed(capsys, *row, columns=columns)[0]


def test_programs_get_all_columns(capsys: pytest.CaptureFixture[str]) -> None:
    assert printed(capsys, *ROW, columns=COLUMNS)[0].split() == [*COLUMNS]


def test_a_long_table_has_the_layout_of_a_short_one(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    row = (*ROW[:1], "名前\x1b", *ROW[2:])
    short = printed(capsys, *row, columns=COLUMNS)
    monkeypatch.setattr(tables, "MAX_STYLED_ROWS", 0)
    assert printed(capsys, *row, columns=COLUMNS) == [line.rstrip() for line in short]
