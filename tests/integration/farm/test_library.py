"""The library for scripts: its manual runs, also while the manager is killed."""

import inspect
import os
import pickle
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from flamenco_p2p import AsyncFarm, AsyncJob, Farm, FarmError, Job
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.library import script_submission
from tests import NO_POWER
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.studio import copy_known_blenders, save_scene
from tests.integration.farm.terminal import LIMIT_S, read_until
from tests.integration.farm.three_nodes import NAMES, three_nodes
from tests.support.embedded import WITH_EMBEDDED

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_nodes")

ECHO = {"message": "Hello", "sleep_duration_seconds": 0}


@pytest.fixture(scope="module")
def scene(tmp_path_factory: pytest.TempPathFactory) -> bytes:
    path = tmp_path_factory.mktemp("scene") / "shot.blend"
    save_scene(path)
    return path.read_bytes()


@pytest.fixture
def idle(tmp_path: Path) -> Iterator[str]:
    """Return the address of a farm without workers."""
    with NodeInAThread(tmp_path / "idle") as node:
        yield node.url


@pytest.mark.blender
def test_the_manual_runs_while_the_manager_is_killed(tmp_path: Path, scene: bytes) -> None:
    manual = (Path(bundled_folder("docs")) / "python.md").read_text("utf-8")
    home = tmp_path / "home"
    home.mkdir()
    copy_known_blenders(home / ".cache")
    (home / "shot.blend").write_bytes(scene)
    manual = manual.replace("shot 7", "shot {7}")  # braces stay text in paths and addresses
    blocks = re.findall(r"```python\n(.*?)```", manual, re.DOTALL)
    with three_nodes(tmp_path, rendering=("ben", "cleo")) as farm:  # either may be the manager
        manager = farm.manager()
        rest = next(name for name in NAMES if name != manager)
        fresh = {"PATH": os.environ["PATH"], "HOME": str(home), **NO_POWER, **WITH_EMBEDDED}
        # The last example connects anew, so it needs a node that still runs.
        switch = f"import os; os.environ['FLAMENCO_P2P_MANAGER'] = {farm.url(rest)!r}"
        (home / "manual.py").write_text("\n".join([*blocks[:-1], switch, blocks[-1]]), "utf-8")
        with subprocess.Popen(
            [sys.executable, "-I", "-u", "-W", "error", "manual.py"], cwd=home, text=True,
            env=fresh | {"FLAMENCO_P2P_MANAGER": farm.url(manager)},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        ) as script:  # fmt: skip
            try:
                read_until(script, " of 2")
                farm.kill(manager)
                output, _ = script.communicate(timeout=LIMIT_S)
            finally:
                script.kill()
        assert script.returncode == 0, output
        assert "Traceback" not in output
        assert "['completed', 'completed']" in output
        names = [job.name for job in Farm(farm.url(rest)).jobs()]
    assert sorted(names) == ["Anna", "Ben", "hello", "shot", "shot {7}"]
    assert len([*(home / "render").rglob("*.png")]) == 2
    assert len([*(home / "frames").rglob("*.png")]) == 3
    assert len([*(home / "copies").rglob("*.png")]) == 2


@pytest.mark.blender
def test_a_submission_continues_at_another_node_if_its_own_is_killed(
    tmp_path: Path, scene: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "shot.blend").write_bytes(scene)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    copy_known_blenders(tmp_path / "cache")
    monkeypatch.setattr(script_submission, "_PROBE_INTERVAL_S", 0.05)
    submit_scene = script_submission.submit_scene
    with three_nodes(tmp_path) as nodes:
        alive = [nodes.processes["anna"].pid]

        def kill_first(*arguments):
            if alive:
                os.kill(alive.pop(), signal.SIGKILL)
            return submit_scene(*arguments)

        monkeypatch.setattr(script_submission, "submit_scene", kill_first)
        farm = Farm(data_dir=tmp_path / "anna")
        job = farm.submit(tmp_path / "shot.blend")
        assert [one.id for one in farm.jobs()] == [job.id]
        assert job.folder is not None
        assert job.folder.is_relative_to(tmp_path / "render")


def test_a_wait_ends_after_its_timeout_and_the_job_continues(idle: str) -> None:
    job = Farm(idle).submit(type="echo-sleep-test", name="slow", settings=ECHO)
    with pytest.raises(TimeoutError, match="“slow” is queued: 0 of 2"):
        job.wait(timeout=0.2)
    assert job.refresh().status == "queued"


