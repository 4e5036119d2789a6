"""The parts of a random scene that decide which files it writes, and under which names."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from random import Random

import bpy
from in_blender import add_compositor, add_file_output, strips
from random_scene import IS_5, Scene, copy_view, cuts, stereo

BEFORE = ("render_pre", "frame_change_pre", "frame_change_post")
AFTER = ("render_post", "render_write")
HANDLER = """import bpy, os
def write(path, text, mode="w"):
    path = bpy.path.abspath(path)
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, mode) as file:
        file.write(text)
def handle(scene, *_):
    frame, render = scene.frame_current, scene.render
    if scene.name == {scene!r}:
        {line}
bpy.app.handlers.{moment}.append(handle)
"""


def add_handler(made: Scene, moments: tuple[str, ...], *lines: str) -> None:
    """Let a script run one of some lines at one of some moments."""
    line, moment = map(made.random.choice, (lines, moments))
    script = bpy.data.texts.new(f"output_{len(bpy.data.texts)}.py")
    script.write(HANDLER.format(scene=made.scene.name, line=line, moment=moment))
    script.use_module = True


def plain_path(made: Scene) -> None:
    """Choose the output path."""
    paths = ("//out/", "//out/f_", "//shot.##.left", "//a/b ü/###_x", "//out/f_####.png")
    made.scene.render.filepath = made.random.choice(paths)


def template(made: Scene) -> None:
    """Name files after the cameras of markers, and more. In Blender 3.4, the braces are text."""
    cuts(made)
    paths = ("//out/{camera_name}/", "//{scene_name}/{camera_name}_##", "//{blend_name}_{fps}/")
    made.scene.render.filepath = made.random.choice(paths)


def no_extension(made: Scene) -> None:
    """Turn File Extensions off."""
    made.scene.render.use_file_extension = False


def path_by_script(made: Scene) -> None:
    """Let a script set the output path."""
    add_handler(
        made, (*BEFORE, "render_init"),
        'render.filepath = "//named/" + scene.name',
        'render.filepath = bpy.path.abspath("//whole/f_")',
    )  # fmt: skip


def path_by_frame(made: Scene) -> None:
    """Let a script set the output path for each frame, or from a marker on."""
    made.scene.timeline_markers.new("chair", frame=made.frames[1])
    add_handler(
        made, BEFORE,
        'render.filepath = "//take %d/f_" % (frame % 3)',
        'if frame == scene.timeline_markers["chair"].frame: render.filepath = "//out/chair_"',
    )  # fmt: skip


def side_files(made: Scene) -> None:
    """Let a script write files, of which some are empty."""
    add_handler(
        made, ("render_pre", *AFTER),
        'write("//labels/%d.txt" % frame, "x" * (frame % 3))',
        'write("//frame_%d.json" % frame, str(frame))',
        'write("//all.csv", "%d," % frame, "a")',
        'one = bpy.data.images.new("", 2, 2); one.file_format = "PNG"; '
        'one.filepath_raw = "//mask_%d.png" % frame; one.save()',
    )  # fmt: skip


def node_by_script(made: Scene) -> None:
    """Let a script set the folder of a File Output node."""
    add_file_output(*add_compositor(made.scene), "//unused/", "depth_")
    tree, name = ("compositing_node_group", "directory") if IS_5 else ("node_tree", "base_path")
    add_handler(made, BEFORE, f'scene.{tree}.nodes["File Output"].{name} = "//p/%d/" % (frame % 2)')


def strip_with_node(made: Scene) -> None:
    """Show another scene, which has a File Output node, in a strip."""
    if not made.scene.render.use_multiview:  # Blender 3.4 crashes
        other = bpy.data.scenes.new("shot")
        copy_view(made, other)
        other.render.resolution_x = other.render.resolution_y = 24
        other.eevee.taa_render_samples = 1
        for name in ("date", "render_time", "filename"):
            setattr(other.render, f"use_stamp_{name}", False)
        add_file_output(*add_compositor(other), "//of strip/", "p_####")
        strips(made.scene).new_scene("shot", other, 7, made.frames[0])


def video(made: Scene) -> None:
    """Save a video without loss, perhaps for each eye."""
    render = made.scene.render
    if made.scene.animation_data:  # the size may change, which no video can show
        return
    if made.random.random() < 0.4 and not len(strips(made.scene)):
        stereo(made)
    if IS_5:
        render.image_settings.media_type = "VIDEO"
    render.image_settings.file_format, render.image_settings.color_mode = "FFMPEG", "RGB"
    render.ffmpeg.format, render.ffmpeg.codec = "MKV", "FFV1"
    render.image_settings.color_depth = "8"
    if not render.use_file_extension:  # Blender then adds nothing to a folder
        render.filepath += "film"


def overwrite_off(made: Scene) -> None:
    """Go on with a render of which a frame exists."""
    render = made.scene.render
    if render.is_movie_format or bpy.data.texts or "{" in render.filepath:
        return  # Blender then looks for other names than it saves
    render.use_overwrite = False
    has_views = render.use_multiview and render.image_settings.views_format == "INDIVIDUAL"
    for view in ("left", "right") if has_views else ("",):
        path = Path(render.frame_path(frame=made.frames[-1], view=view))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("an earlier frame")


def overrides(made: Scene) -> None:
    """Choose overrides for the job."""
    choices = {"render.resolution_x": 66, "render.fps": 12, "view_settings.gamma": 1.5}
    if not bpy.data.texts:
        choices["render.filepath"] = "//overridden/f_"
    chosen = dict(made.random.sample([*choices.items()], 2))
    (made.folder / "overrides.json").write_text(json.dumps(chosen))


PARTS = (
    *(template, no_extension, path_by_script, path_by_frame, side_files, node_by_script),
    *(strip_with_node, video, overwrite_off, overrides),
)


def choose_outputs(random: Random) -> list[Callable[[Scene], None]]:
    """Return the last functions that make a scene, in their order."""
    return [plain_path, *(part for part in PARTS if random.random() < 0.22)]
