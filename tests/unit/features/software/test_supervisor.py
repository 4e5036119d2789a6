"""A node whose new version fails runs its former one again. The versions are small programs."""

import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from msgspec.structs import replace

from flamenco_p2p.farm.software import Build, UpdateOrder
from flamenco_p2p.features.software import updates
from flamenco_p2p.features.software.supervisor import MAX_STARTS, Supervisor
from flamenco_p2p.features.software.updates import Canary, UpdateState
from tests.integration.farm.api.requests import eventually

FORMER, NEW = Build(id="a" * 16, version="90.0"), Build(id="b" * 16, version="91.0")
ORDER = UpdateOrder(build=NEW, source="", attempt=1, trial_s=600)
FORMERS_STATUS = 5
BEGIN = """
import json, os, sys, time
def change(key, value):
    path = sys.argv[1] + "/updates/state.json"
    state = json.load(open(path))
    (state if key in state else state["trial"])[key] = value
    with open(path + ".new", "w") as file:
        json.dump(state, file)
    os.replace(path + ".new", path)
"""


def prepare(folder: Path, new: str, **canary: int) -> None:
    for build, code in ((FORMER, f"sys.exit({FORMERS_STATUS})"), (NEW, new)):
        package = updates.build_folder(folder, build) / "flamenco_p2p"
        package.mkdir(parents=True)
        (package / "__init__.py").touch()
        (package / "cli.py").write_text(BEGIN + code)
    updates.write_state(folder, UpdateState(current=FORMER, canary=Canary(order=ORDER, **canary)))


@pytest.mark.parametrize(
    ("code", "join_limit_s", "why"),
    [
        ("sys.exit(1)", 300, "did not start (exit status 1)"),
        ("sys.exit(0)", 300, "did not start (exit status 0)"),
        ("time.sleep(300)", 0.1, "was not back in the farm"),
        ("change('has_joined', True); os.kill(os.getpid(), 9)", 300, "crashed after"),
    ],
)
def test_the_former_version_runs_when_the_new_one_fails(
    tmp_path: Path, code: str, join_limit_s: float, why: str
) -> None:
    prepare(tmp_path, code)
    assert Supervisor(tmp_path, [str(tmp_path)], join_limit_s).run() == FORMERS_STATUS
    state = updates.read_state(tmp_path)
    assert (state.current, state.canary) == (FORMER, None)
    assert state.failure is not None
    assert state.failure.went_back
    assert why in state.failure.why


def test_a_version_that_took_its_machine_down_twice_is_not_started_again(tmp_path: Path) -> None:
    prepare(tmp_path, "change('starts', 0)", starts=MAX_STARTS)
    assert Supervisor(tmp_path, [str(tmp_path)]).run() == FORMERS_STATUS


def test_a_canary_that_is_stopped_stays_a_canary(tmp_path: Path) -> None:
    prepare(tmp_path, "change('starts', 0)")
    assert Supervisor(tmp_path, [str(tmp_path)]).run() == 0
    assert updates.read_state(tmp_path).canary == Canary(order=ORDER)


@pytest.mark.skipif(sys.platform == "win32", reason="no signal is passed on there")
def test_a_stop_during_the_imports_of_a_new_version_is_no_crash(tmp_path: Path) -> None:
    prepare(tmp_path, "change('has_joined', True); time.sleep(300)")
    supervisor = Supervisor(tmp_path, [str(tmp_path)])
    with ThreadPoolExecutor() as threads:
        status = threads.submit(supervisor.run)
        eventually(lambda: updates.read_state(tmp_path).canary.has_joined, 60)
        supervisor.pass_signal(signal.SIGTERM)
        assert status.result() == 0
    assert updates.read_state(tmp_path).canary.starts == 0


def test_a_crash_after_the_trial_ends_the_node_as_any_crash_does(tmp_path: Path) -> None:
    prepare(tmp_path, "change('trial', None); sys.exit(70)")
    assert Supervisor(tmp_path, [str(tmp_path)]).run() == 70


@pytest.mark.parametrize(("version", "stays"), [("0.4.0", True), ("0.3.0", False)])
def test_a_version_installed_by_hand_wins_unless_it_is_older(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str, stays: bool
) -> None:
    installed, build = tmp_path / "lib" / "installed", replace(FORMER, version=version)
    for package in (installed, updates.build_folder(tmp_path, build) / "flamenco_p2p"):
        package.mkdir(parents=True)
        (package / "__init__.py").touch()
    (installed / "_version.py").write_text("__version__ = VERSION = '0.3.0'\n")
    monkeypatch.setenv(updates.INSTALLED_VARIABLE, str(installed))
    updates.write_state(tmp_path, UpdateState(current=build))
    assert updates.read_state(tmp_path).current == build
    os.utime(installed / "__init__.py", (1, 1))
    assert updates.read_state(tmp_path).current == (build if stays else None)


def test_a_damaged_state_leaves_the_installed_version(tmp_path: Path) -> None:
    prepare(tmp_path, "")
    (tmp_path / "updates" / "state.json").write_bytes(b"\xff{")
    assert updates.read_state(tmp_path) == UpdateState()
