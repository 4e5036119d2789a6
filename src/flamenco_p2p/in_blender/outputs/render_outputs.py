"""Let all files of a render end in the folder that is delivered.

Scripts may set the paths of frames and nodes at any time, so these are read after each group of
handlers. Files that scripts write into the copy of the project are copied. What cannot be as in
Blender alone is printed, for `worker/blender/output_parser`. jobtypes/README.md describes the
`outputRules`.

In `frame_change_post`, the scene is only changed if a script has just changed it. Blender evaluates
it again then, and objects that scripts have moved lose their animated visibility.
"""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import bpy

from ...common.protocol import lines
from ..console import print_on_new_line
from ..handlers import forgets_frames, is_ours
from ..overrides.properties import HELD_OVERRIDES
from ..scripts.script_files import ScriptFiles, watched_files
from .file_output_nodes import Nodes, paths_of_nodes
from .paths import escape_braces, path_below, with_slashes
from .places import OUTPUTS, Places
from .staged_paths import read_property, watch_reading

# Paths are texts, as they may begin with // or end with a slash.
# ruff: noqa: PTH100, PTH119, PTH120


_AROUND_PICTURES = ("render_pre", "render_post", "render_write")
_ENDS = ("render_complete", "render_cancel")
_EVENTS = {"render_init", *_ENDS, *_AROUND_PICTURES, "frame_change_pre", "frame_change_post"}


# These three hold output paths by the name of their scene.
_chosen_paths: dict[str, str] = {}  # the last path that a script has set
_named_paths: dict[str, str] = {}  # the path in the file
_seen_paths: dict[str, str] = {}  # the path as scripts have left it, even if it is not used

_saved_paths: set[str] = set()  # the paths of File Output nodes, before any handler has run
_first_frames: dict[Path, int] = {}  # the frame in which scripts first wrote each file


def follow_outputs(
    outputs: str, node_folders: str = "", checkout: str = "", rules: str = ""
) -> None:
    """Lead the files of all further renders into the folder `outputs`.

    `outputs` and `checkout` are "" if the job's files are shared. `node_folders` and `rules` have
    the form of a URL's query.
    """
    _remove_handlers()
    places = Places(outputs, checkout, dict(parse_qsl(rules)))
    _Renders(places, dict(parse_qsl(node_folders, keep_blank_values=True))).add_handlers()


@contextmanager
def paths_of_render(scene: Any) -> Iterator[None]:
    """Give the scene and its nodes the output paths that they have during a render."""

    def call(event: str) -> None:
        for handler in list(filter(_is_of_this_module, _handlers(event))):
            handler(scene)

    call("render_init")
    try:
        yield
    finally:
        call("render_complete")


def forget_file() -> None:
    """Remove the handlers and forget the paths of the last file, as a file was opened."""
    _remove_handlers()
    _chosen_paths.clear()
    _seen_paths.clear()
    _named_paths.update((scene.name, scene.render.filepath) for scene in bpy.data.scenes)
    _first_frames.clear()
    _saved_paths.clear()
    _saved_paths.update(paths_of_nodes(bpy.context.scene))


