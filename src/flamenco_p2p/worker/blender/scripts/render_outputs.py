"""Runs inside Blender: let all files of a render end in the folder that is delivered.

Scripts may set the paths of frames and nodes at any time, so these are read after each group of
handlers. Files that scripts write into the copy of the project are copied. What cannot be as in
Blender alone is printed, for `output_parser`. jobtypes/README.md describes the `outputRules`.

In `frame_change_post`, the scene is only changed if a script has just changed it. Blender evaluates
it again then, and objects that scripts have moved lose their animated visibility.
"""

from __future__ import annotations

import os
import posixpath
import re
import runpy
import shutil
import sys
import types
from collections.abc import Callable, Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from importlib.machinery import SourceFileLoader
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import bpy

# Paths are texts, as they may begin with // or end with a slash.
# ruff: noqa: PTH100, PTH119, PTH120


_AROUND_PICTURES = ("render_pre", "render_post", "render_write")
_ENDS = ("render_complete", "render_cancel")
_EVENTS = {"render_init", *_ENDS, *_AROUND_PICTURES, "frame_change_pre", "frame_change_post"}
_OUTPUTS = "\0"  # in a remembered path: the output folder, which differs from task to task


_settings = types.ModuleType("script")  # unlike `runpy`, a loader keeps the compiled code
_settings.__file__ = str(Path(__file__).with_name("scene_settings.py"))
SourceFileLoader("script", _settings.__file__).exec_module(_settings)
_escape: Callable[[str], str] = _settings.escape_braces
_compositor = runpy.run_path(str(Path(__file__).with_name("compositor.py")))
_paths = runpy.run_path(str(Path(__file__).parents[3] / "files/path_templates.py"))


_chosen_paths: dict[str, str] = {}  # by scene: the last output path that a script has set
_named_paths: dict[str, str] = {}  # by scene: the output path in the file
_seen_paths: dict[str, str] = {}  # by scene: as scripts have left it, even if it is not used
_saved_paths: set[str] = set()  # of File Output nodes, before any handler has run
_first_frames: dict[Path, int] = {}  # in which scripts wrote these files

_names = (
    runpy.run_path(str(Path(__file__).parents[3] / "rules/files/windows_names.py"))
    if os.name == "nt"
    else {}
)
valid_path = _names.get("template_with_stand_ins", str)


def follow_outputs(
    outputs: str, node_folders: str = "", checkout: str = "", rules: str = ""
) -> None:
    """Follow all renders from now on. `outputs`, `checkout`: "" if the files are shared."""
    _remove_handlers()
    places = _Places(outputs, checkout, dict(parse_qsl(rules)))
    _Renders(places, dict(parse_qsl(node_folders, keep_blank_values=True))).add_handlers()


@contextmanager
def paths_of_render(scene: Any) -> Iterator[None]:
    """Give the scene and its nodes the output paths that they have during a render."""

    def call(event: str) -> None:
        for handler in [one for one in _handlers(event) if hasattr(one, "comes_after")]:
            handler(scene)

    call("render_init")
    try:
        yield
    finally:
        call("render_complete")


def forget_file() -> None:
    """Begin anew, as a file was opened."""
    _remove_handlers()
    _chosen_paths.clear()
    _seen_paths.clear()
    _named_paths.update((one.name, one.render.filepath) for one in bpy.data.scenes)
    _first_frames.clear()
    _saved_paths.clear()
    _saved_paths.update(paths_of_nodes(bpy.context.scene))


