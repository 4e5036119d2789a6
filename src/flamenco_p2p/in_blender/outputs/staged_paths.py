"""Let Blender save into staging folders while it renders for a shared folder, unseen by Python.

Only Blender's own code sees the staged paths. Scripts, and the rest of this package, read and set
the artist's. After each frame, its files are put in place before any script runs, so scripts find
them and all earlier frames where they would be in Blender alone.
"""

# Paths are texts, as they may begin with // or end with a slash.
# ruff: noqa: PTH100

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.results.staging import discard_staged, put_staged_in_place, unstaged
from ...common.results.writer import Writer
from ..console import end_answer
from ..handlers import forgets_frames
from ..scene.saved_files import path_names_file, path_property
from ..scene.view_layers import update_view_layers
from ..scripts.script_files import watched_files
from .file_output_nodes import file_output_nodes, parts_of_names
from .paths import escape_braces, resolve, unescape_braces, with_slashes

_PATH_PROPERTIES = frozenset(("filepath", "directory", "base_path"))
_read = bpy.types.bpy_struct.__getattribute__
_write = bpy.types.bpy_struct.__setattr__

_staging: _Staging | None = None


def stage_outputs(
    name: str, outdated: Sequence[str] = (), frames: Sequence[int] = (), job: str = ""
) -> None:
    """Stage the files of all further renders. `name`: see `results/staging`; "": stage nothing.

    `outdated`: frames that exist, but are rendered again even without *Overwrite*. `frames`: those
    that are asked for, if known; an animation that runs on must not touch the others.
    `job`: the id of the job.
    """
    global _staging
    if _staging is not None:
        _staging.close()
    _staging = _Staging(name, outdated, frames, job) if name else None
    watch_reading()


def discard_further_frames() -> None:
    """Delete the staged files of each frame, until `stage_outputs` is called again."""
    if _staging is not None:
        _staging.discards = True


def is_outdated(path: Path) -> bool:
    return _staging is not None and os.path.abspath(path) in _staging.outdated


def is_retouch(path: Path) -> bool:
    """Return whether a person's file has stayed in the place of one that Blender has saved."""
    if _staging is None:
        return False
    with watched_files().unwatched():
        return Writer.for_shared(path.parent).is_retouch(path)


def real_property(owner: Any, name: str) -> Any:
    """Return a property or method as Blender's own code sees it."""
    return _read(owner, name)


def read_property(owner: Any, name: str) -> Any:
    """Return a property or method as scripts see it."""
    value = _read(owner, name)
    if _staging is None:
        return value
    if name == "frame_path":
        return lambda **arguments: unstaged(value(**arguments))
    return _staging.originals.get(value, value) if name in _PATH_PROPERTIES else value


def watch_reading(reader: Callable[[Any, str], Any] | None = None) -> None:
    """Lead each read of the render settings through `reader`, or else as staging needs it."""
    if reader is None and _staging is not None and _staging.is_rendering:
        reader = read_property
    if reader is not None:
        bpy.types.RenderSettings.__getattribute__ = reader
    elif "__getattribute__" in vars(bpy.types.RenderSettings):
        del bpy.types.RenderSettings.__getattribute__


@contextmanager
def saving(paths: Sequence[Path]) -> Iterator[list[Path]]:
    """Yield where to write files that Blender would save at these paths; then put them in place."""
    if _staging is None:
        yield list(paths)
        return
    staged = [_staging.folder_for(str(path.parent)) / path.name for path in paths]
    try:
        yield staged
    except BaseException:
        for path in staged:
            with suppress(OSError):
                path.unlink()
        raise
    _staging.put_in_place()


@contextmanager
def discarding(scene: Any) -> Iterator[None]:
    """Let no file reach a shared folder in a context, whose renders lack the handlers."""
    if _staging is None:
        yield
        return
    _staging.begin(scene)
    try:
        yield
    finally:
        _staging.cancel(scene)


