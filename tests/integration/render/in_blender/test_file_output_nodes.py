"""Files of File Output nodes are saved next to the frames, in old and new versions of Blender."""

import shutil
import subprocess
import tomllib
from pathlib import Path

import pytest

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.support.projects.blenders import make
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.each_wheel

ROOT = Path(__file__).parents[4]
FRAMES = (7, 12)


def files_below(folder: Path) -> set[str]:
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}


async def test_passes_are_saved_next_to_the_frames_without_name_conflicts(
    program: BlenderProgram, tmp_path: Path
) -> None:
    project, outputs = tmp_path / "project", tmp_path / "{out} puts"
    project.mkdir()
    make(program, project, "make_passes")
    folders = TaskFolders(checkout=str(project), outputs=str(outputs))
    context = RecordingContext(programs=Programs((program,)), folders=folders)
    frames = ["-o", f"{outputs}/shot/######", "-F", "PNG", "-f", ",".join(map(str, FRAMES))]
    values = {
        "exe": "blender",
        "exeArgs": " ".join(OPTIONS),
        "blendfile": str(project / "passes.blend"),
    }
    await run_command("blender-render", {**values, "args": frames}, context)
    assert files_below(project) == {"passes.blend"}
    assert files_below(outputs / "shot") == {
        name.format(frame)
        for frame in FRAMES
        for name in (
            "{:06}.png", "passes/depth_{:04}.png", "passes/mist_{:02}_a.png",
            "passes 2/depth_{:04}.png", "passes/same{:04}.png", "layers/shot_{:04}.exr",
            "graded/g{:04}.png",
        )
    }  # fmt: skip


def test_a_running_node_of_0_1_0_gets_its_passes_with_the_new_files(
    program: BlenderProgram, tmp_path: Path
) -> None:
    project, outputs = tmp_path / "project", tmp_path / "outputs"
    project.mkdir()
    make(program, project, "make_passes")
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
    in_wheel = settings["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"]
    for package in loader.PACKAGES:
        shutil.copytree(package, tmp_path / "flamenco_p2p" / package.name)
    (tmp_path / "flamenco_p2p/worker").mkdir()
    source = "downloads/for_0_1_0/passes_in_blender.py"
    shutil.copy(ROOT / source, tmp_path / in_wheel[source])

    script = str(tmp_path / "flamenco_p2p/worker/passes_in_blender.py")  # as 0.1.0 calls it
    call = f"import runpy; runpy.run_path({script!r})['save_beside_frames']({str(outputs)!r})"
    render = [project / "passes.blend", "-o", f"{outputs}/shot/######", "-F", "PNG", "-f", "7"]
    subprocess.run([*program.argv, *OPTIONS, "--python-expr", call, *render], check=True)

    assert files_below(project) == {"passes.blend"}
    expected = {"000007.png", "passes/depth_0007.png", "layers/shot_0007.exr"}
    assert files_below(outputs / "shot") >= expected
