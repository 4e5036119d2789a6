"""The outcomes of all runs of pytest below one command, from their JUnit reports."""

from __future__ import annotations

import os
import uuid
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory, mkdtemp
from typing import NamedTuple
from unittest.mock import patch
from xml.etree import ElementTree as ET

_FOLDER = "TESTS_REPORTS"
_OUTCOMES = {"failure": "failed", "error": "error", "skipped": "skipped"}


class Result(NamedTuple):
    test: str
    outcome: str
    message: str


@contextmanager
def collecting_results() -> Iterator[list[Result]]:
    """Yield a list, which afterwards has the results of each `run_pytest`, also in children.

    Contexts may nest: the inner one's results are part of the outer one's.
    """
    results: list[Result] = []
    with ExitStack() as stack:
        if not (outer := os.environ.get(_FOLDER)):
            outer = stack.enter_context(TemporaryDirectory())
        folder = mkdtemp(dir=outer)
        stack.enter_context(patch.dict(os.environ, {_FOLDER: folder}))
        yield results
        for report in Path(folder).rglob("*.xml"):
            results += map(_result, ET.parse(report).iter("testcase"))  # noqa: S314 -- pytest wrote it


def report_option() -> list[str]:
    """Return the option with which one run of pytest reports to `collecting_results`."""
    folder = os.environ.get(_FOLDER)
    return [f"--junit-xml={folder}/{uuid.uuid4()}.xml"] if folder else []


def summary(results: Sequence[Result]) -> str:
    counts = Counter(one.outcome for one in results)
    return ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()) or "no tests"


def _result(case: ET.Element) -> Result:
    test = f"{case.attrib['classname'].replace('.', '/')}.py::{case.attrib['name']}"
    for child in case:
        if child.tag in _OUTCOMES:
            return Result(test, _OUTCOMES[child.tag], child.get("message", ""))
    return Result(test, "passed", "")
