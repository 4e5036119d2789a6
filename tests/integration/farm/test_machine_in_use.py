"""A node renders somebody else's frame, and gives way to the person who touches its machine."""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack, closing
from pathlib import Path
from typing import Final

import psutil
import pytest
from Xlib import X
from Xlib.display import Display
from Xlib.ext import xtest

from flamenco_p2p.worker import process
from tests.bench.many_workers import farm_of
from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.farm.desktops import write_authority, x_server
from tests.integration.farm.studio import (
    NO_VIDEO,
    before_each_frame,
    patiently,
    save_scene,
    studio_in,
)
from tests.support.forked_blender import using_installed
from tests.support.idle_stopwatch import IdleStopwatch

pytestmark = pytest.mark.usefixtures("forked_nodes")

LIMIT_S: Final = 120.0
GIVES_WAY_S: Final = 2.0
SHIFT: Final = 50
WORKS_UNTIL: Final = """
with open({begun!r}, "w") as begun:
    print(os.getpid(), file=begun)
while not os.path.exists({gate!r}):
    pass
"""
"""Makes a frame use the processor until a file exists."""

OTHER_MACHINE: Final = "import socket; socket.gethostname = lambda: 'laptop'"


@pytest.fixture
def desktop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Display]:
    """A display on which somebody can type, and no other sign of people."""
    for name in ("DBUS_SYSTEM_BUS_ADDRESS", "DBUS_SESSION_BUS_ADDRESS"):
        monkeypatch.setenv(name, f"unix:path={tmp_path / 'no bus'}")
    monkeypatch.delenv("WAYLAND_DISPLAY", raising=False)
    with x_server(tmp_path) as number:
        write_authority(tmp_path / "authority", number)
        monkeypatch.setenv("XAUTHORITY", str(tmp_path / "authority"))
        monkeypatch.setenv("DISPLAY", f":{number}")
        with closing(Display()) as display:
            yield display


def somebody_types(desktop: Display) -> None:
    for event in (X.KeyPress, X.KeyRelease):
        xtest.fake_input(desktop, event, SHIFT)
    desktop.sync()


def submits_from_a_laptop(folder: Path, scene: Path) -> subprocess.Popen[str]:
    """Let Ben submit a scene of one frame from his laptop."""
    (folder / "laptop").mkdir()
    (folder / "laptop" / "sitecustomize.py").write_text(OTHER_MACHINE)
    paths = os.pathsep.join([str(folder / "laptop"), *sys.path])
    return subprocess.Popen(
        [sys.executable, "-m", "flamenco_p2p.cli", "submit", str(scene), "--wait", "--json",
         "--frames", "1", *NO_VIDEO, "--output", str(folder / "frames")],
        stdout=subprocess.PIPE, text=True,
        env=os.environ
        | {"FLAMENCO_P2P_DATA_DIR": str(folder / "node"), "LOGNAME": "ben", "PYTHONPATH": paths},
    )  # fmt: skip


def workers_of_a_job(farm: Farm) -> set[str]:
    """Submit a job of which two machines can do tasks at once; return who did them."""
    patiently(lambda: len(farm.get("/worker-mgt/workers")["workers"]) == 2, LIMIT_S)
    settings = {"message": "hi", "sleep_duration_seconds": 3, "sleep_repeats": 4}
    job = farm.submit(settings=settings)["id"]
    patiently(lambda: farm.job(job)["status"] == "completed", LIMIT_S)
    return {farm.task(task["id"])["worker"]["id"] for task in farm.tasks(job)}


async def types_on(desktop: Display) -> None:
    """Type until cancelled."""
    while True:
        await asyncio.to_thread(somebody_types, desktop)
        await asyncio.sleep(0.2)


async def test_a_laptop_on_which_its_owner_types_works_with_a_spare_desktop_at_once(
    tmp_path: Path, desktop: Display
) -> None:
    async with asyncio.TaskGroup() as group, AsyncExitStack() as stack:
        stack.callback(group.create_task(types_on(desktop)).cancel)
        nodes = await farm_of(2, tmp_path, stack, worker=True)
        farm = Farm(nodes[0].url)
        stack.callback(farm.close)
        used = await asyncio.to_thread(workers_of_a_job, farm)
    assert len(used) == 2


@pytest.mark.blender
def test_a_frame_of_others_waits_while_somebody_types_and_then_goes_on(
    tmp_path: Path,
    desktop: Display,
    monkeypatch: pytest.MonkeyPatch,
    installed_stand_in: Path | None,
) -> None:
    # With the lowest priority, the frame would never end while other programs use all cores.
    monkeypatch.setattr(process, "give_way", lambda _: None)
    scene, begun, gate = (tmp_path / name for name in ("shot.blend", "begun", "gate"))
    with using_installed(installed_stand_in):
        save_scene(scene, before_each_frame(WORKS_UNTIL.format(begun=str(begun), gate=str(gate))))
    settings = {"worker": True, "use": "idle", "away_after": "4s"}
    with studio_in(tmp_path / "node", **settings) as farm, ExitStack() as stack:
        farm.submit(type="echo-sleep-test", settings={"message": "hi", "sleep_duration_seconds": 0},
                    submitter="anna@desktop")  # fmt: skip
        submitting = stack.enter_context(submits_from_a_laptop(tmp_path, scene))
        stack.callback(submitting.kill)
        eventually(lambda: begun.exists() and begun.read_text().endswith("\n"), LIMIT_S)
        blender = psutil.Process(int(begun.read_text()))

        stopwatch = IdleStopwatch()
        somebody_types(desktop)
        eventually(lambda: blender.status() == psutil.STATUS_STOPPED, LIMIT_S)
        assert stopwatch.read_s() < GIVES_WAY_S
        used = blender.cpu_times()[:2]
        eventually(lambda: farm.get("/worker-mgt/workers")["workers"], LIMIT_S)
        (worker,) = farm.get("/worker-mgt/workers")["workers"]
        eventually(lambda: "availability" in farm.get(f"/worker-mgt/workers/{worker['id']}"))
        shown = farm.get(f"/worker-mgt/workers/{worker['id']}")
        assert shown["availability"] == {"takes": "own", "reason": "in use"}
        assert blender.cpu_times()[:2] == used

        gate.touch()
        output, _ = submitting.communicate(timeout=LIMIT_S)
        assert submitting.returncode == 0
        (task,) = (one for one in farm.tasks(json.loads(output)["id"]) if "render" in one["name"])
        attempts = farm.ask("GET", f"/api/p2p/v1/tasks/{task['id']}/attempts").json()["attempts"]
        assert [attempt["outcome"] for attempt in attempts] == ["completed"]
    assert len(list((tmp_path / "frames").rglob("*.png"))) == 1
