"""Find where *Render Animation* saves the files of a scene, as settings of a job.

Blender itself names the frames, so its rules for `//` and `#` are not repeated here.
"""

# Paths are texts: symlinks stay as the artist knows them, and there may be many names.
# ruff: noqa: PTH100, PTH110, PTH116, PTH117, PTH118, PTH119, PTH120, PTH122, TID251

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent import futures
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from threading import Thread
from typing import Any
from urllib.parse import urlencode

from ...common.formats.path_templates import PathTemplates, safe_name
from ...common.formats.prefixes import shared_length
from ..scene.compositor import nodes as compositor_nodes
from ..scene.saved_files import extension_of, node_files, node_path, path_names_file, view_suffixes
from ..scene.sequencer import all_strips, renders_sequencer

_PROBE = 1_234_567  # a frame whose number is recognised in a path
_DEFAULT_DIGITS = 4  # of frame numbers in a name without "#"
VIDEO_FRAMES = " (farm frames)"  # ends the name of the folder for the frames of a video
NODE_FOLDERS = "node_folders"  # job types with this setting tell machines where nodes save
_PATIENCE_S = 3.0  # after this time, a drive counts as not answering
_looks: dict[frozenset[str], futures.Future[str]] = {}  # these checks of folders still hang
_SAVING = re.compile(r"""filepath|base_path|\.directory|abspath|["']//""")


class BadOutputPath(Exception):
    """Tells that a job cannot save there. Its arguments are the problem and the remedy."""


@dataclass(frozen=True)
class NodeOutput:
    """Describes the files that a File Output node saves."""

    named: str  # its path as the artist typed it
    path: str  # its folder, up to the first variable of a render; absolute if that is possible here
    files: tuple[str, ...]  # the paths that have no such variable, with `#` for digits
    rest: str = ""  # of its folder, as a template that begins with a slash


@dataclass(frozen=True)
class SceneOutput:
    """Describes all files that a render of a scene saves."""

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
    only_passes: bool = False  # the Output panel is turned off, so no frame is saved

    @property
    def shown_path(self) -> str:
        """The path for the panel; with several views or cameras, that of the first one."""
        if self.only_passes:
            return os.path.join(os.path.dirname(self.pattern), "")
        return self.files[0][1] if self.files else self.video or self.pattern + self.extension

    @property
    def settings(self) -> dict[str, Any]:
        """The settings that make a job save its files there; its type may lack some of them."""
        videos = (self.files or [(0, self.video)]) if self.video else ()
        video = dict.fromkeys(self.name_of(path) for _, path in videos)
        files = () if self.video else self.files
        rules = {"root": self.folder, "project": self.project, "template": self.template}
        rules["only_passes"] = "1" if self.only_passes else ""
        # The first two signs stay, as a server of Windows must not look like Blender's `//`.
        rules = {
            key: text[:2] + text[2:].replace(os.sep, "/") for key, text in rules.items() if text
        }
        return {
            **({"fps": 0} if self.only_passes else {}),  # no video
            "render_output_root": self.folder,
            "render_output_path": self.pattern,
            "overwrite": self.overwrite,
            "video_folder": os.path.dirname(self.video),
            NODE_FOLDERS: urlencode(self.node_folders),
            "other_files": "\n".join((*video, *self.passes)),
            "frame_files": "\n".join(f"{frame} {self.name_of(path)}" for frame, path in files),
            "output_rules": urlencode(rules) if self.project else "",
            "no_extension": self.no_extension,
        }

    def name_of(self, path: str) -> str:
        """Return a path relative to `folder`, with slashes."""
        return _below(path, self.folder)


def output_of(
    bpy: Any,
    scene: Any,
    *,
    with_nodes: bool,
    frames: Sequence[int] = (),
    patience_s: float = _PATIENCE_S,
) -> SceneOutput:
    """Return a scene's output. `with_nodes`: the job can follow its File Output nodes.

    `frames`: those of the job in ascending order, if they are not the scene's. Raises
    `BadOutputPath`.
    """
    if not with_nodes:
        return _frames_output(scene, frames, with_nodes=False)
    render = scene.render
    templates = PathTemplates(bpy.app.version, bpy.data.filepath)
    nodes = [_node_output(bpy, templates, owner, node) for owner, node in _file_output_nodes(scene)]
    node_folders = [node.path for node in nodes if os.path.isabs(node.path)]
    # Without such nodes, or with strips, Blender would refuse to render; the job saves its frames.
    if node_folders and not (getattr(render, "save_output", True) or renders_sequencer(scene)):
        project = os.path.dirname(bpy.data.filepath)
        unused = os.path.join(node_folders[0], "unsaved_####")
        output = SceneOutput(node_folders[0], unused, project=project, only_passes=True)
    else:
        output = _frames_output(scene, frames, with_nodes=True)
        output = _with_all_names(bpy, templates, scene, output)
    folders = {output.folder, *(os.path.dirname(path) for _, path in output.files)}
    if os.path.isabs(start := bpy.path.abspath(templates.split(output.template)[0])):
        folders.add(os.path.abspath(os.path.dirname(start)))
    root = os.path.commonpath([*folders])
    if output.project and _may_save_files(bpy.data.texts):
        root = _in_time({root, output.project}, patience_s) or root  # scripts may save anywhere
    return with_node_outputs(replace(output, folder=root), nodes, templates.escape, patience_s)


