"""The parts of a random scene that decide which files it writes, and under which names."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import bpy
from in_blender import add_compositor, add_effect, add_file_output, strips
from random_scene import IS_5, Scene, copy_view, cuts, stereo

HAS_EFFECTS = bpy.app.version >= (5, 3)
PROJECT = """schema_version = 1
name = "A: film"
variables = [
    { name = "renders", type = "STRING", subtype = "FILEPATH", value = "//all renders" },
    { name = "artist", type = "STRING", subtype = "NONE", value = "Ann/{Bo}" },
    { name = "take", type = "INTEGER", value = 7 },
]
"""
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
    node = add_file_output(*add_compositor(made.scene), "//unused/", "depth_")
    tree = f"bpy.data.node_groups[{node.id_data.name!r}]" if IS_5 else "scene.node_tree"
    name = "directory" if IS_5 else "base_path"
    add_handler(made, BEFORE, f'{tree}.nodes["File Output"].{name} = "//p/%d/" % (frame % 2)')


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


def nodes_tree(made: Scene) -> tuple[Any, Any]:
    """Return a tree of the scene's compositor, and the rendered picture in it."""
    if HAS_EFFECTS:
        return add_effect(made.scene, brightens=made.random.random() < 0.5)
    tree = made.scene.compositing_node_group
    if tree is None:
        return add_compositor(made.scene)
    layers = tree.nodes.new("CompositorNodeRLayers")
    layers.scene = made.scene
    return tree, layers.outputs[0]


def effects(made: Scene) -> None:
    """Add effects, of which some save files, some are turned off, and any is selected."""
    stack = made.scene.compositor_effects
    for number in range(made.random.randint(1, 3)):
        tree, picture = nodes_tree(made)
        if made.random.random() < 0.6:
            add_file_output(tree, picture, f"//effect {number}/", "e_")
        stack[-1].enable_for_render = made.random.random() < 0.8
        stack[-1].enable_for_preview = made.random.random() < 0.5
    stack.active = made.random.choice([*stack])


def variables(made: Scene) -> tuple[list[str], list[str]]:
    """Return beginnings of paths, and names. Since Blender 5.3, the scene gets a project."""
    starts = ["//", "{blend_dir}/", "{blend_dir_lib}"]
    names = ["{blend_name}", "{blend_name_lib}", "{scene_name}", "{camera_name}", "{fps:##.#}"]
    names += ["{resolution_x:####}", "{{x}}"]
    if HAS_EFFECTS:
        (made.folder / ".blender_project").mkdir(exist_ok=True)
        (made.folder / ".blender_project/project.toml").write_text(PROJECT)
        starts += ["{project_root}/", "{project_root}/", "{renders}/"]
        names += ["{project_name}", "{take:###}", "{artist}"]
    return starts, names


def more_templates(made: Scene) -> None:
    """Use any variables in the output path."""
    starts, names = variables(made)
    start, folder, name = map(made.random.choice, (starts, names, names))
    made.scene.render.filepath = f"{start}t/{folder}/{name}_"


def node_templates(made: Scene) -> None:
    """Use any variables in the paths of a File Output node."""
    starts, names = variables(made)
    names.append("{node_name}")
    start, folder, name = map(made.random.choice, (starts, names, names))
    if made.random.random() < 0.5 and not made.scene.timeline_markers:
        cuts(made)
    node = add_file_output(*nodes_tree(made), f"{start}n/{folder}", "p_")
    node.file_name = name


def own_colour_space(made: Scene) -> None:
    """Save formats such as OpenEXR in another colour space than the scene's."""
    image = made.scene.render.image_settings
    if image.has_linear_colorspace:
        image.color_management = "OVERRIDE"
        image.linear_colorspace_settings.name = "ACEScg" if IS_5 else "Linear ACEScg"


def output_off(made: Scene) -> None:
    """Turn the Output panel off, so that only File Output nodes save."""
    if not len(strips(made.scene)):  # else the compositor does not run
        add_file_output(*nodes_tree(made), "//only/", "p_")
        made.scene.render.save_output, made.scene.render.use_compositing = False, True


PARTS = (
    *(template, no_extension, path_by_script, path_by_frame, side_files, node_by_script),
    *(strip_with_node, video, overwrite_off, overrides),
)
NEWER = (
    *(((5, 3), effects), ((5, 0), more_templates)),
    *(((5, 0), node_templates), ((5, 2), output_off)),
)


def choose_outputs(random: Random) -> list[Callable[[Scene], None]]:
    """Return the last functions that make a scene, in their order."""
    parts = [plain_path, *(part for part in PARTS if random.random() < 0.22)]
    newer = [part for since, part in NEWER if random.random() < 0.3 and bpy.app.version >= since]
    last = [part for part in parts if part in (overwrite_off, overrides)]
    return [*(part for part in parts if part not in last), *newer, *last]