class _Places:
    """Finds the place in the output folder for a path of the artist."""

    def __init__(self, outputs: str, checkout: str, rules: dict[str, str]) -> None:
        self.outputs, self.checkout, self.rules = _slashes(outputs), _slashes(checkout), rules
        self.frames = self.outputs  # the job's own folder for frames; a template
        self._distant: dict[str, str] = {}

    def allows(self, path: str, of_job: str) -> bool:
        """Return whether frames follow a script's path. A folder that was asked for wins."""
        if "root" in self.rules or of_job.startswith("//"):  # the scene's own output
            return True
        path = resolve(path)
        if self.outputs and path.startswith(("//", _OUTPUTS)):
            return True  # it gets a place in the job's folder
        folders = _slashes(os.path.dirname(of_job)), _escape(self.outputs), _escape(self.checkout)
        return any(one and _below(path, one) is not None for one in folders)

    def for_blender(self, path: str) -> str:
        """Return the place for a path in a setting, which may be a template."""
        root = _escape(self.outputs)
        if not root or _below(_slashes(path), root) is not None:
            return path
        folder, name = posixpath.split(_slashes(resolve(path)))
        below = self._folder(folder)[len(root) :].rstrip("/")
        return root + str(valid_path(f"{below}/{name}"))

    def for_artist(self, place: str) -> str:
        """Return a path of which `for_blender` makes this place in the output folder."""
        if "root" in self.rules:
            return _escape(self.rules["root"]) + _slashes(place)[len(_escape(self.outputs)) :]
        is_with_frames = _below(_slashes(place), self.frames) is not None
        start = self.frames if is_with_frames else _escape(self.outputs)
        return "//" + _slashes(place)[len(start) :].lstrip("/")

    def shown(self, text: str) -> str:
        """Return a text with the artist's folders instead of the task's, as far as known."""
        opened = os.path.dirname(bpy.data.filepath) if self.checkout else ""
        for here, rule in ((self.outputs, "root"), (opened, "project")):
            for spelling in {here, os.path.normpath(here)} if here else ():
                text = text.replace(spelling, self.rules.get(rule, "/"))
        return text

    def for_file(self, path: Path) -> Path:
        """Return the place for a file in the checkout."""
        place = self._folder(_escape(path.parent.as_posix()))
        if _escape("{") != "{":
            place = place.replace("{{", "{").replace("}}", "}")
        return Path(place, self.rules.get("camera", ""), path.name)

    def _folder(self, folder: str) -> str:
        opened = _escape(_slashes(os.path.dirname(bpy.data.filepath)))
        whole = f"{opened}/{folder[2:]}" if folder.startswith("//") else folder
        if self.checkout and _below(whole, _escape(self.checkout)) is not None:
            # The scripts of a baked copy lead to the folder of its original.
            here = _escape(_slashes(os.path.dirname(_original())))
            folder = "//" + posixpath.relpath(f"/{whole}", f"/{here}")
        is_relative = folder.startswith("//")
        # All names stay, so that no two folders become one.
        names = (one for one in folder.split("/") if one.strip(". ") and not one.endswith(":"))
        beside = "/".join((self.frames, *names))
        if root := _escape(self.rules.get("root", "")):
            own = f"{_escape(self.rules['project'])}/{folder[2:]}" if is_relative else folder
            if (below := _below(own, root)) is not None:
                return f"{_escape(self.outputs)}/{below}"
            self._distant[beside] = posixpath.normpath(own)
        return beside

    def name_distant(self) -> None:
        """Name the folders that have another place than for the artist, and were really used."""
        for place, own in self._distant.items():
            if "{" in place or Path(place).exists():
                _say(f"Saved beside the frames: {own}")