class _Staging:
    """The handlers of one attempt. Their calls may nest, as scene strips render within a render."""

    def __init__(self, name: str, outdated: Sequence[str], frames: Sequence[int], job: str) -> None:
        self._name = name
        self._job = job
        self._frames = frames
        self.outdated = {os.path.abspath(path) for path in outdated}
        self.originals: dict[str, str] = {}  # the artist's paths, by the staged ones
        self._folders: dict[Path, None] = {}
        self._scene: Any = None  # of the outermost render
        self._depth = 0
        self._stages_frames = False
        self.discards = False
        self._handlers: list[tuple[list[Any], Any]] = []
        for event, method in {
            "render_init": self.begin,
            "render_pre": self._stage_frames,
            "render_post": self._end_frame,
            "render_complete": self._complete,
            "render_cancel": self.cancel,
            "save_pre": self._restore_paths,
            "save_post": self._stage_again,
        }.items():
            self._add_handler(event, method, is_first=event != "render_init")
        self._add_handler("render_write", _after_scripts, is_first=False)

    @property
    def is_rendering(self) -> bool:
        return self._depth > 0

    def close(self) -> None:
        for handlers, handler in self._handlers:
            if handler in handlers:  # a script may have removed it
                handlers.remove(handler)
        self._depth = min(self._depth, 1)
        self._end()

    def folder_for(self, folder: str) -> Path:
        """Return the staging folder for a folder. The node learns of it before it exists."""
        staging = Path(folder, self._name)
        if staging not in self._folders:
            self._folders[staging] = None
            end_answer(f"\n{lines.STAGING}{json.dumps(str(staging))}")
        return staging

    def put_in_place(self) -> None:
        """Put all staged files in place, and tell the node. Raises `OSError`."""
        with watched_files().unwatched():
            moved = (put_staged_in_place(folder, job=self._job) for folder in self._folders)
            backups = [str(one) for some in moved for one in some]
        end_answer(f"{lines.IN_PLACE}{json.dumps(backups)}")

    def _add_handler(self, event: str, method: Callable[[Any], None], *, is_first: bool) -> None:
        @forgets_frames
        def stage(scene: Any = None, *_: Any) -> None:
            method(scene)

        handlers = getattr(bpy.app.handlers, event)
        handlers.insert(0 if is_first else len(handlers), bpy.app.handlers.persistent(stage))
        self._handlers.append((handlers, stage))

    def begin(self, scene: Any) -> None:
        self._depth += 1
        if self._depth > 1:
            return
        self._scene = scene
        self._hide_staging()
        self._stage_nodes(scene)
        # An animation looks for existing frames where the path points at its start.
        render = scene.render
        looks = render.use_placeholder or not (render.use_overwrite or self.outdated)
        if not looks or render.is_movie_format or watched_files().renders_still:
            self._stage_frames(scene)

    def _stage_frames(self, _: Any) -> None:
        if self.is_rendering:
            self._stages_frames = True
            self._stage(self._scene.render, "filepath")

    def _stage_nodes(self, scene: Any) -> None:
        for node in file_output_nodes(scene):
            with suppress(AttributeError, TypeError):  # Blender is newer than this code
                self._stage(node, path_property(node))

    def _stage_again(self, _: Any) -> None:
        """Undo `_restore_paths`, which keeps staged paths out of a file that a script saves."""
        if self.is_rendering:
            self._stage_nodes(self._scene)
        if self._stages_frames:
            self._stage_frames(self._scene)

    def _end_frame(self, scene: Any) -> None:
        is_asked = not self._frames or scene.frame_current in self._frames
        is_growing = scene.render.is_movie_format
        if self._depth == 1 and self.discards:
            self._discard()
        elif self._depth == 1 and is_asked and not is_growing:
            self._try_to_put_in_place()

    def _complete(self, _: Any) -> None:
        if self._depth == 1 and any(map(os.path.lexists, self._folders)):
            self._try_to_put_in_place()
        self._end()

    def cancel(self, _: Any) -> None:
        """Delete the files of a frame that has failed; later frames would take them along."""
        if self._depth == 1:
            self._discard()
        self._end()

    def _discard(self) -> None:
        with watched_files().unwatched():
            for folder in self._folders:
                discard_staged(folder)

    def _try_to_put_in_place(self) -> None:
        try:
            self.put_in_place()
        except OSError as error:
            end_answer(f"\nError: Render error ({error.strerror}) cannot save: '{error.filename2}'")

    def _end(self) -> None:
        self._depth = max(0, self._depth - 1)
        if not self._depth:
            self._stages_frames = False
            self._restore_paths(None)
            self._hide_staging()

    def _restore_paths(self, _: Any) -> None:
        if not self.originals:
            return
        nodes = file_output_nodes(bpy.context.scene, also_muted=True)
        owners = [(scene.render, "filepath") for scene in bpy.data.scenes]
        for owner, key in (*owners, *((node, path_property(node)) for node in nodes)):
            if (original := self.originals.get(_read(owner, key))) is not None:
                _write(owner, key, original)
        self.originals.clear()

    def _hide_staging(self) -> None:
        """During a render, let Python read the artist's paths, and stage those that it sets."""

        def write(owner: Any, name: str, value: Any) -> None:
            _write(owner, name, value)
            if name == "filepath":
                if self._stages_frames and owner == self._scene.render:
                    self._stage(owner, name)
            elif name in _PATH_PROPERTIES:
                self._stage(owner, name)

        is_active, node_type = self.is_rendering, bpy.types.CompositorNodeOutputFile
        _set_method(node_type, "__getattribute__", read_property if is_active else None)
        for owner_type in (node_type, bpy.types.RenderSettings):
            _set_method(owner_type, "__setattr__", write if is_active else None)
        watch_reading()

    def _stage(self, owner: Any, key: str) -> None:
        path = _read(owner, key)
        if path not in self.originals and (staged := self._staged_path(owner, key, path)):
            self.originals[staged] = path
            _write(owner, key, staged)

    def _staged_path(self, owner: Any, key: str, path: str) -> str:
        """Return a path with the staging folder before its first variable; "" if temporary."""
        is_node = key != "filepath"
        text = with_slashes(resolve(path, owner if is_node else None))
        if is_node and not path_names_file(owner) and text and not text.endswith("/"):
            text += "/"
        fixed, slash, _ = _fixed_start(text).rpartition("/")
        rest = text[len(fixed + slash) :]
        folder = os.path.abspath(bpy.path.abspath(unescape_braces(fixed + slash)))
        if Path(folder).is_relative_to(os.path.abspath(bpy.app.tempdir)):
            return ""
        names = [getattr(*part) for part in parts_of_names(owner)] if is_node else []
        # Names that lead upwards must still end within the staging folder.
        for _ in range(_steps_up(rest) + max(map(_steps_up, names), default=0)):
            folder, last = os.path.split(folder)
            rest = f"{escape_braces(last)}/{rest}"
        return f"{escape_braces(with_slashes(str(self.folder_for(folder))))}/{rest}"


def _after_scripts(_: Any) -> None:
    watched_files().end_writes()
    update_view_layers()


def _fixed_start(path: str) -> str:
    """Return a path up to its first variable."""
    if escape_braces("{") == "{":  # this Blender has no templates
        return path
    return path[: len(path.replace("{{", "__").partition("{")[0])]


def _steps_up(path: str) -> int:
    return re.split(r"[/\\]", path).count("..")


def _set_method(owner_type: Any, name: str, method: Callable[..., Any] | None) -> None:
    if method is not None:
        setattr(owner_type, name, method)
    elif name in vars(owner_type):
        delattr(owner_type, name)
