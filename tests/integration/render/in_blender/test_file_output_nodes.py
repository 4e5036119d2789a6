"""Files of File Output nodes are saved next to the frames, in old and new versions of Blender."""

from pathlib import Path

import pytest

from flamenco_p2p.farm.files import TaskFolders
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
