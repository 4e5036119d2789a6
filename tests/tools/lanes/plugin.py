"""`pytest --lane NAME`: keep the collected tests of a lane, and count their outcomes."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.tools.lanes import table

# The quick lane installs none of their programs.
NOT_QUICK = {"blender", "dbus-daemon", "mosquitto", "Xvfb"}


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--lane", action="append", help="run only the tests of this lane")
    parser.addoption("--outcomes", type=Path, help="append each test's outcome to this file")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if not (lanes := config.option.lane):
        return
    left_out = {item for item in items if not any(_has(lane, item) for lane in lanes)}
    config.hook.pytest_deselected(items=[*left_out])
    items[:] = [item for item in items if item not in left_out]


def _has(lane: str, item: pytest.Item) -> bool:
    marks = {mark.name for mark in item.iter_markers()}
    if lane == "wheel":
        is_listed = any(table.is_in(item.nodeid, place) for place in table.ON_EACH_WHEEL)
        return "bpy" in marks or (is_listed and not marks & {"blender", "real_blender"})
    if lane == "program":
        is_listed = any(table.is_in(item.nodeid, place) for place in table.IN_THE_PROGRAM)
        return "real_blender" in marks or (is_listed and "blender" in marks)
    own = table.lane_of(item.nodeid)
    if own == "quick" and (wrong := marks & NOT_QUICK):
        raise pytest.UsageError(
            f"{item.nodeid} needs {', '.join(wrong)}. Give it a lane in tests/tools/lanes/table.py."
        )
    return own == lane


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    if path := terminalreporter.config.option.outcomes:
        counted = ("passed", "failed", "error", "skipped")
        with path.open("a", encoding="ascii") as file:
            file.write(
                "".join(f"{one} " * len(terminalreporter.getreports(one)) for one in counted)
            )
