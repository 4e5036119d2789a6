"""Give each test the marks of its lanes, so that `pytest -m LANE` runs a lane.

Without paths and marks, pytest runs the lane `quick`.
"""

import sys
from functools import cache
from pathlib import Path

import pytest

from tests.support.versions import MAIN_SERIES, numbers
from tests.tools.lanes import table

TESTS = Path(__file__).parents[2]
IS_DEFAULT = pytest.StashKey[bool]()


def pytest_configure(config: pytest.Config) -> None:
    for lane in table.LANES:
        config.addinivalue_line("markers", f"{lane}: the tests of this lane")
    names_paths = config.args_source is pytest.Config.ArgsSource.ARGS
    config.stash[IS_DEFAULT] = not (names_paths or config.option.markexpr or config.option.keyword)
    if config.stash[IS_DEFAULT]:
        config.option.markexpr = "quick"


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Import only the files that can have tests of the chosen lanes."""
    lanes = frozenset(config.option.markexpr.split(" or "))
    if lanes <= {*table.LANES} and collection_path not in _files_and_folders(lanes):
        return True
    return None


@cache
def _files_and_folders(lanes: frozenset[str]) -> set[Path]:
    marks = {mark for lane in lanes for mark in table.JOINING_MARKS.get(lane, ())}
    found: set[Path] = set()
    for file in TESTS.rglob("test_*.py"):
        text = file.read_text("utf-8")
        unmarked = table.lanes_of(file.relative_to(TESTS), set(), sys.platform)
        if lanes & unmarked or any(f"mark.{mark}" in text for mark in marks):
            found.update((file, *file.parents))
    return found


def pytest_itemcollected(item: pytest.Item) -> None:
    marks = {mark.name for mark in item.iter_markers()}
    if any(numbers(*one.args) > numbers(MAIN_SERIES) for one in item.iter_markers("bpy")):
        marks.add("each_wheel")  # the main wheel cannot run it
    for lane in table.lanes_of(item.path.relative_to(TESTS), marks, sys.platform):
        item.add_marker(lane)


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    if config.stash[IS_DEFAULT]:
        terminalreporter.line("This was the lane `quick`. CONTRIBUTING.md names the others.")