class _Renders:
    """These handlers run before and after those of scripts, and redirect the paths that they set.

    Their calls may nest, as scene strips cause renders within a render.
    """

    def __init__(self, places: Places, node_folders: dict[str, str]) -> None:
        self._places = places
        # With the scene's own output, only `node_folders` were in the file when it was submitted.
        saved = node_folders if "root" in places.rules else _saved_paths
        self._nodes = Nodes(
            escape_braces(places.outputs), node_folders, places.rules.get("camera", ""), saved
        )
        self._files: ScriptFiles | None = None  # files are only watched if there are scripts
        self._scene: Any = None  # the scene of the outermost render
        self._depth = 0  # counts nested renders; it is 0 while earlier frames are evaluated
        self._own_path = ""  # the output path with which the outermost render began
        self._paths_before: list[str] = []  # the output path before each running group of handlers
        self._frame_changes = 0  # counts running changes; scripts may cause one within another
        self._overridden: list[tuple[Any, str]] = []  # overridden output paths, with their values
        self._frame = 0  # the last frame that was saved

    def add_handlers(self) -> None:
        """Add the handlers for the start and end of a render, and those around scripts."""
        _add("render_init", self._begin, at=0)
        _add("render_init", partial(self._after_scripts, event="render_init"))
        for event in _ENDS:
            _add(event, self._end)
        self._surround_scripts()

    def _surround_scripts(self) -> None:
        """Put handlers before and after those of scripts, once, and only if there are scripts."""
        has_handlers = any(
            not is_ours(handler) for event in _EVENTS for handler in _handlers(event)
        )
        if self._files is not None or not (has_handlers or watched_files().of_opening):
            return
        self._files = watched_files()
        self._files.checkout = self._places.checkout
        _add("frame_change_pre", self._before_frame_change, at=0)
        _add("frame_change_pre", self._after_frame_change)  # before the scene is evaluated
        _add("frame_change_pre", self._before_frame_change)  # for drivers, too
        _add("frame_change_post", self._after_frame_change)
        for event in _AROUND_PICTURES:
            _add(event, self._before_scripts, at=0)
            _add(event, partial(self._after_scripts, event=event))
        for event in _ENDS:
            _add(event, self._before_scripts, at=0)
        for event in ("render_init", *_ENDS):  # the file may have been opened after the call
            _handlers(event).sort(key=lambda handler: getattr(handler, "comes_after", False))

    def _begin(self, scene: Any) -> None:
        """Note the start of a render, and prepare paths and files for the outermost one."""
        self._depth += 1
        if self._depth == 1:
            self._scene = scene
            self._own_path = scene.render.filepath
            self._surround_scripts()
            self._places.frames = self._frame_folder()
            self._set_first_path(scene)
            if self._files is None or not _saved_paths:
                _saved_paths.update(paths_of_nodes(scene))
            if self._files is not None:
                self._files.begin()
        self._before_scripts(scene)

    def _frame_folder(self) -> str:
        """Return the job's own folder for frames, as a template."""
        root = escape_braces(self._places.outputs)
        folder = with_slashes(os.path.dirname(self._own_path))
        if path_below(folder, root) is not None:
            return folder
        script_folder = os.getenv("FLAMENCO_SCRIPT_FOLDER")  # jobtypes/run_script.js sets it
        return escape_braces(with_slashes(script_folder)) if root and script_folder else root

    def _set_first_path(self, scene: Any) -> None:
        """Begin with the output path that a script chose earlier, or with the job's template."""
        places = self._places
        root = escape_braces(places.outputs)
        path = _chosen_paths.get(scene.name) or places.rules.get("template")
        if not path and root and self._own_path.startswith("//"):  # the job has set no path
            path = self._own_path
        if path and places.allows(path, self._own_path):
            scene.render.filepath = places.for_blender(path.replace(OUTPUTS, root))

    def _before_frame_change(self, scene: Any) -> None:
        """Show the artist's output path to the scripts and drivers of a frame change."""
        self._before_scripts(scene)
        self._frame_changes += 1
        _show_artists_path(scene)

    def _after_frame_change(self, scene: Any) -> None:
        """Follow what scripts did in a frame change, and show the real paths after the last one."""
        _show_real_paths()
        path = scene.render.filepath
        has_changed = self._paths_before and self._paths_before[-1] != path
        if has_changed and path == _artists_path(scene):  # scripts have set the path that they saw
            scene.render.filepath = self._paths_before[-1]
        self._after_scripts(scene, "frame_change")
        self._frame_changes = max(0, self._frame_changes - 1)
        if self._frame_changes:
            _show_artists_path(scene)

    def _before_scripts(self, scene: Any) -> None:
        """Remember the output paths, and watch files, before a group of handlers runs."""
        _show_real_paths()
        if not self._paths_before:
            held = bpy.app.driver_namespace.get(HELD_OVERRIDES, {}).values()
            self._overridden = [(target, target.read()) for target in held if target]
        self._paths_before.append(scene.render.filepath)
        if self._files is not None:
            self._files.is_on = True

    def _after_scripts(self, scene: Any, event: str) -> None:
        """Redirect or undo the paths that a group of handlers has set; collect a frame's files."""
        before = self._paths_before.pop() if self._paths_before else scene.render.filepath
        if self._files is not None:
            self._files.is_on = bool(self._paths_before)
            self._files.end_writes()
        for target, value in self._overridden:
            if (path := target.read()) != value:
                print_on_new_line(f"{lines.PATH_NOT_USED}{self._places.shown(path)}")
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
        # An outer group of handlers compares with these values.
        self._overridden = [(target, target.read()) for target, _ in self._overridden]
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
                print_on_new_line(f"{lines.OTHER_FOLDER}{folder}")

    def _check_note(self, scene: Any, path: str) -> None:
        """Put the artist's paths into a note that a script has made of this machine's."""
        note = shown = scene.render.stamp_note_text
        if path == self._own_path and self._files is not None and "#" in os.path.basename(path):
            named = _named_paths.get(scene.name, path)
            shown = note.replace(path, named)
            name = os.path.basename(path)
            if name in shown and name not in named:  # or the artist has typed such signs
                print_on_new_line(lines.PATH_IN_NOTE)
        if (shown := self._places.shown(shown)) != note:
            scene.render.stamp_note_text = shown
            print_on_new_line(lines.PATH_IN_NOTE)

    def _follow_path(self, scene: Any, before: str, event: str) -> str:
        """Return the output path to go on with, after a script has set one."""
        path = with_slashes(scene.render.filepath)
        root = escape_braces(self._places.outputs)
        # Earlier frames are evaluated with a temporary folder.
        is_temporary = not self._depth and path.startswith(with_slashes(os.path.dirname(before)))
        if not is_temporary and (event != "render_init" or scene.name not in _seen_paths):
            is_in_outputs = root and path.startswith(root)
            seen = self._places.for_artist(path) if is_in_outputs else scene.render.filepath
            _seen_paths[scene.name] = seen
        if kind := self._places.rules.get("fixed"):
            # Blender names a video before its first frame.
            if kind in ("image", "set") or (kind == "video" and event == "render_init"):
                print_on_new_line(f"{lines.PATH_NOT_USED}{path}")
            return before
        if not self._places.allows(path, self._own_path if self._depth else before):
            print_on_new_line(f"{lines.PATH_NOT_USED}{path}")
            return before
        if event == "render_init" and scene.name in _chosen_paths:
            return before  # each call to render repeats this event, which an animation has once
        if not is_temporary:
            _chosen_paths[scene.name] = path.replace(root, OUTPUTS) if root else path
        return self._places.for_blender(scene.render.filepath) if self._depth else before

    def _end(self, scene: Any) -> None:
        """Note the end of a render. After the outermost one, restore paths and collect files."""
        self._depth = max(0, self._depth - 1)
        del self._paths_before[-1:]
        if self._files is not None:
            self._files.is_on = False
            self._files.end_writes()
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
        places = self._places
        files = watched_files()
        for path in files.removed:
            if not path.exists():
                print_on_new_line(f"{lines.REMOVED}{path}")
        files.removed.clear()
        if files.programs and places.outputs:
            print_on_new_line(f"{lines.OTHER_PROGRAM}{', '.join(sorted(files.programs))}")
        files.programs.clear()
        for path in files.take():
            if places.checkout and path.is_relative_to(places.checkout):
                _copy_result(path, places.for_file(path))
            elif path.is_relative_to(os.path.abspath(bpy.app.tempdir)):
                continue
            elif places.outputs and not path.is_relative_to(places.outputs):
                print_on_new_line(f"{lines.SAVED_ELSEWHERE}{path.parent}")
                continue
            self._warn_if_of_all_frames(path, is_end=is_end)

    def _warn_if_of_all_frames(self, path: Path, *, is_end: bool) -> None:
        """Print a warning if a script's file does not belong to a single frame."""
        places = self._places
        files = watched_files()
        key = Path(path_below(path.as_posix(), places.outputs) or path)
        is_rewritten = _first_frames.setdefault(key, self._frame) != self._frame
        # A Blender that renders one frame never sees a file again, so its name must tell.
        has_number = re.search(rf"(?<!\d)0*{self._frame}(?!\d)", "/".join(path.parts[-2:]))
        is_of_all = is_rewritten or not (has_number or _chosen_paths) or is_end
        if path in files.of_opening:
            print_on_new_line(f"{lines.WRITTEN_AT_OPENING}{path.name}")
        elif (is_of_all or path in files.extended) and places.rules.get("fixed") != "image":
            print_on_new_line(f"{lines.FILE_OF_FRAMES}{path.name}")


