"""Nodes as separate processes, one per module or per test, and scenes shared by all tests."""

import asyncio
import sys
from asyncio.subprocess import Process
from collections.abc import Awaitable, Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.distribution.installation import program_command
from flamenco_p2p.worker import capacity
from flamenco_p2p.worker.blender.devices import ask_for_devices
from flamenco_p2p.worker.programs import find_blenders
from tests.integration.farm.studio import patiently
from tests.integration.farm.terminal import Farm, smaller_scene
from tests.support import forked_children
from tests.support.forked_blender import (
    stand_in_for_installed,
    stand_ins_for_embedded,
    using_embedded,
    using_installed,
)
from tests.support.forked_nodes import MODULES, STARTER, starter
from tests.support.forks import Fork
from tests.support.projects.blenders import BOTH, NEW, make


def _remember_devices() -> None:
    """Ask the Blenders once. Nodes of short tests would each begin to ask."""
    asyncio.run(ask_for_devices(asyncio.run(find_blenders())))


@pytest.fixture(scope="session")
def installed_stand_in() -> Iterator[Path | None]:
    with stand_in_for_installed() as folder:
        with using_installed(folder):
            _remember_devices()
        yield folder


@pytest.fixture(scope="session")
def embedded_stand_ins(installed_stand_in: Path | None) -> Iterator[Path | None]:
    """Return the folder. By now a new `bpy` has named its devices, which the machine remembers."""
    with stand_ins_for_embedded() as folder:
        yield folder


@pytest.fixture(scope="session")
def node_starter() -> Iterator[str | None]:
    if sys.platform != "linux":
        yield None
        return
    with starter() as address:
        yield address


@pytest.fixture(scope="module")
def forked_blender(installed_stand_in: Path | None) -> Iterator[None]:
    """Let the installed Blender start at once in a module; see `support.forked_blender`.

    Name it in `pytestmark`, so that it comes before the module's nodes.
    """
    with using_installed(installed_stand_in), pytest.MonkeyPatch.context() as patch:
        if installed_stand_in is not None:  # no search of all processes finds a child of a stand-in
            patch.setattr(capacity, "_LAUNCHER_BYTES", 0)
        yield


@pytest.fixture(scope="module")
def forked_bpy(embedded_stand_ins: Path | None) -> Iterator[None]:
    """Do the same for the embedded Blender."""
    with using_embedded(embedded_stand_ins):
        yield


@pytest.fixture(scope="module")
def forked_nodes(node_starter: str | None) -> Iterator[None]:
    """Do the same for nodes and commands; `tests.support.forked_nodes` has the limits."""
    with pytest.MonkeyPatch.context() as patch:
        if node_starter is not None:
            patch.setenv(STARTER, node_starter)
        yield


@pytest.fixture
def forked_own_nodes(node_starter: str | None, monkeypatch: pytest.MonkeyPatch) -> None:
    """Fork the nodes that a command in this process starts for itself, as `demo` does."""
    usual = asyncio.create_subprocess_exec

    def start(*argv: str, **options: Any) -> Awaitable[Process]:
        if node_starter is None or argv[:4] != program_command():
            return usual(*argv, **options)
        return forked_children._fork(sys.executable, *argv[2:], **options)

    def at_its_server(server: str, argv: Sequence[str], **options: Any) -> Fork:
        return Fork(node_starter if argv[2] in MODULES else server, argv, **options)

    monkeypatch.setattr(asyncio, "create_subprocess_exec", start)
    monkeypatch.setattr(forked_children, "Fork", at_its_server)


@pytest.fixture
def new_processes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start the nodes and commands of a test as usual, although its module forks them."""
    monkeypatch.delenv(STARTER, raising=False)


@pytest.fixture
def stopped(tmp_path: Path) -> Iterator[Farm]:
    farm = Farm(tmp_path)
    yield farm
    if farm.node is not None:
        farm.stop()


@pytest.fixture
def started(stopped: Farm) -> Farm:
    """Return a farm with a node of its own, which the test may stop."""
    stopped.start()
    return stopped


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    farm = Farm(tmp_path_factory.mktemp("shared"))
    try:
        farm.start()
        yield farm
    finally:
        if farm.node is not None:
            farm.stop()


@pytest.fixture
def farm(shared: Farm, tmp_path: Path) -> Iterator[Farm]:
    """Return the farm of the module; afterwards, delete the test's jobs and tags."""
    shared.folder = tmp_path
    yield shared
    with shared.api() as api:
        for tag in api.get("/worker-mgt/tags")["tags"]:
            shared.run("tags", "delete", tag["id"], "--yes")
        jobs = api.get("/jobs")["jobs"]
        if left := [job["id"] for job in jobs if "delete_requested_at" not in job]:
            shared.run("delete", *left, "--for-good", "--yes")
        patiently(lambda: not api.get("/jobs")["jobs"])


@pytest.fixture(scope="session")
def small_scene(installed_stand_in: Path | None, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the example scene with few pixels, so that it renders quickly."""
    with using_installed(installed_stand_in):
        return smaller_scene(tmp_path_factory.mktemp("small"), percent=10)


@pytest.fixture(scope="session", params=BOTH)
def projects(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with a project and unusual scenes, made by an old and by a new Blender."""
    folder = tmp_path_factory.mktemp("made")
    scripts = ("make_project", "make_oddities", "make_warnings", "make_views", "list_paths")
    using, stand_in = using_installed, "installed_stand_in"
    if request.param == NEW:
        using, stand_in = using_embedded, "embedded_stand_ins"
    with using(request.getfixturevalue(stand_in)):
        make(request.param, folder, *scripts)
    return folder
