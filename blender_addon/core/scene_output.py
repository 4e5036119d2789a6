"""Where *Render Animation* saves the files of a scene, as settings of a job.

Blender itself names the frames, so its rules for `//`, `#` and `{…}` are not repeated here. The
program's `submit` runs this file, too, so it imports nothing of the add-on.
"""

# Paths are texts: symlinks stay as the artist knows them, and there may be many names.
# ruff: noqa: PTH100, PTH110, PTH116, PTH117, PTH118, PTH119, PTH120, PTH122, TID251

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any
from urllib.parse import urlencode

from flamenco_p2p.worker.blender.scripts.compositor import nodes as compositor_nodes

PROBE = 1_234_567  # a frame whose number is recognised in a path
DEFAULT_DIGITS = 4  # of frame numbers in a name without "#"
VIDEO_FRAMES = " (farm frames)"  # ends the name of the folder for the frames of a video
NODE_FOLDERS = "node_folders"  # job types with this setting tell machines where nodes save
_CHANGING = re.compile(r"\{(camera_name|resolution_[xy]|fps)\b")  # variables of templates
_SAVING = re.compile(r"""filepath|base_path|\.directory|abspath|["']//""")
_EXTENSIONS = {
    **{"OPEN_EXR": "exr", "OPEN_EXR_MULTILAYER": "exr", "JPEG": "jpg", "JPEG2000": "jp2"},
    **{"TIFF": "tif", "TARGA": "tga", "TARGA_RAW": "tga", "CINEON": "cin", "IRIS": "rgb"},
}


@dataclass(frozen=True)
class NodeOutput:
    """What a File Output node saves."""

    named: str  # its path as the artist typed it
    path: str  # the same, absolute if that is possible here
    files: tuple[str, ...]  # their paths, with `#` for digits


@dataclass(frozen=True)
class SceneOutput:
    folder: str  # contains all files
    pattern: str  # the path of the frames, with `#` for digits and without an extension
    extension: str = ""  # of the frames; "" for a video
    video: str = ""  # its path
    overwrite: bool = True  # Blender's setting; without it, frames that exist are not rendered
    # The paths of File Output nodes below `folder`, by how the nodes name them; "": elsewhere.
    node_folders: Mapping[str, str] = field(default_factory=dict)
    passes: tuple[str, ...] = ()  # the nodes' files below `folder`, with `#` for digits
    # For views, cameras and other extensions: whole paths of frames or videos, each with the frame
    # from which it applies.
    files: tuple[tuple[int, str], ...] = ()
    project: str = ""  # the folder of the .blend
    template: str = ""  # the output path, if it changes from frame to frame
    no_extension: bool = False

    @property
    def shown_path(self) -> str:
        """The path for the panel; with several views or cameras, that of the first one."""
        return self.files[0][1] if self.files else self.video or self.pattern + self.extension

    @property
    def settings(self) -> dict[str, Any]:
        """The settings that make a job save its files there; its type may lack some of them."""
        videos = (self.files or [(0, self.video)]) if self.video else ()
        video = dict.fromkeys(self.name_of(path) for _, path in videos)
        files = () if self.video else self.files
        rules = {"root": self.folder, "project": self.project, "template": self.template}
        rules = {key: one[:2] + one[2:].replace(os.sep, "/") for key, one in rules.items() if one}
        return {
            "render_output_root": self.folder,
            "render_output_path": self.pattern,
            "overwrite": self.overwrite,
            "video_folder": os.path.dirname(self.video),
            NODE_FOLDERS: urlencode(self.node_folders),
            "other_files": "\n".join((*video, *self.passes)),
            "frame_files": "\n".join(f"{at} {self.name_of(path)}" for at, path in files),
            "output_rules": urlencode(rules) if self.project else "",
            "no_extension": self.no_extension,
        }

    def name_of(self, path: str) -> str:
        """Return a path relative to `folder`, with slashes."""
        return _below(path, self.folder)


