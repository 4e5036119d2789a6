"""Single Image Render: the tasks together produce the same picture as Blender alone."""

import asyncio
from pathlib import Path

import msgspec
from PIL import Image, ImageChops

from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS
from tests.support.projects.blenders import run_script
from tests.unit.jobtypes.in_this_process import compile_here, settings_of, shipped
from tests.unit.worker.recording_context import RecordingContext

JOB_TYPE = shipped("single_image_render.js")
ROUNDING = 1  # of a colour, as tiles are saved in between


def test_an_image_rendered_in_tiles_is_the_same_image(
    program: BlenderProgram, tmp_path: Path
) -> None:
    run_script(program, "make_images", tmp_path, settings_of(JOB_TYPE))
    images = msgspec.json.decode((tmp_path / "images.json").read_bytes())
    tasks, args = {}, []
    for name, settings in images.items():
        place = {"render_output_path": f"{tmp_path}/farm/{name} {{1}}/######"}
        size = {"tile_size_x": 32, "tile_size_y": 32}
        job = compile_here(JOB_TYPE, settings | place | size)
        tasks[name] = len(job.tasks)
        # One Blender runs all tasks of all jobs; each task chooses its scene first.
        args += [arg for task in job.tasks for arg in task.parameters()["args"]]
        args += ["--python-expr", "import bpy; bpy.ops.wm.revert_mainfile()"]
    assert tasks == {"whole": 5, "half size": 2, "region": 5, "cropped": 5, "in stereo": 1}
    for name in images:
        args += ["--scene", name, "-o", f"{tmp_path}/alone/{name}/#", "-F", "PNG", "-f", "1"]
    values = {"exe": "blender", "exeArgs": " ".join(OPTIONS), "args": args}
    values["blendfile"] = str(tmp_path / "images.blend")
    asyncio.run(
        run_command("blender-render", values, RecordingContext(programs=Programs((program,))))
    )

    for name in images:
        ours = sorted((tmp_path / "farm" / f"{name} {{1}}").glob("*.png"))
        theirs = sorted((tmp_path / "alone" / name).glob("*.png"))
        assert len(ours) == len(theirs) == (2 if name == "in stereo" else 1)
        for one, other in zip(ours, theirs, strict=True):
            with Image.open(one) as farm, Image.open(other) as alone:
                assert farm.size == alone.size, name
                difference = ImageChops.difference(farm.convert("RGBA"), alone.convert("RGBA"))
            assert max(difference.tobytes()) <= ROUNDING, name