def _frames_output(scene: Any, frames: Sequence[int], *, with_nodes: bool) -> SceneOutput:
    """Return where a scene saves its own frames or video. Raises `BadOutputPath`."""
    render = scene.render
    try:
        render.frame_path()
    except RuntimeError as error:
        why = str(error).strip().rpartition("\n- ")[2]
        problem = f"Blender cannot use the output path “{render.filepath}”: {why}"
        remedy = "Correct the path in Blender. For a brace itself, write {{ or }}."
        raise BadOutputPath(problem, remedy) from None
    return read_scene_output(
        partial(_video_path, scene, frames)
        if render.is_movie_format
        else lambda frame: render.frame_path(frame=frame),
        render.file_extension if render.use_file_extension or not with_nodes else "",
        is_video=render.is_movie_format,
        overwrite=render.use_overwrite,
    )


def _video_path(scene: Any, frames: Sequence[int], _frame: int) -> str:
    """Return the path of a job's video.

    A video of other frames than the scene's is named for its own first and last one.
    """
    path = str(scene.render.frame_path())
    named = os.path.basename(scene.render.filepath)
    whole = range(scene.frame_start, scene.frame_end + 1, scene.frame_step)
    if not frames or (frames[0], frames[-1], len(frames)) == (whole[0], whole[-1], len(whole)):
        return path
    hashes = re.findall("#+", named)
    digits = len(hashes[-1]) if hashes else _DEFAULT_DIGITS
    old = f"{scene.frame_start:0{digits}d}-{scene.frame_end:0{digits}d}"
    if os.path.basename(path).count(old) <= named.count(old):  # its name has no range
        return path
    before, _, after = path.rpartition(old)
    return f"{before}{frames[0]:0{digits}d}-{frames[-1]:0{digits}d}{after}"


def _may_save_files(texts: Any) -> bool:
    """Return whether scripts seem to name or write files; those of rigs do not.

    If one does so after all, its files arrive beside the frames, and the job says so.
    """
    are_run = any(text.use_module for text in texts)
    return are_run and any(_SAVING.search(text.as_string()) for text in texts)


