"""Each test has a lane, and the documents name the lanes and commands that exist."""

import re
import subprocess
import sys
import tomllib

import pytest

from downloads import conda_forge, retries
from tests.__main__ import NAMES
from tests.integration.windows import selection
from tests.support.versions import numbers
from tests.tools.lanes import table, wheels
from tests.tools.lanes.running import ROOT


def text(name):
    return (ROOT / name).read_text("utf-8")


def test_each_file_of_tests_has_a_lane():
    files = {path.relative_to(ROOT).as_posix() for path in ROOT.glob("tests/**/test_*.py")}
    others = {one for one in files if not one.startswith("tests/integration/windows/")}
    assert not [one for one in others if table.lane_of(one) is None]


def test_each_place_of_a_lane_exists():
    places = [place for lane in table.LANES.values() for place in lane.places]
    for place in (*places, *table.ON_EACH_WHEEL, *table.IN_THE_PROGRAM):
        path, _, test = place.partition("::")
        assert (ROOT / path).exists(), place
        for name in re.findall(r"test_\w+", test):
            beside = (one.read_text("utf-8") for one in (ROOT / path).parent.glob("*.py"))
            assert any(f"def {name}(" in one for one in beside), place


def test_the_longest_place_decides_and_a_longer_name_is_another_place():
    assert table.lane_of("tests/unit/worker/test_loop.py::test_it") == "quick"
    assert table.lane_of("tests/unit/worker/commands/test_misc.py::test_it[1]") == "render"
    assert table.lane_of("tests/unit_of_others/test_it.py") is None


def test_the_quick_lane_of_windows_has_the_tests_that_run_under_wine_and_no_others(monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        on_windows = {"__name__": table.__name__}
        exec(text("tests/tools/lanes/table.py"), on_windows)  # noqa: S102
    assert {on_windows["lane_of"](place) for place in selection.ALL} == {"quick"}
    assert on_windows["LANES"]["quick"].places == selection.ALL


def test_ci_runs_the_readmes_command_and_then_all_other_lanes():
    second = re.findall(r"```sh\n(.*)\n```", text("README.md"))[1]
    assert f"\n{second} &&\n    .venv/bin/python -m tests others\n" in text(".ci/run")


@pytest.mark.parametrize("paths", [[], ["tests/unit"]])
def test_pytest_without_paths_says_how_to_run_the_lanes_that_it_leaves_out(paths):
    # Collecting the tests would take long, and does not change the advice.
    command = [sys.executable, "-m", "pytest", "--collect-only", "--ignore-glob=*", *paths]
    said = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout
    left_out = NAMES.keys() - {"quick", "render", "others", *NAMES["blenders"]}
    assert {*re.findall(r"run `python -m tests (\w+)`", said)} == (set() if paths else left_out)
    assert ("tests/integration/page: run `python -m tests page`" in said) == (not paths)


def test_contributing_names_each_lane():
    assert not [name for name in NAMES if f"`{name}`" not in text("CONTRIBUTING.md")]


def test_the_extra_takes_the_newest_blender_that_is_tested():
    extra = tomllib.loads(text("pyproject.toml"))["project"]["optional-dependencies"]["embedded"]
    ends = [numbers(end) for one in extra for end in re.findall(r"^bpy.*,<([\d.]+)", one)]
    major, minor = max(map(numbers, wheels.SERIES))
    assert max(ends) == (major, minor + 1)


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
