"""The outcomes of all runs of pytest below one command, from their JUnit reports."""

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

PROCESSOR_TIME = "processor_s"
"""The name of a test's property in a report."""
_FOLDER = "TESTS_REPORTS"
_OUTCOMES = {"failure": "failed", "error": "error", "skipped": "skipped"}


class Result(NamedTuple):
    test: str
    outcome: str
    message: str
    lane: str = ""
    processor_s: float = 0
    elapsed_s: float = 0


@contextmanager
def collecting_results(lane: str = "") -> Iterator[list[Result]]:
    """Yield a list, which afterwards has the results of each `run_pytest`, also in children.

    Contexts may nest: the inner one's results are part of the outer one's, with the inner `lane`.
    """
    results: list[Result] = []
    with ExitStack() as stack:
        if not (outer := os.environ.get(_FOLDER)):
            outer = stack.enter_context(TemporaryDirectory())
        (folder := Path(mkdtemp(dir=outer), lane)).mkdir(exist_ok=True)
        stack.enter_context(patch.dict(os.environ, {_FOLDER: str(folder)}))
        yield results
        for report in folder.rglob("*.xml"):
            cases = ET.parse(report).iter("testcase")  # noqa: S314 -- pytest wrote it
            results += (_result(case, report.parent.name) for case in cases)


def report_option() -> list[str]:
    """Return the option with which one run of pytest reports to `collecting_results`."""
    folder = os.environ.get(_FOLDER)
    return [f"--junit-xml={folder}/{uuid.uuid4()}.xml"] if folder else []


def summary(results: Sequence[Result]) -> str:
    counts = Counter(one.outcome for one in results)
    return ", ".join(f"{count} {outcome}" for outcome, count in counts.most_common()) or "no tests"


def _result(case: ET.Element, lane: str) -> Result:
    test = f"{case.attrib['classname'].replace('.', '/')}.py::{case.attrib['name']}"
    noted = case.iterfind(f"properties/property[@name='{PROCESSOR_TIME}']")
    cost = lane, sum(float(one.attrib["value"]) for one in noted), float(case.get("time", 0))
    for child in case:
        if child.tag in _OUTCOMES:
            return Result(test, _OUTCOMES[child.tag], child.get("message", ""), *cost)
    return Result(test, "passed", "", *cost)
