"""Nodes as separate processes, one per module or per test, and scenes shared by all tests."""

from __future__ import annotations

import asyncio
import os
import shlex
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.worker import programs
from flamenco_p2p.worker.blender.devices import ask_for_devices
from tests.forked_blender import forking
from tests.integration.api.requests import eventually
from tests.integration.terminal import LIMIT_S, Farm, smaller_scene
from tests.projects.blenders import BOTH, make

FORKS = """#!/bin/sh
[ "$*" = --version ] && echo Blender {version} && exit
exec {command} "$@"
"""
"""Each submission asks for the version, as that of a script is not remembered."""


@pytest.fixture(scope="session")
def _folder_of_forked_blender(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path | None]:
    if (path := shutil.which("blender")) is None:
        yield None
        return
    installed = asyncio.run(programs.probe_blender("installed", path))
    assert isinstance(installed, programs.BlenderProgram), installed
    script = tmp_path_factory.mktemp("forked") / "blender"
    with forking([path], ("-b", "-y")) as argv:
        version = programs.format_version(installed.version)
        script.write_text(FORKS.format(version=version, command=shlex.join(argv)), "utf-8")
        script.chmod(0o755)
        # Asked here, it is remembered. Nodes of short tests would each begin to ask.
        forked = programs.BlenderProgram(installed.version, "installed", (str(script),), "")
        asyncio.run(ask_for_devices(programs.Programs(blenders=(forked,))))
        yield script.parent


@pytest.fixture(scope="module")
def forked_blender(_folder_of_forked_blender: Path | None) -> Iterator[None]:
    """Let the installed Blender start at once in a module; `tests.forked_blender` has the limits.

    Name it in `pytestmark`, so that it comes before the module's nodes.
    """
    with pytest.MonkeyPatch.context() as patch:
        if _folder_of_forked_blender is not None:
            patch.setenv("PATH", str(_folder_of_forked_blender), prepend=os.pathsep)
        yield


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
    for tag in shared.answer("tags")["tags"]:
        shared.run("tags", "delete", tag["id"], "--yes")
    jobs = shared.answer("jobs")["jobs"]
    if left := [job["id"] for job in jobs if "delete_requested_at" not in job]:
        shared.run("delete", *left, "--for-good", "--yes")
    if jobs:
        eventually(lambda: not shared.answer("jobs")["jobs"], LIMIT_S)


@pytest.fixture(scope="session")
def small_scene(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the example scene with few pixels, so that it renders quickly."""
    return smaller_scene(tmp_path_factory.mktemp("small"), percent=10)


@pytest.fixture(scope="session", params=BOTH)
def projects(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with a project and unusual scenes, made by an old and by a new Blender."""
    folder = tmp_path_factory.mktemp("made")
    scripts = ("make_project", "make_oddities", "make_warnings", "make_views", "list_paths")
    make(request.param, folder, *scripts)
    return folder