def _copy_result(path: Path, target: Path) -> None:
    """Copy a script's file among the results, or print Blender's error for an unsaved frame."""
    try:
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(path, target)
    except OSError as error:
        print_on_new_line(f"Error: Render error ({error.strerror}) cannot save: '{target}'")


def _artists_path(scene: Any) -> str | None:
    """Return the output path that scripts would read in the artist's own Blender."""
    return _seen_paths.get(scene.name, _named_paths.get(scene.name))


def _show_artists_path(scene: Any) -> None:
    """Let scripts read the artist's output path until they set one, without changing the scene.

    They may write it into the picture. The path on this machine means nothing to people.
    """
    render = scene.render
    real_path = scene.render.filepath
    artists_path = _artists_path(scene)
    read = read_property

    def frame_path(**arguments: Any) -> Any:
        present = read(render, "filepath")
        shown_path = render.filepath  # this read goes through `attribute`
        render.filepath = shown_path
        try:
            return read(render, "frame_path")(**arguments)
        finally:
            render.filepath = present

    def attribute(settings: Any, name: str) -> Any:
        if name in shown and settings == render and read(settings, "filepath") == real_path:
            return shown[name]
        return read(settings, name)

    shown = {"filepath": artists_path, "frame_path": frame_path}
    if artists_path not in (None, real_path):
        watch_reading(attribute)


def _show_real_paths() -> None:
    """Undo `_show_artists_path`."""
    watch_reading()


def _handlers(event: str) -> list[Any]:
    return getattr(bpy.app.handlers, event, [])


def _add(event: str, method: Callable[[Any], None], at: int | None = None) -> None:
    """Add a handler that outlasts opening a file, at the index `at` or after all others."""

    @forgets_frames
    def follow_render(scene: Any, *_: Any) -> None:
        method(scene)

    vars(follow_render)["comes_after"] = at is None
    handlers = _handlers(event)
    handlers.insert(len(handlers) if at is None else at, bpy.app.handlers.persistent(follow_render))


def _is_of_this_module(handler: object) -> bool:
    return hasattr(handler, "comes_after")


def _remove_handlers() -> None:
    _show_real_paths()
    for handlers in map(_handlers, _EVENTS):
        handlers[:] = [handler for handler in handlers if not _is_of_this_module(handler)]
