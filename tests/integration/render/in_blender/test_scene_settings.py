"""Formats and names of output folders have the same meaning in old and new versions of Blender."""

import os
from pathlib import Path

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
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


async def test_the_texture_cache_lies_beside_the_copied_files_and_stays_valid(
    forked_embedded: BlenderProgram, small_scene: Path, tmp_path: Path
) -> None:
    image, cached = tmp_path / "files/maps/a.1.png", tmp_path / "files-tx/a.1.png.0-926BDA85.tx"
    for path in (image, cached):
        path.parent.mkdir(parents=True)
        path.touch()
    os.utime(image, (1000, 1000))
    (tmp_path / "tells.py").write_text(
        "import bpy; bpy.app.handlers.render_pre.append(bpy.app.handlers.persistent(lambda *_: "
        "print('cache:', bpy.context.preferences.filepaths.texture_cache_directory, flush=True)))"
    )
    folders = TaskFolders(checkout=f"{tmp_path}/files", outputs=f"{tmp_path}/out")
    context = RecordingContext(programs=Programs((forked_embedded,)), folders=folders)
    values = {
        "exe": "blender", "exeArgs": f"-b -y -P {tmp_path}/tells.py", "blendfile": str(small_scene),
        "args": ["-o", f"{tmp_path}/out/#", "-F", "PNG", "-f", "1"],
    }  # fmt: skip
    await run_command("blender-render", values, context)
    assert f"cache: {cached.parent}" in context.output()
    assert cached.stat().st_mtime == 1000


async def test_the_texture_cache_of_a_machines_preferences_does_not_reach_a_shared_job(
    forked_embedded: BlenderProgram, small_scene: Path, tmp_path: Path
) -> None:
    (tmp_path / "tells.py").write_text(
        "import bpy; folders = bpy.context.preferences.filepaths\n"
        "folders.texture_cache_directory = 'own'\n"
        "bpy.app.handlers.render_pre.append(bpy.app.handlers.persistent(lambda *_: "
        "print('cache:', repr(folders.texture_cache_directory), flush=True)))"
    )
    context = RecordingContext(programs=Programs((forked_embedded,)))
    values = {
        "exe": "blender", "exeArgs": f"-b -y -P {tmp_path}/tells.py", "blendfile": str(small_scene),
        "args": ["-o", f"{tmp_path}/out/#", "-F", "PNG", "-f", "1"],
    }  # fmt: skip
    await run_command("blender-render", values, context)
    assert "cache: ''" in context.output()
