"""Tell `worker/blender/reads` which files scripts and nodes look for.

Python's audit events tell what is opened or listed. Tests for a file's existence have no event, so
their functions are wrapped. Blender's own loaders show in the paths of the file's data.
"""

from __future__ import annotations

import functools
import glob
import json
import os
import re
import stat
import sys
from collections.abc import Callable, Iterable
from contextlib import suppress
from types import FrameType
from typing import Any, NamedTuple

import bpy

from ..loader import FOLDER
from ..protocol import lines
from ..protocol.lines import Observed

# Paths are texts here: this runs for each file that Python touches.
# ruff: noqa: PTH100, PTH118, PTH120, PTH207

_WRITES = {"os.mkdir": 0, "os.rename": 1}  # where the new path is among the values
_EVENTS = {
    *("open", "compile", "os.listdir", "os.scandir", "shutil.copyfile", *_WRITES),
    *("glob.glob/2", "pathlib.Path.glob", "pathlib.Path.rglob"),
}
_TESTS = {os: ("stat", "access"), os.path: ("exists", "lexists", "isfile", "isdir")}
_OF_THE_SYSTEM = ("/etc", "/proc", "/sys", "/usr/lib", "/usr/share") * (os.name != "nt")
_PACKAGES = re.compile(r"[/\\]((site|dist)-packages|blender-profile)\b")  # and a job's add-ons
_LISTS_FOR_A_SEARCH = re.compile(r"\bglob\.py:|:(r?glob|_fill_cache)$")  # a file and its function
_PROGRAM = os.path.join(FOLDER.parent, "")
_stat = os.stat


class _State(NamedTuple):
    size: int = 0  # as `farm.completion.Read` has it
    version: int = 0
    is_missing: bool = False
    is_file: bool = False  # and no folder or device


