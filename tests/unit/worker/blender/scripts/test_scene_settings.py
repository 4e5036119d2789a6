"""Formats and names of output folders have the same meaning in old and new versions of Blender."""

from __future__ import annotations

from pathlib import Path

from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.forked_blender import OPTIONS
from tests.unit.worker.recording_context import RecordingContext

FORMATS = {
    "BMP": "bmp", "CINEON": "cin", "DPX": "dpx", "HDR": "hdr", "IRIS": "rgb", "JPEG": "jpg",
    "JPEG2000": "jp2", "OPEN_EXR": "exr", "OPEN_EXR_MULTILAYER": "exr", "PNG": "png",
    "TARGA": "tga", "TARGA_RAW": "tga", "TIFF": "tif", "WEBP": "webp",
    "EXR": "exr", "JP2": "jp2", "MULTILAYER": "exr", "RAWTGA": "tga", "TGA": "tga",
}  # fmt: skip
NAMES = (
    "[WIP] shot", "sh{ot}", "out{3}", "{scene_name} v1", "{{twice}}", "}{", "shot #1", "100 %d",
    "it's “here” \"there\"", "größe 映画", "-o", "n" * 200,
)  # fmt: skip


async def test_every_format_and_folder_name_works(
    program: BlenderProgram, small_scene: Path, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((program,)))
    args: list[str] = []
    for name in FORMATS:
        args += ["--render-output", f"{tmp_path}/{name}/#", "--render-format", name, "-f", "1"]
    for name in NAMES:
        args += ["-o", f"{tmp_path}/{name}/#", "-F", "PNG", "-f", "1"]
    values = {"exe": "blender", "exeArgs": " ".join(OPTIONS), "blendfile": str(small_scene)}
    await run_command("blender-render", {**values, "args": args}, context)
    expected = [f"{tmp_path}/{name}/1.{extension}" for name, extension in FORMATS.items()]
    assert context.files == expected + [f"{tmp_path}/{name}/1.png" for name in NAMES]