def test_a_wait_ends_when_somebody_deletes_the_job(idle: str) -> None:
    farm = Farm(idle)
    job = farm.submit(type="echo-sleep-test", settings=ECHO)
    statuses = []
    for now in job.changes():
        statuses.append(now.status)
        if not now.is_finished:
            farm.job(job.id).delete()
    assert statuses == ["queued", "deleted"]
    assert job.wait().status == "deleted"
    assert job.restore().cancel().wait().status == "canceled"


def test_a_job_in_shared_folders_is_submitted_by_its_settings_alone(idle: str) -> None:
    settings = {
        "blendfile": "{jobs}/a.blend", "render_output_root": "{jobs}/out", "format": "PNG",
        "render_output_path": "{jobs}/out/####", "image_file_extension": ".png", "fps": 24,
    }  # fmt: skip
    job = Farm(idle).submit(settings=settings, frames=[1, 2, 5], metadata={"shot": "7"})
    assert job.settings["render_output_root"] == "{jobs}/out"
    assert (job.total, job.metadata["shot"]) == (3, "7")
    with pytest.raises(FarmError, match="a folder that all machines see"):
        job.fetch("never made")


def test_mistakes_are_named(idle: str) -> None:
    farm = Farm(idle)
    with pytest.raises(TypeError, match="no option “prio”"):
        farm.submit(type="echo-sleep-test", prio=3)  # type: ignore[call-arg]
    with pytest.raises(FarmError, match="mesage"):
        farm.submit(type="echo-sleep-test", settings={"mesage": "x"})
    with pytest.raises(FarmError, match="no job “nothing”"):
        farm.job("nothing")


def test_a_wrong_argument_is_named(idle: str) -> None:
    farm: Any = Farm(idle)
    job = farm.submit(type="echo-sleep-test", settings=ECHO, metadata={"src": Path("a")})
    assert job.metadata["src"] == "a"
    assert {job, farm.job(job.id)} == {job}
    mistakes: dict[str, Callable[[], object]] = {
        "priority must": lambda: farm.submit(priority="50"),
        "name must": lambda: farm.submit(name=7),
        "metadata['shot'] must": lambda: farm.submit(metadata={"shot": 7}),
        "frames must": lambda: farm.submit(frames=[1.5]),
        "settings['message'] must": lambda: farm.submit(settings={"message": ["a"]}),
        "paused must": lambda: farm.submit(paused="no"),
        "not True": lambda: farm.submit(priority=True),
        "after must": lambda: farm.submit(after=7),
        "status must": lambda: farm.jobs(status=["paused"]),
        "task must": lambda: job.log("echo"),
        "timeout must": lambda: job.wait("3"),
        "data_dir=": lambda: type(farm)(Path("folder")),
    }
    for words, mistake in mistakes.items():
        with pytest.raises(TypeError, match=re.escape(words)):
            mistake()
    for topic in ("jobs", "/job", f"/jobs/{job.id[:8]}"):
        with pytest.raises(FarmError, match="no topic"):
            next(farm.events(topic))
    assert next(farm.events(f"/jobs/{job.id}", f"/tasklog/{job.tasks()[0].id}"))


def test_values_are_taken_as_programs_have_them(idle: str) -> None:
    farm: Any = Farm(idle, patience=None)
    defaults = dict.fromkeys(script_submission.SubmitOptions.__annotations__)
    settings = {"message": np.str_("a"), "sleep_duration_seconds": None}
    given = {"type": "echo-sleep-test", "settings": settings, "priority": np.int64(7)}
    job = farm.submit(**defaults | given | {"paused": np.True_})
    assert (job.name, job.priority, job.status) == ("echo-sleep-test", 7, "paused")
    assert job.set_priority(np.uint8(9)).priority == 9
    assert script_submission.frames_text(np.arange(1, 4)) == "1-3"
    assert farm.jobs(status=None) == [pickle.loads(pickle.dumps(job)).refresh()]  # noqa: S301


def test_wrong_values_raise_errors_that_cross_processes(idle: str) -> None:
    farm = Farm(idle)
    for wrong in (
        {"frames": "1-x"}, {"frames": range(10**30)}, {"name": "\udcff"}, {"file": "a\0.blend"},
        {"after": "nothing"}, {"max_machines": -1}, {"priority": 10**5000}, {"way": "other"},
    ):  # fmt: skip
        with pytest.raises(FarmError) as raised:
            farm.submit(type="echo-sleep-test", settings=ECHO, **wrong)
        error = raised.value
        copy = pickle.loads(pickle.dumps(error))  # noqa: S301
        assert (type(copy), str(copy), vars(copy)) == (type(error), str(error), vars(error))