def _with_all_names(
    bpy: Any, templates: PathTemplates, scene: Any, output: SceneOutput
) -> SceneOutput:
    """Add the names that frames have for each view and camera, to find those that exist."""
    render = scene.render
    project = os.path.dirname(bpy.data.filepath)
    path = output.video or _pattern(lambda frame: render.frame_path(frame=frame))
    cuts = {0: path}
    template = templates.resolve(render.filepath, **_names(bpy, scene))
    template = template if templates.split(template)[1] and not output.video else ""

    def named_for(camera: Any) -> str:
        """Return the output path as it is while this camera is active."""
        sizes = {axis: getattr(render, axis) for axis in ("resolution_x", "resolution_y")}
        values = {axis: size * render.resolution_percentage // 100 for axis, size in sizes.items()}
        values |= {"fps": render.fps / render.fps_base, "camera_name": safe_name(camera.name)}
        text: str = bpy.path.abspath(templates.split(templates.resolve(template, **values))[0])
        return os.path.abspath(text)

    markers = scene.timeline_markers if template and scene.camera else ()
    with_camera = [marker for marker in markers if marker.camera]
    for index, marker in enumerate(sorted(with_camera, key=lambda marker: marker.frame)):
        own = named_for(scene.camera)
        other = named_for(marker.camera)
        # After the part that they share come Blender's number and extension.
        end = shared_length([own, path])
        first_frame = max(0, marker.frame) if index else 0  # the first camera also applies before
        cuts[first_frame] = other.removesuffix(own[end:]) + path[end:]
    if template and render.filepath.startswith("{") and not template.startswith(("{", "//")):
        with suppress(ValueError):  # other machines may have other paths for a shared folder
            # The added sign keeps a slash at the end, which `relpath` would drop.
            template = "//" + os.path.relpath(f"{template}_", templates.escape(project))[:-1]
    views = view_suffixes(scene, render.image_settings)
    files = []
    for first_frame, camera_path in cuts.items():
        stem, extension = os.path.splitext(camera_path)
        files += [(first_frame, stem + view + extension) for view in views]
    return replace(
        output,
        files=() if files == [(0, output.shown_path)] else tuple(files),
        project=project,
        template=template,
        no_extension=not (render.use_file_extension or output.video),
    )


def _names(bpy: Any, scene: Any, node: Any = None) -> dict[str, str]:
    """Return the arguments of `PathTemplates.resolve` for the path of a scene, or of its node."""
    library = (node or scene).id_data.library
    names = {"scene_name": safe_name(scene.name), "node_name": safe_name((node or scene).name)}
    return names | {"library": bpy.path.abspath(library.filepath) if library else ""}


def _pattern(path_of: Callable[[int], str]) -> str:
    """Return the path of frames with `#` for digits. `path_of`: Blender's path for a frame."""
    before, _, after = path_of(_PROBE).rpartition(str(_PROBE))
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


def with_node_outputs(
    output: SceneOutput,
    nodes: Iterable[NodeOutput],
    escape: Callable[[str], str] = str,
    patience_s: float = _PATIENCE_S,
) -> SceneOutput:
    """Return an output whose folder contains the files of File Output nodes, as far as possible."""
    root = output.folder
    folders = {output.folder}
    placed = []
    places = {}
    for node in nodes:
        own = {node.path, *map(os.path.dirname, node.files)}
        places[node.named] = ""
        if all(map(os.path.isabs, own)) and (common := _in_time(folders | own, patience_s)):
            root = common
            folders = folders | own
            placed.append(node)
    for node in placed:
        places[node.named] = (escape(_below(node.path, root)) + node.rest).removeprefix("./")
    passes = {_below(file, root) for node in placed for file in node.files}
    return replace(output, folder=root, node_folders=places, passes=tuple(sorted(passes)))


def _in_time(folders: Iterable[str], patience_s: float) -> str:
    """Call `_common_folder` in a thread, as Blender's window must not hang with a drive."""
    key = frozenset(folders)
    earlier = _looks.pop(key, None)
    if earlier is not None and not earlier.done():
        found = earlier
        patience_s = 0  # the drive still hangs, so the window does not wait again
    else:
        found = futures.Future[str]()
        Thread(target=lambda: found.set_result(_common_folder(key)), daemon=True).start()
    try:
        return found.result(patience_s)
    except futures.TimeoutError:
        _looks[key] = found
        names = " or ".join(f"“{folder}”" for folder in sorted(key))
        problem = f"The drive with {names} does not answer."
        raise BadOutputPath(problem, "Check its connection.") from None


def _common_folder(folders: Iterable[str]) -> str:
    """Return the folder above some others if results can be delivered through it, or else "".

    A delivery follows no link out of its folder, and notices only that folder's disk going away.
    """
    try:
        common = os.path.commonpath([*folders])
        there = _existing(common)
        is_usable = common != os.path.dirname(common) and os.access(there, os.W_OK)
        real = os.path.realpath(common)
        disk = os.stat(there).st_dev
        is_usable = is_usable and all(
            os.path.commonpath([real, os.path.realpath(folder)]) == real
            and os.stat(_existing(folder)).st_dev == disk
            for folder in folders
        )
    except (OSError, ValueError):  # the folders are on different drives, or one is gone
        return ""
    return common if is_usable else ""


def _existing(folder: str) -> str:
    """Return a folder if it exists, or else the nearest one above it that does."""
    while not os.path.exists(folder) and folder != os.path.dirname(folder):
        folder = os.path.dirname(folder)
    return folder


def _file_output_nodes(first: Any) -> Iterator[tuple[Any, Any]]:
    """Yield the nodes that save files for a scene or its strips, each after its own scene."""
    scenes = [first]
    for scene in scenes:  # the list grows by the scenes of strips
        for node in compositor_nodes(scene):
            if node.type == "OUTPUT_FILE" and any(socket.is_linked for socket in node.inputs):
                yield scene, node
        for strip in all_strips(scene) if first.render.use_sequencer else ():
            if strip.type == "SCENE" and not strip.mute and strip.scene not in (None, *scenes):
                scenes.append(strip.scene)


def _node_output(bpy: Any, templates: PathTemplates, scene: Any, node: Any) -> NodeOutput:
    """Return the folder and the files of a File Output node, as far as they are known now."""
    named = node_path(node)
    names = _names(bpy, scene, node)
    path = templates.resolve(named, names["library"]).replace("\\", os.sep)
    files = []
    for file in node_files(node, path):
        stem, unknown = templates.split(templates.resolve(file.stem, **names))
        if not unknown:
            extension = extension_of(file.settings)
            name = stem.removesuffix(extension) if "#" in os.path.basename(stem) else f"{stem}####"
            files.append(os.path.normpath(bpy.path.abspath(name + extension)))
    if path_names_file(node):
        path = os.path.dirname(path)
    # Nodes with the same path share their place, so their own names stay variables.
    folder, rest = templates.split(path)
    if rest:
        folder, name = os.path.split(folder)
        rest = f"/{templates.escape(name)}{rest}".replace(os.sep, "/").rstrip("/")
    return NodeOutput(named, os.path.normpath(bpy.path.abspath(folder)), tuple(files), rest)


def _below(path: str, folder: str) -> str:
    return os.path.relpath(path, folder).replace(os.sep, "/")