def output_of(bpy: Any, scene: Any, *, with_nodes: bool, frames: Sequence[int] = ()) -> SceneOutput:
    """Return a scene's output. `with_nodes`: the job can follow its File Output nodes.

    `frames`: those of the job in ascending order, if they are not the scene's.
    """
    render = scene.render
    output = read_scene_output(
        partial(_video_path, scene, frames)
        if render.is_movie_format
        else lambda frame: render.frame_path(frame=frame),
        render.file_extension if render.use_file_extension or not with_nodes else "",
        is_video=render.is_movie_format,
        overwrite=render.use_overwrite,
    )
    if not with_nodes:
        return output
    output = _with_all_names(bpy, scene, output)
    folders = {output.folder, *(os.path.dirname(path) for _, path in output.files)}
    if os.path.isabs(start := bpy.path.abspath(output.template.partition("{")[0])):
        folders.add(os.path.abspath(os.path.dirname(start)))
    root = os.path.commonpath([*folders])
    if output.project and _may_save_files(bpy.data.texts):
        root = _common_folder({root, output.project}) or root  # scripts may save anywhere in it
    nodes = [_node_output(bpy, node) for node in _file_output_nodes(scene)]
    return with_node_outputs(replace(output, folder=root), nodes)


def _video_path(scene: Any, frames: Sequence[int], _frame: int) -> str:
    """A video of other frames than the scene's is named for its own first and last one."""
    path, named = str(scene.render.frame_path()), os.path.basename(scene.render.filepath)
    whole = range(scene.frame_start, scene.frame_end + 1, scene.frame_step)
    if not frames or (frames[0], frames[-1], len(frames)) == (whole[0], whole[-1], len(whole)):
        return path
    hashes = re.findall("#+", named)
    digits = len(hashes[-1]) if hashes else DEFAULT_DIGITS
    old = f"{scene.frame_start:0{digits}d}-{scene.frame_end:0{digits}d}"
    if os.path.basename(path).count(old) <= named.count(old):  # its name has no range
        return path
    return f"{frames[0]:0{digits}d}-{frames[-1]:0{digits}d}".join(path.rsplit(old, 1))


def _may_save_files(texts: Any) -> bool:
    """Return whether scripts seem to name or write files; those of rigs do not.

    If one does so after all, its files arrive beside the frames, and the job says so.
    """
    are_run = any(text.use_module for text in texts)
    return are_run and any(_SAVING.search(text.as_string()) for text in texts)


def _with_all_names(bpy: Any, scene: Any, output: SceneOutput) -> SceneOutput:
    """Add the names that frames have for each view and camera, to find those that exist."""
    render, project = scene.render, os.path.dirname(bpy.data.filepath)
    views = [""]
    if render.use_multiview and render.image_settings.views_format == "INDIVIDUAL":
        chosen = render.stereo_views if render.views_format == "STEREO_3D" else render.views
        views = [view.file_suffix for view in chosen if view.use]
    path = output.video or _pattern(lambda frame: render.frame_path(frame=frame))
    cuts, template = {0: path}, ""
    if not output.video and bpy.app.version >= (4, 5) and _CHANGING.search(render.filepath):
        stem = os.path.splitext(os.path.basename(bpy.data.filepath))[0]  # a copy has another one
        template = render.filepath.replace("{blend_name}", re.sub("([{}])", r"\1\1", stem))
        template = re.sub(r"^\{blend_dir\}[/\\]?", "//", template)
        markers = [one for one in scene.timeline_markers if one.camera and scene.camera]
        for at, marker in enumerate(sorted(markers, key=lambda one: one.frame)):
            parts = path.rsplit(scene.camera.name, template.count("{camera_name}"))
            name = re.sub(r'[/\\:*?"<>|]', "_", marker.camera.name)
            cuts[max(0, marker.frame) if at else 0] = name.join(parts)
    views = views if len(views) > 1 else [""]
    files = [(at, view.join(os.path.splitext(one))) for at, one in cuts.items() for view in views]
    return replace(
        output,
        files=() if files == [(0, output.shown_path)] else tuple(files),
        project=project,
        template=template,
        no_extension=not (render.use_file_extension or output.video),
    )


def _pattern(path_of: Callable[[int], str]) -> str:
    before, _, after = path_of(PROBE).rpartition(str(PROBE))
    digits = len(path_of(0)) - len(before) - len(after)
    return os.path.abspath(before + "#" * digits + after)