def test_a_wait_names_the_job_that_holds_up_a_chain(
    idle: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TZ", "UTC")  # the node would read the file of a named zone in its loop
    farm, echo = Farm(idle), {"type": "echo-sleep-test", "settings": ECHO}
    first = farm.submit(**echo, name="first", owner="ben", not_before=timedelta(hours=1))
    second = farm.submit(**echo, after=first)
    third = farm.submit(**echo, after=[second.id], not_before="tomorrow 8pm")
    assert (first.data["owner"], [*first.data["conditions"]]) == ("ben", ["not_before"])
    with pytest.raises(TimeoutError):
        third.wait(0, give_up=True)
    assert first.cancel().wait(0).status == "canceled"
    with pytest.raises(TimeoutError, match="“first”, which was canceled"):
        farm.wait([first, second], 0)
    assert "“first”, which was canceled" in caplog.text
    with pytest.raises(FarmError, match="“first” must be completed first, but was canceled"):
        third.wait(give_up=True)
    paused = farm.submit(**echo, paused=True)
    with pytest.raises(FarmError, match="“first”, which was canceled"):
        farm.wait([paused, second], 5, give_up=True)
    paused.cancel()
    with pytest.raises(TypeError, match="after is given twice"):
        farm.submit(**echo, after=third, conditions={"after": [{"job_id": second.id}]})
    with pytest.raises(TypeError, match=r"list of jobs.*'first'"):
        farm.wait("first")
    for job in (second, third):
        farm.job(job.id).cancel()
    assert [job.status for job in farm.wait(iter((second, third)))] == ["canceled"] * 2


def test_a_tilde_is_the_home_folder(
    idle: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    settings = {
        "blendfile": "~/a.blend", "render_output_path": "~/out/####", "format": "PNG",
        "image_file_extension": ".png", "fps": 24,
    }  # fmt: skip
    job = Farm(idle).submit(settings=settings, frames=1, output="~/out")
    assert job.settings["render_output_root"] == str(tmp_path / "out")
    assert job.settings["blendfile"] == str(tmp_path / "a.blend")


def test_a_pasted_address_works_or_gets_a_remedy(idle: str) -> None:
    job = Farm(f"{idle}/api/v3/").submit(type="echo-sleep-test", settings=ECHO)
    for page in ("app/jobs?a#b", f"jobs/{job.id}", "machines"):
        assert [one.id for one in Farm(f"{idle}/{page}").jobs()] == [job.id]
    for address, words in (
        ("127.0.0.1:abc", "Write it as"),
        (f"{idle}/other", "only its host and port"),
        (idle.replace("http:", "https:"), "with http://"),
    ):
        with pytest.raises(FarmError, match=words):
            Farm(address)


def test_a_wait_that_times_out_says_that_no_node_answers(tmp_path: Path) -> None:
    with NodeInAThread(tmp_path / "node") as node:
        job = Farm(node.url).submit(type="echo-sleep-test", settings=ECHO)
    with pytest.raises(TimeoutError, match="no node of the farm answers"):
        job.wait(timedelta(seconds=0.5))


def test_an_address_without_a_node_fails_at_once_unless_another_one_answers(idle: str) -> None:
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{unused.getsockname()[1]}"
        with pytest.raises(FarmError, match=f"No node answers at http://{address}"):
            Farm(address, patience=LIMIT_S)
        assert Farm([address, idle]).status()


def test_a_loop_over_events_that_is_left_leaves_no_thread(idle: str) -> None:
    for event in Farm(idle).events():
        assert event.name == "connected"
        break
    assert "flamenco-p2p" not in {thread.name for thread in threading.enumerate()}


def test_both_forms_have_the_same_methods_and_parameters() -> None:
    def methods(kind: type) -> dict[str, list[str]]:
        found = inspect.getmembers(kind, inspect.isfunction)
        public = {name: one for name, one in found if name == "__init__" or name[0] != "_"}
        return {name: [*inspect.signature(one).parameters] for name, one in public.items()}

    assert methods(Farm) == methods(AsyncFarm)
    assert methods(Job) | {"__init__": []} == methods(AsyncJob) | {"__init__": []}