class ScriptReads:
    """Prints each file, or pattern in a folder, once after a .blend was opened."""

    def __init__(self) -> None:
        resources = map(bpy.utils.resource_path, ("LOCAL", "SYSTEM"))
        self._libraries = _folders((os.path.dirname(os.__file__), *resources))
        others = sys.prefix, bpy.utils.resource_path("USER"), os.getenv("SYSTEMROOT", ""), _PROGRAM
        self._ignored = self._libraries + _folders((*_OF_THE_SYSTEM, *others))
        self._checkout: tuple[str, ...] = ()
        self._states: dict[tuple[str, str], _State] = {}
        self._written: set[str] = set()
        self._of_data: set[str] | None = set()  # None: the file is not read yet
        sys.addaudithook(self._on_audit_event)
        sys.meta_path.append(self)
        bpy.app.handlers.load_post.append(bpy.app.handlers.persistent(lambda *_: self._on_opened()))
        for module, names in _TESTS.items():
            for name in names:
                setattr(module, name, self._reporting(getattr(module, name)))

    def before_opening(self, checkout: str) -> None:
        self._checkout, self._states, self._written = _folders([checkout]), {}, set()
        self._of_data = None
        _say(Observed.OPENING)

    def _on_opened(self) -> None:
        """Name the folder of the submitted file, also if its baked copy is open."""
        originals = (one.get("baked_from") for one in bpy.data.scenes)
        submitted = bpy.path.abspath(next(filter(None, originals), bpy.data.filepath))
        _say(Observed.OPENED, os.path.dirname(os.path.normpath(submitted)))
        self.look_at_data()
        nodes = (node for group in bpy.data.node_groups for node in group.nodes)
        if any(node.bl_idname.startswith("GeometryNodeImport") for node in nodes):
            bpy.app.handlers.frame_change_post.append(_report_nodes)

    def look_at_data(self) -> None:
        """Report the paths that scripts have given to images, libraries and other data."""
        paths = {*map(os.path.normpath, bpy.utils.blend_paths(absolute=True))}
        for path in () if self._of_data is None else sorted(paths - self._of_data):
            self._add(path)
        self._of_data = paths

    def have_changed(self, frames: str) -> bool:
        """Return whether scripts would now read something else. `frames`: an output path."""
        own = re.compile(re.sub(r"(\\#)+", r"\\d+", re.escape(os.path.normpath(frames))))
        return any(
            _state(path, pattern) != state
            for (path, pattern), state in list(self._states.items())
            if not (path.startswith(self._checkout) or own.match(path))
        )

    def find_spec(self, name: str, folders: Iterable[str] | None, *_: Any) -> None:
        """Report a module that no other finder has found, unless a library only tries it."""
        frame: Any = sys._getframe(1)
        while frame.f_back and "importlib" in frame.f_code.co_filename:
            frame = frame.f_back
        if not frame.f_code.co_filename.startswith(self._libraries):
            for folder in sys.path if folders is None else folders:
                for ending in (".py", ""):
                    self.look(os.path.join(folder, name.rpartition(".")[2] + ending), frame)

    def look(self, path: Any, frame: FrameType | None, pattern: str = "") -> None:
        """Report a path if a script is the caller. This never raises."""
        with suppress(OSError, TypeError, ValueError):  # such as a descriptor for a path
            if self._is_of_script(frame):
                self._add(os.fsdecode(path), pattern)

    def _is_of_script(self, frame: Any) -> bool:
        """Return whether code is neither this program's nor an argument of Blender's."""
        while frame is not None:
            file = frame.f_code.co_filename
            if file.startswith(("<frozen", *self._libraries)):
                if _LISTS_FOR_A_SEARCH.search(_name(frame)):
                    return False
            elif not file.startswith("<"):
                return not file.startswith(_PROGRAM)
            elif frame.f_globals.get("__name__") == "__main__":
                return not str(frame.f_globals.get("__file__", "<")).startswith("<")
            else:
                return True
            frame = frame.f_back
        return False

    def _add(self, path: str, pattern: str = "") -> None:
        path = re.sub(r"__pycache__[/\\](\w+)\.[^/\\]*pyc$", r"\1.py", os.path.abspath(path))
        is_copy = f"{path}{os.sep}".startswith(self._checkout)
        is_installed = f"{path}{os.sep}".startswith((*self._ignored, bpy.app.tempdir or "\0"))
        if (is_installed and not is_copy) or _PACKAGES.search(path):
            return
        if (path, pattern) not in self._states and path not in self._written:
            state = self._states[path, pattern] = _state(path, pattern)
            if pattern or state.is_missing or (state.is_file and not is_copy):
                _say(Observed.READ, path, pattern, state.size, state.is_missing)

    def add_written(self, path: Any) -> None:
        """What a script saves is none of its inputs, even if it has looked there before."""
        with suppress(TypeError, ValueError):
            self._written.add(path := os.path.abspath(os.fsdecode(path)))
            if self._states.pop((path, ""), None):
                _say(Observed.WRITTEN, path)

    def _reporting(self, test: Callable[..., Any]) -> Callable[..., Any]:
        @functools.wraps(test)
        def reporting(*values: Any, **named: Any) -> Any:
            if values and named.get("dir_fd") is None:
                self.look(values[0], sys._getframe().f_back)
            return test(*values, **named)

        for able in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks):
            able.update([reporting] if test in able else ())  # `shutil` asks
        return reporting

    def _on_audit_event(self, event: str, values: tuple[Any, ...]) -> None:
        if event not in _EVENTS:
            return
        caller = sys._getframe().f_back
        if event == "compile":  # before the first text runs, the data is as it was saved
            if self._of_data is None and ".blend" in str(values[1]):
                self.look_at_data()
        elif event == "shutil.copyfile":
            if not self._is_of_script(caller):  # so it is put among the results
                _say(Observed.DELIVERED, *map(str, values))
        elif event in _WRITES or (event == "open" and values[2] & (os.O_WRONLY | os.O_CREAT)):
            self.add_written(values[_WRITES.get(event, 0)])
        elif event == "open":
            self.look(values[0], caller)
        elif event in ("os.listdir", "os.scandir"):
            self.look(values[0] or ".", caller, "*")
        elif caller is not None:
            self._add_search(event, values, caller.f_back)

    def _add_search(self, event: str, values: tuple[Any, ...], caller: Any) -> None:
        while caller and _LISTS_FOR_A_SEARCH.search(_name(caller)):
            caller = caller.f_back
        folder, pattern = (values[2] or "", values[0]) if event == "glob.glob/2" else values
        with suppress(TypeError):
            pattern = ("**/" if event.endswith("rglob") else "") + os.fsdecode(pattern)
            start = re.split(r"[*?\[]", re.sub(r"\[[*?\[]\]", "...", pattern))[0]
            start = (
                pattern if len(start) == len(pattern) else pattern[: len(os.path.dirname(start))]
            )
            path = os.path.join(os.fsdecode(folder), re.sub(r"\[([*?\[])\]", r"\1", start))
            self.look(path, caller, pattern[len(start) :].replace(os.sep, "/").strip("/"))


def _name(frame: FrameType) -> str:
    return f"{frame.f_code.co_filename}:{frame.f_code.co_name}"


def _report_nodes(_scene: Any, depsgraph: Any) -> None:
    """Some nodes that import files print nothing. The viewport may show another frame."""
    for obj in bpy.data.objects if depsgraph.mode == "RENDER" else ():
        for modifier in obj.modifiers:
            for warning in getattr(modifier, "node_warnings", ()):
                if warning.type == "ERROR" and re.search("Import|open", warning.message):
                    _say(Observed.NODE, obj.name, warning.message)


_report_nodes.forgets_frames = True  # type: ignore[attr-defined]


def _state(path: str, pattern: str) -> _State:
    if pattern:
        found = glob.glob(os.path.join(glob.escape(path), pattern), recursive=True)
        return _State(len(found), hash(frozenset(found)))
    try:
        status = _stat(path)
    except OSError:
        return _State(is_missing=True)
    is_file = stat.S_ISREG(status.st_mode)
    return _State(status.st_size, status.st_mtime_ns, is_file=True) if is_file else _State()


def _folders(paths: Iterable[str]) -> tuple[str, ...]:
    return tuple(os.path.join(os.path.abspath(one), "") for one in paths if one)


def _say(kind: Observed, *facts: object) -> None:
    """Print at once, and also while earlier frames are evaluated in silence."""
    with suppress(OSError):
        os.write(2, f"{lines.OBSERVED}{json.dumps([kind, *facts])}\n".encode())