def read_scene_output(
    path_of: Callable[[int], str], extension: str, *, is_video: bool, overwrite: bool
) -> SceneOutput:
    """Return a scene's output. `path_of`: Blender's path for a frame, or for a whole video.

    The frames of a video are rendered by several machines, and wait in a folder beside it.
    """
    if is_video:
        video = os.path.abspath(path_of(0))
        frames = os.path.join(os.path.splitext(video)[0] + VIDEO_FRAMES, "######")
        return SceneOutput(os.path.dirname(video), frames, video=video)
    pattern = _pattern(path_of).removesuffix(extension)
    return SceneOutput(os.path.dirname(pattern), pattern, extension, overwrite=overwrite)


def with_node_outputs(output: SceneOutput, nodes: Iterable[NodeOutput]) -> SceneOutput:
    """Return an output whose folder contains the files of File Output nodes, as far as possible."""
    root, folders = output.folder, {output.folder}
    placed, places = [], {}
    for node in nodes:
        # Templates are resolved while rendering, so only the folder before them is known.
        paths = (os.path.join(node.path, ""), *node.files)
        own = {os.path.dirname(path.partition("{")[0]) for path in paths}
        places[node.named] = ""
        if all(map(os.path.isabs, own)) and (common := _common_folder(folders | own)):
            root, folders = common, folders | own
            placed.append(node)
    places |= {node.named: _below(node.path, root) for node in placed}
    passes = {_below(file, root) for node in placed for file in node.files if "{" not in file}
    return replace(output, folder=root, node_folders=places, passes=tuple(sorted(passes)))


def _common_folder(folders: Iterable[str]) -> str:
    """Return the folder above some others if results can be delivered through it, or else "".

    A delivery follows no link out of its folder, and notices only that folder's disk going away.
    """
    try:
        common = os.path.commonpath([*folders])
        there = _existing(common)
        is_usable = common != os.path.dirname(common) and os.access(there, os.W_OK)
        real, disk = os.path.realpath(common), os.stat(there).st_dev
        is_usable = is_usable and all(
            os.path.commonpath([real, os.path.realpath(one)]) == real
            and os.stat(_existing(one)).st_dev == disk
            for one in folders
        )
    except (OSError, ValueError):  # on other drives, or on one that is gone
        return ""
    return common if is_usable else ""


def _existing(folder: str) -> str:
    while not os.path.exists(folder) and folder != os.path.dirname(folder):
        folder = os.path.dirname(folder)
    return folder


def _file_output_nodes(first: Any) -> Iterator[Any]:
    """Yield the nodes that save files when a scene is rendered, with the scenes of its strips."""
    scenes = [first]
    for scene in scenes:  # grows meanwhile
        for node in compositor_nodes(scene):
            if node.type == "OUTPUT_FILE" and any(socket.is_linked for socket in node.inputs):
                yield node
        editor = scene.sequence_editor if first.render.use_sequencer else None
        for strip in getattr(editor, "strips_all", getattr(editor, "sequences_all", ())):
            if strip.type == "SCENE" and not strip.mute and strip.scene not in (None, *scenes):
                scenes.append(strip.scene)


def _node_output(bpy: Any, node: Any) -> NodeOutput:
    is_new = hasattr(node, "directory")  # since Blender 5
    named = node.directory if is_new else node.base_path
    path = bpy.path.abspath(named.replace("\\", os.sep))
    start = os.path.join(path, node.file_name if is_new else "")
    if node.format.file_format == "OPEN_EXR_MULTILAYER":
        parts = [(start if is_new else path, node.format)]
    elif is_new:
        items = node.file_output_items
        parts = [
            (start + one.name, (one if one.override_node_format else node).format) for one in items
        ]
    else:
        slots = node.file_slots
        parts = [(start + one.path, (node if one.use_node_format else one).format) for one in slots]
    files = []
    for stem, settings in parts:
        extension = "." + _EXTENSIONS.get(settings.file_format, settings.file_format.lower())
        name = stem.removesuffix(extension) if "#" in os.path.basename(stem) else f"{stem}####"
        files.append(os.path.normpath(name + extension))
    if not is_new and node.format.file_format == "OPEN_EXR_MULTILAYER":
        path = os.path.dirname(path)
    return NodeOutput(named, os.path.normpath(path), tuple(files))


def _below(path: str, folder: str) -> str:
    return os.path.relpath(path, folder).replace(os.sep, "/")
