"""The benchmark runs and measures everything that it lists; the figures do not matter here."""

import json
from pathlib import Path

import pytest

from tests.bench.everyday import __main__ as everyday
from tests.bench.everyday.project import Size
from tests.integration.farm.running import run_module

pytestmark = pytest.mark.usefixtures("forked_nodes")

TINY = (
    *("--tasks", "40,80", "--workers", "1,3", "--seconds", "0.1", "--large-job", "600"),
    *("--jobs", "2", "--nodes", "1", "--file-mib", "4", "--repeats", "2"),
)


def test_the_benchmark_measures_everything_that_it_lists(tmp_path: Path) -> None:
    target = tmp_path / "figures.json"
    run_module("tests.bench", "--quick", *TINY, "--json", str(target))
    figures = json.loads(target.read_text())
    assert {figure["what"] for figure in figures if not figure["what"].startswith("·")} == {
        "start", "memory", "submit → first task", "task done → next task", "submit a large job",
        "complete a task many wait for", "delete a large job", "assign + complete",
        "stress: reports", "a list", "delete many jobs", "copy a file", "store and copy a project",
    }  # fmt: skip
    assert all(figure["count"] > 0 for figure in figures)
    # Details may be nothing in so short a time: no tick of the processor, no late event loop.
    assert all(figure["value"] > 0 for figure in figures if not figure["what"].startswith("·"))
    runs = [figure["setting"] for figure in figures if figure["what"] == "assign + complete"]
    assert runs == [
        "1 worker, 40 tasks stored", "3 workers, 40 tasks stored",
        "1 worker, 80 tasks stored", "3 workers, 80 tasks stored",
    ]  # fmt: skip


def test_the_benchmark_of_idle_nodes_shows_what_they_use() -> None:
    quick = ("--starts", "1", "--nodes", "1", "--settle", "0", "--seconds", "1")
    output = run_module("tests.bench.idle", *quick)
    assert "1 in the farm" in output


def test_the_benchmark_of_everyday_actions_lists_the_slowest_first() -> None:
    times = everyday.measure(Size().times(0.02), ["library"], rest_s=0)
    large_s = [*map(float, everyday.table(times, times).columns[3].cells)]
    assert len(large_s) > 10
    assert large_s == sorted(large_s, reverse=True)