class _Renders:
    """The handlers. Strips of scenes cause renders within a render."""

    def __init__(self, places: _Places, node_folders: dict[str, str]) -> None:
        self._places = places
        # With the scene's own output, only `node_folders` were in the file when it was submitted.
        saved = node_folders if "root" in places.rules else _saved_paths
        self._nodes = Nodes(
            _escape(places.outputs), node_folders, places.rules.get("camera", ""), saved
        )
        self._files: Any = None  # only if there are scripts
        self._scene: Any = None
        self._depth = 0  # also 0 while earlier frames are evaluated
        self._own_path = ""
        self._paths_before: list[str] = []
        self._frame_changes = 0  # that are going on; scripts may cause one within another
        self._overridden: list[tuple[Any, str]] = []  # output paths, with their values
        self._frame = 0

    def add_handlers(self) -> None:
        _add("render_init", self._begin, at=0)
        _add("render_init", partial(self._after, event="render_init"))
        for event in _ENDS:
            _add(event, self._end)
        self._surround_scripts()

    def _surround_scripts(self) -> None:
        has_handlers = any(_is_of_artist(one) for event in _EVENTS for one in _handlers(event))
        if self._files is not None or not (has_handlers or _settings.script_files().of_opening):
            return
        self._files = _settings.script_files()
        self._files.checkout = self._places.checkout
        _add("frame_change_pre", self._before_change, at=0)
        _add("frame_change_pre", self._after_change)  # before the scene is evaluated
        _add("frame_change_pre", self._before_change)  # for drivers, too
        _add("frame_change_post", self._after_change)
        for event in _AROUND_PICTURES:
            _add(event, self._before, at=0)
            _add(event, partial(self._after, event=event))
        for event in _ENDS:
            _add(event, self._before, at=0)
        for event in ("render_init", *_ENDS):  # the file may have been opened after the call
            _handlers(event).sort(key=lambda one: getattr(one, "comes_after", False))

    def _begin(self, scene: Any) -> None:
        self._depth += 1
        if self._depth == 1:
            places = self._places
            self._scene, self._own_path = scene, scene.render.filepath
            self._surround_scripts()
            root, frames = _escape(places.outputs), _slashes(os.path.dirname(self._own_path))
            of_script = root and _escape(_slashes(os.getenv("FLAMENCO_SCRIPT_FOLDER", "")))
            places.frames = (of_script or root) if _below(frames, root) is None else frames
            path = _chosen_paths.get(scene.name) or places.rules.get("template")
            if not path and root and self._own_path.startswith("//"):  # the job has left it
                path = self._own_path
            if path and places.allows(path, self._own_path):
                scene.render.filepath = places.for_blender(path.replace(_OUTPUTS, root))
            if self._files is None or not _saved_paths:
                _saved_paths.update(paths_of_nodes(scene))
            if self._files is not None:
                self._files.begin()
        self._before(scene)

    def _before_change(self, scene: Any) -> None:
        self._before(scene)
        self._frame_changes += 1
        _show_artists_path(scene)

    def _after_change(self, scene: Any) -> None:
        _show_real_paths()
        path, before = scene.render.filepath, self._paths_before
        if before and before[-1] != path == _artists_path(scene):  # no change, as scripts see it
            scene.render.filepath = before[-1]
        self._after(scene, "frame_change")
        self._frame_changes = max(0, self._frame_changes - 1)
        if self._frame_changes:
            _show_artists_path(scene)

    def _before(self, scene: Any) -> None:
        _show_real_paths()
        if not self._paths_before:
            held = bpy.app.driver_namespace.get("farm overrides", {}).values()
            self._overridden = [(one, one.read()) for one in held if one]
        self._paths_before.append(scene.render.filepath)
        if self._files is not None:
            self._files.is_on = True

    def _after(self, scene: Any, event: str) -> None:
        before = self._paths_before.pop() if self._paths_before else scene.render.filepath
        if self._files is not None:
            self._files.is_on = bool(self._paths_before)
        for target, value in self._overridden:
            if (path := target.read()) != value:
                _say(f"Output path not used: {self._places.shown(path)}")
                target.write(value)
        if self._depth and scene.render.use_stamp_note:
            self._check_note(scene, before)
        if scene.render.filepath != before and (not self._depth or scene == self._scene):
            scene.render.filepath = self._follow_path(scene, before, event)
        if self._depth and event == "render_pre" and self._places.rules.get("fixed") != "image":
            # Blender has evaluated the nodes already, so the change shows in the next frame.
            self._nodes.keep_for_next_frame(self._scene, self._places.for_artist)
        if self._depth:
            self._nodes.redirect(self._scene, self._places.frames, self._places.for_blender)
        self._overridden = [(one, one.read()) for one, _ in self._overridden]  # for outer handlers
        if self._depth == 1 and event == "render_write":
            self._frame = scene.frame_current
            self._collect()
            self._name_shared_folder(scene)

    def _name_shared_folder(self, scene: Any) -> None:
        """Name the folder that a script has chosen; only delivered results are listed."""
        is_known = self._places.outputs or "template" in self._places.rules
        if not is_known and scene.render.filepath != self._own_path:
            folder = os.path.dirname(scene.render.frame_path(frame=self._frame))
            if Path(folder) != Path(os.path.dirname(bpy.path.abspath(self._own_path))):
                _say(f"Frames in another folder: {folder}")

    def _check_note(self, scene: Any, path: str) -> None:
        """Put the artist's paths into a note that a script has made of this machine's."""
        note = shown = scene.render.stamp_note_text
        if path == self._own_path and self._files is not None and "#" in os.path.basename(path):
            named = _named_paths.get(scene.name, path)
            shown = note.replace(path, named)
            name = os.path.basename(path)
            if name in shown and name not in named:  # or the artist has typed such signs
                _say("The note has a path")
        if (shown := self._places.shown(shown)) != note:
            scene.render.stamp_note_text = shown
            _say("The note has a path")

    def _follow_path(self, scene: Any, before: str, event: str) -> str:
        """Return the output path to go on with, after a script has set one."""
        path, root = _slashes(scene.render.filepath), _escape(self._places.outputs)
        # Earlier frames are evaluated with a temporary folder.
        is_temporary = not self._depth and path.startswith(_slashes(os.path.dirname(before)))
        if not is_temporary and (event != "render_init" or scene.name not in _seen_paths):
            is_ours = root and path.startswith(root)
            seen = self._places.for_artist(path) if is_ours else scene.render.filepath
            _seen_paths[scene.name] = seen
        if kind := self._places.rules.get("fixed"):
            # Blender names a video before its first frame.
            if kind in ("image", "set") or (kind == "video" and event == "render_init"):
                _say(f"Output path not used: {path}")
            return before
        if not self._places.allows(path, self._own_path if self._depth else before):
            _say(f"Output path not used: {path}")
            return before
        if event == "render_init" and scene.name in _chosen_paths:
            return before  # each call to render repeats this event, which an animation has once
        if event != "render_init" and not is_temporary:
            _chosen_paths[scene.name] = path.replace(root, _OUTPUTS) if root else path
        return self._places.for_blender(scene.render.filepath) if self._depth else before

    def _end(self, scene: Any) -> None:
        self._depth = max(0, self._depth - 1)
        del self._paths_before[-1:]
        if self._files is not None:
            self._files.is_on = False
        if self._depth or self._scene is None:
            return
        self._nodes.restore(scene)
        if scene.render.filepath != self._own_path:
            scene.render.filepath = self._own_path
        if self._files is not None:
            self._collect(is_end=True)
        self._places.name_distant()

    def _collect(self, *, is_end: bool = False) -> None:
        """Copy the new files of scripts to the output folder, or name them."""
        places, files = self._places, self._files
        for path in (one for one in files.removed if not one.exists()):
            _say(f"A script has removed: {path}")
        files.removed.clear()
        if files.programs and places.outputs:
            _say(f"A script has started: {', '.join(sorted(files.programs))}")
        files.programs.clear()
        for path in files.take():
            if places.checkout and path.is_relative_to(places.checkout):
                target = places.for_file(path)
                try:
                    target.parent.mkdir(parents=True, exist_ok=True)
                    shutil.copyfile(path, target)
                except OSError as error:
                    _say(f"Error: Render error ({error.strerror}) cannot save: '{target}'")
            elif path.is_relative_to(os.path.abspath(bpy.app.tempdir)):
                continue
            elif places.outputs and not path.is_relative_to(places.outputs):
                _say(f"Saved elsewhere: {path.parent}")
                continue
            key = Path(_below(path.as_posix(), places.outputs) or path)
            is_again = _first_frames.setdefault(key, self._frame) != self._frame
            # A Blender that renders one frame never sees a file again, so its name must tell.
            has_number = re.search(rf"(?<!\d)0*{self._frame}(?!\d)", "/".join(path.parts[-2:]))
            is_of_all = is_again or not (has_number or _chosen_paths) or is_end
            if path in files.of_opening:
                _say(f"Written at each opening: {path.name}")
            elif (is_of_all or path in files.extended) and places.rules.get("fixed") != "image":
                _say(f"One file for all frames: {path.name}")


