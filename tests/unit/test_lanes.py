"""Each test has a lane, and the documents name the lanes and commands that exist."""

import re
import subprocess
import sys
from pathlib import PurePath

import pytest

from downloads import conda_forge, retries
from tests.__main__ import NAMES
from tests.tools import linters
from tests.tools.lanes import blenders, costs, running, side_by_side, table
from tests.tools.lanes.results import collecting_results
from tests.tools.lanes.running import ROOT, run_pytest

TESTS = ROOT / "tests"
DEMO = "tests/integration/farm/test_demo.py"
SPENDING = """
import subprocess, sys, time
from tests.support.forks import Fork, start_server
from tests.support.forks.serving import serve_python

def spend(_module=""):
    until = time.process_time() + 0.2
    while time.process_time() < until:
        pass

def test_spends_here_in_a_child_and_in_a_fork():
    spend()
    argv = [sys.executable, "-m", __name__]
    subprocess.run(argv, check=True)
    assert Fork(start_server(argv), argv).wait() == 0

if __name__ == "__main__":
    serve_python(int, spend) if sys.argv[1:] else spend()
"""


def text(name):
    return (ROOT / name).read_text("utf-8")


def collected(*arguments):
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments]
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout


def test_each_file_of_tests_has_a_lane():
    files = [path.relative_to(TESTS) for path in TESTS.rglob("test_*.py")]
    assert {one.parts[0] for one in files} == {"unit", "simulation", "integration"}
    assert {*map(table.lane_of_folder, files)} == {*table.PACKAGES, "windows"}


@pytest.mark.parametrize(
    ("file", "marks", "platform", "lanes"),
    [
        ("unit/worker/test_it.py", "", "linux", "quick"),
        ("unit/worker/test_it.py", "", "win32", ""),
        ("integration/page/test_it.py", "", "linux", "page"),
        ("integration/addon/test_it.py", "in_quick", "linux", "quick"),
        ("integration/addon/test_it.py", "in_quick blender", "linux", "addon"),
        ("integration/render/test_it.py", "on_windows", "win32", "quick"),
        ("integration/render/test_it.py", "each_wheel", "linux", "wheel other_wheels blenders"),
        ("integration/render/test_it.py", "main_blender", "linux", "wheel blenders"),
        ("integration/addon/test_it.py", "main_blender in_quick", "linux", "quick"),
        ("integration/farm/test_it.py", "bpy", "linux", "wheel blenders"),
        ("integration/render/test_it.py", "each_wheel blender", "linux", "render"),
        ("integration/render/test_it.py", "real_program", "linux", "render"),
        ("integration/render/test_it.py", "real_blender", "linux", "render program blenders"),
    ],
)
def test_folder_and_marks_decide_the_lanes(file, marks, platform, lanes):
    assert table.lanes_of(PurePath(file), {*marks.split()}, platform) == {*lanes.split()}


@pytest.mark.parametrize(
    ("marks", "lanes"),
    [
        ("", "render"),
        ("old_of_both", ""),
        ("old_of_both each_wheel", "render"),
        ("real_program", "program blenders"),
        ("real_program each_wheel", "render program blenders"),
    ],
)
def test_the_old_blender_leaves_out_only_what_the_main_one_runs(marks, lanes):
    marks = {"main_blender", "blender", *marks.split()}
    file = PurePath("integration/render/test_it.py")
    assert table.lanes_of(file, marks, "linux") == {*lanes.split()}


def test_unit_tests_start_no_blender():
    starts_one = re.compile(r"mark\.(blender|bpy|real_blender)|support\.(projects|forked_blender)")
    files = (TESTS / "unit").rglob("*.py")
    assert not [one.name for one in files if starts_one.search(one.read_text("utf-8"))]


@pytest.mark.linux
def test_a_mark_selects_its_lane():
    def files(lane):
        return {line.partition("::")[0] for line in collected("-m", lane, DEMO).splitlines()}

    assert DEMO in files("quick")
    assert DEMO not in files("farm")


def test_pytest_without_arguments_says_that_it_runs_only_the_quick_lane():
    nothing = "--ignore-glob=*"  # collecting would take long, and does not change the advice
    assert "lane `quick`" in collected(nothing)
    assert "lane `quick`" not in collected(nothing, "tests/unit")


def test_ci_runs_the_readmes_command_and_then_all_other_lanes():
    second = re.findall(r"```sh\n(.*)\n```", text("README.md"))[1]
    assert f"\n{second} &&\n    .venv/bin/python -m tests others\n" in text(".ci/run")


def test_the_others_are_all_lanes_but_the_quick_one():
    lanes = [*table.PACKAGES, *blenders.PARTS, "windows"]
    assert sorted(("quick", *NAMES["others"])) == sorted(lanes)


@pytest.mark.on_windows
@pytest.mark.parametrize("failing", ["", "first", "last"])
def test_each_lane_is_shown_and_any_failure_counts(failing, monkeypatch, tmp_path, capsys):
    lane = f"import sys; print('ran', sys.argv[1]); sys.exit(sys.argv[1] == {failing!r})"
    (tmp_path / "tests.py").write_text(lane)
    monkeypatch.setattr(side_by_side, "ROOT", tmp_path)
    ended = side_by_side.run(["first", "second", "last"], ())
    assert [one.lane for one in ended if one.failed] == failing.split()
    repeated = "".join(one.end_of_failure for one in ended)
    assert repeated.splitlines()[-1:] == ([f"ran {failing}"] if failing else [])
    assert sorted(capsys.readouterr().out.splitlines()) == ["ran first", "ran last", "ran second"]


@pytest.mark.linux
def test_the_cost_of_a_file_includes_its_children_and_forks(monkeypatch, tmp_path):
    (tmp_path / "test_spending.py").write_text(SPENDING)
    monkeypatch.setattr(running, "ROOT", tmp_path)
    monkeypatch.delenv("TESTS_REPORTS", raising=False)  # it is no result of this run
    with collecting_results() as results, collecting_results("lane"):
        assert not run_pytest(["-p", "tests.tools.lanes.processor_time"], {"PYTHONPATH": str(ROOT)})
    (result,) = results
    assert result.processor_s >= 0.58
    assert costs.of_files(results)[1].split()[2:] == ["lane", "test_spending.py"]


def test_contributing_names_each_lane():
    assert not [name for name in NAMES if f"`{name}`" not in text("CONTRIBUTING.md")]


def test_new_javascript_is_linted_without_being_listed(tmp_path):
    older = min(linters.older_scripts())
    for name in (older, "src/new.js", "jobtypes/new.js", "src/vendor/foreign.js"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    assert linters.linted_scripts(tmp_path) == ["jobtypes/new.js", "src/new.js"]


def test_no_new_script_can_take_the_place_of_a_deleted_one_that_was_exempt():
    assert not [name for name in linters.older_scripts() if not (ROOT / name).exists()]


def test_a_broken_download_is_repeated_and_ends_without_a_traceback(monkeypatch, tmp_path):
    asked = []

    async def reset(*_, **__):
        asked.append(True)
        raise conda_forge.exceptions.GatewayError("Connection reset by peer")

    monkeypatch.setattr(retries, "PAUSES_S", (0, 0))
    monkeypatch.setattr(conda_forge.rattler, "solve", reset)
    with pytest.raises(SystemExit, match="Cannot get biome from conda-forge: Connection reset"):
        conda_forge.install(["biome"], tmp_path)
    assert len(asked) == 3
