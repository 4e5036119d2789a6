"""Fixtures for several tests of the worker: Blenders, and a small scene for each of them."""

import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.worker import capacity
from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.embedded import EMBEDDED_BLENDER
from tests.support.forked_blender import OPTIONS, forking
from tests.support.projects.blenders import BOTH
from tests.support.versions import embedded_version, installed_version

_MAKE_SCENE = """
import bpy, sys
scene = bpy.context.scene
scene.render.engine = "CYCLES"
scene.cycles.samples = 1
scene.cycles.use_denoising = False
scene.render.resolution_x, scene.render.resolution_y = 64, 36
scene.render.resolution_percentage = 100
scene.render.use_overwrite = False
scene.view_settings.view_transform = "Standard"  # a new Blender need not read colour tables
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""


@pytest.fixture(scope="session")
def installed_blender() -> BlenderProgram:
    """Return the Blender in PATH."""
    path = shutil.which("blender")
    if path is None:
        pytest.skip("Blender is not installed")
    return BlenderProgram(installed_version(), "installed", (path,), path)


@pytest.fixture(scope="session")
def embedded_blender() -> BlenderProgram:
    """Return the Blender of the `bpy` wheel, with our command line."""
    argv = EMBEDDED_BLENDER
    return BlenderProgram(embedded_version(), "embedded", argv, "bpy")


@pytest.fixture(scope="session")
def forked_installed(installed_blender: BlenderProgram) -> Iterator[BlenderProgram]:
    """Return the installed Blender as one that starts at once; see `support.forked_blender`."""
    with ExitStack() as stack:
        argv = stack.enter_context(forking(installed_blender.argv))
        yield structs.replace(installed_blender, argv=argv)


@pytest.fixture(scope="session")
def forked_embedded(embedded_blender: BlenderProgram) -> Iterator[BlenderProgram]:
    """Return the embedded Blender as one that starts at once."""
    with forking(embedded_blender.argv) as argv:
        yield structs.replace(embedded_blender, argv=argv)


@pytest.fixture(scope="module", params=BOTH)
def forked(request: pytest.FixtureRequest) -> BlenderProgram:
    """Return each of the two Blenders that start at once."""
    return request.getfixturevalue(f"forked_{request.param}")


@pytest.fixture
def program(
    request: pytest.FixtureRequest, forked: BlenderProgram, monkeypatch: pytest.MonkeyPatch
) -> BlenderProgram:
    """Return each Blender: forked, unless the test has `not_forked` or the parameter "first new".

    With the latter, only the first start is a usual one, for a test that sends it signals.
    """
    how = getattr(request, "param", "forked")
    if how == "forked":
        if sys.platform == "linux":  # no search of all processes finds a child of a stand-in
            monkeypatch.setattr(capacity, "_LAUNCHER_BYTES", 0)
        return forked
    new: BlenderProgram = request.getfixturevalue(f"{forked.kind}_blender")
    if how == "new":
        return new
    mark = request.getfixturevalue("tmp_path") / "has started"
    script = (
        f'mkdir "$0" 2>/dev/null && exec {shlex.join(new.argv)} "$@"; '
        f'exec {shlex.join(forked.argv)} "$@"'
    )
    return structs.replace(new, argv=("sh", "-c", script, str(mark)))


@pytest.fixture(scope="session")
def small_scene(forked_installed: BlenderProgram, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a scene that renders in milliseconds and does not overwrite files.

    The installed Blender has saved it.
    """
    folder = tmp_path_factory.mktemp("scene")
    script = folder / "make.py"
    script.write_text(_MAKE_SCENE, encoding="utf-8")
    file = folder / "scene.blend"
    argv = [*forked_installed.argv, *OPTIONS, "--python", str(script), "--", str(file)]
    subprocess.run(argv, check=True, capture_output=True, timeout=60)
    return file