def _original() -> str:
    """Return the artist's file, also if a baked copy of it is open."""
    path: str = bpy.path.abspath(bpy.context.scene.get("baked_from", bpy.data.filepath))
    return os.path.abspath(path)


def resolve(path: str, owner: Any = None, **names: str) -> str:
    """Return a path without the variables of file and project, which may stand for folders."""
    if "{" not in path:
        return path
    library = owner and owner.id_data.library
    templates = _paths["PathTemplates"](bpy.app.version, _original())
    names = {key: _paths["safe_name"](name) for key, name in names.items()}
    return str(templates.resolve(path, library and bpy.path.abspath(library.filepath), **names))


def _artists_path(scene: Any) -> str | None:
    return _seen_paths.get(scene.name, _named_paths.get(scene.name))


def _show_artists_path(scene: Any) -> None:
    """Let scripts read the artist's output path until they set one, without changing the scene.

    They may write it into the picture. The path on this machine means nothing to people.
    """
    render, real, own = scene.render, scene.render.filepath, _artists_path(scene)
    read = bpy.types.bpy_struct.__getattribute__

    def frame_path(**arguments: Any) -> Any:
        present, render.filepath = read(render, "filepath"), render.filepath
        try:
            return read(render, "frame_path")(**arguments)
        finally:
            render.filepath = present

    def attribute(settings: Any, name: str) -> Any:
        if name in shown and settings == render and read(settings, "filepath") == real:
            return shown[name]
        return read(settings, name)

    shown = {"filepath": own, "frame_path": frame_path}
    if own not in (None, real):
        bpy.types.RenderSettings.__getattribute__ = attribute


def _show_real_paths() -> None:
    if "__getattribute__" in vars(bpy.types.RenderSettings):
        del bpy.types.RenderSettings.__getattribute__


def _handlers(event: str) -> list[Any]:
    return getattr(bpy.app.handlers, event, [])


def _add(event: str, method: Callable[[Any], None], at: int | None = None) -> None:
    def follow_render(scene: Any, *_: Any) -> None:
        method(scene)

    vars(follow_render).update(forgets_frames=True, comes_after=at is None)
    handlers = _handlers(event)
    handlers.insert(len(handlers) if at is None else at, bpy.app.handlers.persistent(follow_render))


def _remove_handlers() -> None:
    _show_real_paths()
    for handlers in map(_handlers, _EVENTS):
        handlers[:] = [one for one in handlers if not hasattr(one, "comes_after")]


def _is_of_artist(function: Any) -> bool:
    code = getattr(function, "__code__", None)
    return code is None or Path(code.co_filename).parent != Path(__file__).parent


def _slashes(path: str) -> str:
    """Return a path with slashes; a server of Windows must not look like the file's folder."""
    return path[:2] + path[2:].replace("\\", "/")


def _below(path: str, folder: str) -> str | None:
    """Return a path as seen from a folder; None if it is not in there."""
    path, start = posixpath.normpath(path) + "/", posixpath.normpath(folder).rstrip("/") + "/"
    return path[len(start) : -1] if path.startswith(start) else None


def _say(line: str) -> None:
    sys.stdout.write(f"\n{line}\n")  # Blender's own line may be unfinished
    sys.stdout.flush()


class Nodes:
    """Redirects the File Output nodes of all scenes into the job's output folder.

    Unless the job names a place for it, the artist's `//passes/` becomes the folder `passes` next
    to the frames; file names stay. A node that cannot be changed keeps its folder, with a warning.

    `root`: the folder for all results; "": nodes keep their folders. `places`: folders below it, by
    the paths that nodes have. `subfolder`: is added to each folder. `saved`: the paths that are in
    the file; scripts have set the others.
    """

    def __init__(
        self, root: str, places: Mapping[str, str], subfolder: str, saved: Container[str]
    ) -> None:
        self._root, self._places, self._subfolder, self._saved = root, places, subfolder, saved
        self._changes: dict[tuple[Any, str], tuple[str, str]] = {}  # the artist's value, and ours
        self._taken: dict[Any, set[str]] = {}

    def redirect(self, scene: Any, frame_folder: str, place_of: Callable[[str], str]) -> None:
        """Redirect the nodes whose paths are new. `place_of`: for the paths of scripts."""
        for node in _file_output_nodes(scene) if self._root or self._subfolder else ():
            try:
                key = _path_property(node)
                if getattr(node, key) != self._changes.get((node, key), (None, None))[1]:
                    self._set(node, key, self._new_path(node, frame_folder, place_of))
                for owner, key in _parts_of_names(node):
                    text = _forward_slashes(getattr(owner, key))
                    if (valid := valid_path(resolve(text, node))) != text:
                        self._set(owner, key, valid)
            except (AttributeError, TypeError) as error:  # in a Blender that is newer than this
                sys.stdout.write(
                    f"The files of the node “{node.name}” are not delivered: {error}\n"
                )

    def keep_for_next_frame(self, scene: Any, path_of: Callable[[str], str]) -> None:
        """Put new paths below the root in the artist's terms, so that they outlast the task."""
        for node in _file_output_nodes(scene) if self._root else ():
            key = _path_property(node)
            path = getattr(node, key, "")
            is_new = path != self._changes.get((node, key), (None, None))[1]
            if is_new and self._is_in_root(path):
                self._changes[node, key] = path_of(path), path

    def restore(self, scene: Any) -> None:
        """Give the nodes the artist's paths again. Scripts may have deleted some meanwhile."""
        for node in _file_output_nodes(scene, also_muted=True) if self._changes else ():
            with suppress(AttributeError):  # it is reported
                for owner, key in ((node, _path_property(node)), *_parts_of_names(node)):
                    own, ours = self._changes.get((owner, key), (None, None))
                    if getattr(owner, key) == ours:
                        setattr(owner, key, own)
        self._changes.clear()
        self._taken.clear()

    def _is_in_root(self, path: str) -> bool:
        return f"{_forward_slashes(path)}/".startswith(f"{_forward_slashes(self._root)}/")

    def _set(self, owner: Any, key: str, value: str) -> None:
        own = getattr(owner, key)
        if self._root and own.startswith(self._root):  # a script has made it of ours
            own = self._changes.get((owner, key), (own,))[0]
        self._changes[owner, key] = own, value
        setattr(owner, key, value)

    def _new_path(self, node: Any, frame_folder: str, place_of: Callable[[str], str]) -> str:
        own: str = getattr(node, _path_property(node))
        if self._root and self._is_in_root(own):
            return own
        folder, name = resolve(own, node), ""
        if not hasattr(node, "directory") and node.format.file_format == "OPEN_EXR_MULTILAYER":
            name = _forward_slashes(folder).rpartition("/")[2]
            folder = folder.removesuffix(name)
        if place := self._root and self._places.get(own):
            folder = self._root + valid_path("/" if place == "." else f"/{place}/")
        elif self._root and own in self._saved:
            folder = self._beside_frames(node, folder, name, frame_folder)
        else:
            folder = place_of(folder if folder.endswith(("/", "\\")) else f"{folder}/")
        return f"{folder}{self._subfolder and self._subfolder + '/'}{valid_path(name)}"

    def _beside_frames(self, node: Any, folder: str, name: str, frame_folder: str) -> str:
        """Return a folder with the last name of the node's own, where no other node's files are."""
        if node.format.file_format == "OPEN_EXR_MULTILAYER":
            parts = [getattr(node, "file_name", name)]  # one file for all
        elif hasattr(node, "directory"):
            parts = [node.file_name + item.name for item in node.file_output_items]
        else:
            parts = [slot.path for slot in node.file_slots]
        names = _forward_slashes(folder).split("/")
        names = [one for one in names if one.strip(". ") and not one.endswith(":")]
        target = preferred = f"{frame_folder}/{names[-1] if names else 'passes'}"
        taken = {file for other, files in self._taken.items() if other != node for file in files}
        number = 1
        while taken & (files := {f"{target}/{part}".lower() for part in parts}):
            number += 1
            target = f"{preferred} {number}"
        self._taken[node] = files
        return f"{self._root}{valid_path(target[len(self._root) :])}/"


def paths_of_nodes(scene: Any) -> set[str]:
    nodes = _file_output_nodes(scene, also_muted=True)
    return {getattr(node, _path_property(node), "") for node in nodes}


def _path_property(node: Any) -> str:
    return "directory" if hasattr(node, "directory") else "base_path"  # since 5.0, and before


def _file_output_nodes(first: Any, *, also_muted: bool = False) -> Iterator[Any]:
    """Yield the nodes of all scenes, those of the first scene first, as they keep their folders."""
    scenes = (getattr(scene, "node_tree", None) for scene in (first, *bpy.data.scenes))
    for tree in (*_compositor["trees"](first), *scenes, *bpy.data.node_groups):
        for node in () if tree is None else tree.nodes:
            if node.bl_idname == "CompositorNodeOutputFile" and (also_muted or not node.mute):
                yield node


def _parts_of_names(node: Any) -> list[tuple[Any, str]]:
    """Return the properties of which a node makes the names of its files, with their owners."""
    if hasattr(node, "directory"):
        return [(node, "file_name")]  # Blender makes the names of items valid, on all systems
    is_one_file = node.format.file_format == "OPEN_EXR_MULTILAYER"
    return [] if is_one_file else [(slot, "path") for slot in node.file_slots]


def _forward_slashes(path: str) -> str:
    return re.sub(r"[/\\]+", "/", path)
