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

from ...common.protocol import lines
from ...common.protocol.lines import Observed
from ..handlers import forgets_frames
from ..loader import FOLDER

# Paths are texts here: this runs for each file that Python touches.
# ruff: noqa: PTH100, PTH118, PTH120, PTH207

_WRITES = {"os.mkdir": 0, "os.rename": 1}  # the index of the new path among the event's values
_EVENTS = {
    "open",
    "compile",
    "os.listdir",
    "os.scandir",
    "shutil.copyfile",
    *_WRITES,
    "glob.glob/2",
    "pathlib.Path.glob",
    "pathlib.Path.rglob",
}
_EXISTENCE_TESTS = {os: ("stat", "access"), os.path: ("exists", "lexists", "isfile", "isdir")}
_SYSTEM_FOLDERS = () if os.name == "nt" else ("/etc", "/proc", "/sys", "/usr/lib", "/usr/share")
# These folders hold installed packages, and a job's add-ons.
_PACKAGES = re.compile(r"[/\\]((site|dist)-packages|blender-profile)\b")
# This matches "file:function" of the code that lists folders to find a pattern or a module.
_LISTS_FOR_A_SEARCH = re.compile(r"\bglob\.py:|:(r?glob|_fill_cache)$")
_WILDCARD = re.compile(r"[*?\[]")
_ESCAPED_WILDCARD = re.compile(r"\[([*?\[])\]")
_PROGRAM_FOLDER = os.path.join(FOLDER.parent, "")
_stat = os.stat  # `ScriptReads` replaces `os.stat` with a function that reports


class _State(NamedTuple):
    """A state describes a file, or the matches of a pattern, well enough to notice a change."""

    size: int = 0  # as `farm.completion.Read` has it
    version: int = 0
    is_missing: bool = False
    is_file: bool = False  # a folder or a device is no file


class ScriptReads:
    """This watcher prints each file or pattern that scripts read, once for each opened .blend."""

    def __init__(self) -> None:
        resources = map(bpy.utils.resource_path, ("LOCAL", "SYSTEM"))
        self._libraries = _folders((os.path.dirname(os.__file__), *resources))
        others = (
            sys.prefix,
            bpy.utils.resource_path("USER"),
            os.getenv("SYSTEMROOT", ""),
            _PROGRAM_FOLDER,
        )
        self._ignored = self._libraries + _folders((*_SYSTEM_FOLDERS, *others))
        self._checkout: tuple[str, ...] = ()
        self._states: dict[tuple[str, str], _State] = {}
        self._written: set[str] = set()
        self._data_paths: set[str] | None = set()  # it is None until the .blend is read
        sys.addaudithook(self._on_audit_event)
        sys.meta_path.append(self)
        bpy.app.handlers.load_post.append(bpy.app.handlers.persistent(lambda *_: self._on_opened()))
        for module, names in _EXISTENCE_TESTS.items():
            for name in names:
                setattr(module, name, self._reporting(getattr(module, name)))

    def before_opening(self, checkout: str) -> None:
        """Forget the reads so far, and tell the node that a .blend is being opened."""
        self._checkout = _folders([checkout])
        self._states = {}
        self._written = set()
        self._data_paths = None
        _print_observation(Observed.OPENING)

    def _on_opened(self) -> None:
        """Name the folder of the submitted file, also if its baked copy is open."""
        originals = (scene.get("baked_from") for scene in bpy.data.scenes)
        submitted = bpy.path.abspath(next(filter(None, originals), bpy.data.filepath))
        _print_observation(Observed.OPENED, os.path.dirname(os.path.normpath(submitted)))
        self.look_at_data()
        if has_import_nodes():
            bpy.app.handlers.frame_change_post.append(_report_nodes)

    def look_at_data(self) -> None:
        """Report the paths that scripts have given to images, libraries and other data."""
        paths = {*map(os.path.normpath, bpy.utils.blend_paths(absolute=True))}
        if self._data_paths is not None:
            for path in sorted(paths - self._data_paths):
                self._add(path)
        self._data_paths = paths

    def have_changed(self, output_path: str) -> bool:
        """Return whether scripts would now read something else.

        The job's copied files, and its frames at `output_path`, do not count.
        """
        escaped_path = re.escape(os.path.normpath(output_path))
        own_frames = re.compile(re.sub(r"(\\#)+", r"\\d+", escaped_path))  # digits replace "#"
        return any(
            _state(path, pattern) != state
            for (path, pattern), state in list(self._states.items())
            if not (path.startswith(self._checkout) or own_frames.match(path))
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
        with suppress(OSError, TypeError, ValueError):  # the path may be a descriptor
            if self._is_of_script(frame):
                self._add(os.fsdecode(path), pattern)

    def _is_of_script(self, frame: FrameType | None) -> bool:
        """Return whether a script is the caller, and not this program or an argument of Blender's.

        The libraries of Python and Blender act for their own caller.
        """
        while frame is not None:
            file = frame.f_code.co_filename
            if file.startswith(("<frozen", *self._libraries)):
                if _lists_for_a_search(frame):
                    return False
            elif not file.startswith("<"):
                return not file.startswith(_PROGRAM_FOLDER)
            elif frame.f_globals.get("__name__") == "__main__":
                return not str(frame.f_globals.get("__file__", "<")).startswith("<")
            else:
                return True
            frame = frame.f_back
        return False

    def _add(self, path: str, pattern: str = "") -> None:
        """Remember the first read of a path that is not installed; print it if the node needs it.

        A copied file that exists is not printed. Bytecode counts as its source file.
        """
        path = re.sub(r"__pycache__[/\\](\w+)\.[^/\\]*pyc$", r"\1.py", os.path.abspath(path))
        is_copy = f"{path}{os.sep}".startswith(self._checkout)
        is_installed = f"{path}{os.sep}".startswith((*self._ignored, bpy.app.tempdir or "\0"))
        if (is_installed and not is_copy) or _PACKAGES.search(path):
            return
        if (path, pattern) not in self._states and path not in self._written:
            state = self._states[path, pattern] = _state(path, pattern)
            if pattern or state.is_missing or (state.is_file and not is_copy):
                _print_observation(Observed.READ, path, pattern, state.size, state.is_missing)

    def add_written(self, path: Any) -> None:
        """Note a file that a script saves. It is no input, even if the script has looked for it."""
        with suppress(TypeError, ValueError):
            path = os.path.abspath(os.fsdecode(path))
            self._written.add(path)
            if self._states.pop((path, ""), None):
                _print_observation(Observed.WRITTEN, path)

    def _reporting(self, test: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap a function such as `os.path.exists`, so that it reports the paths that it tests."""

        @functools.wraps(test)
        def reporting(*values: Any, **named: Any) -> Any:
            if values and named.get("dir_fd") is None:
                self.look(values[0], sys._getframe().f_back)
            return test(*values, **named)

        # `shutil` looks into these sets to learn what a function supports.
        for functions in (os.supports_fd, os.supports_dir_fd, os.supports_follow_symlinks):
            if test in functions:
                functions.add(reporting)
        return reporting

    def _on_audit_event(self, event: str, values: tuple[Any, ...]) -> None:
        """Note the files that Python opens, lists, copies or searches for."""
        if event not in _EVENTS:
            return
        caller = sys._getframe().f_back
        if event == "compile":  # before the first text runs, the data is as it was saved
            if self._data_paths is None and ".blend" in str(values[1]):
                self.look_at_data()
        elif event == "shutil.copyfile":
            if not self._is_of_script(caller):  # this program puts the file among the results
                _print_observation(Observed.DELIVERED, *map(str, values))
        elif event in _WRITES or (event == "open" and values[2] & (os.O_WRONLY | os.O_CREAT)):
            self.add_written(values[_WRITES.get(event, 0)])
        elif event == "open":
            self.look(values[0], caller)
        elif event in ("os.listdir", "os.scandir"):
            self.look(values[0] or ".", caller, "*")
        elif caller is not None:
            self._add_search(event, values, caller.f_back)

    def _add_search(self, event: str, values: tuple[Any, ...], caller: FrameType | None) -> None:
        """Report a glob as a folder and a pattern in it, or as a path if it has no wildcard."""
        while caller is not None and _lists_for_a_search(caller):
            caller = caller.f_back
        if event == "glob.glob/2":
            pattern = values[0]
            folder = values[2] or ""
        else:
            folder, pattern = values
        with suppress(TypeError):
            pattern = os.fsdecode(pattern)
            if event.endswith("rglob"):
                pattern = f"**/{pattern}"
            start, rest = _split_pattern(pattern)
            self.look(os.path.join(os.fsdecode(folder), start), caller, rest)


def _split_pattern(pattern: str) -> tuple[str, str]:
    """Split a glob into the plain path before the first name with a wildcard, and the rest."""
    masked = _ESCAPED_WILDCARD.sub("...", pattern)  # the mask has the same length
    wildcard = _WILDCARD.search(masked)
    end = len(os.path.dirname(masked[: wildcard.start()])) if wildcard else len(pattern)
    path = _ESCAPED_WILDCARD.sub(r"\1", pattern[:end])
    return path, pattern[end:].replace(os.sep, "/").strip("/")


def _lists_for_a_search(frame: FrameType) -> bool:
    return bool(_LISTS_FOR_A_SEARCH.search(f"{frame.f_code.co_filename}:{frame.f_code.co_name}"))


def has_import_nodes() -> bool:
    """Return whether geometry nodes read files. Only the viewport keeps their errors."""
    nodes = (node for group in bpy.data.node_groups for node in group.nodes)
    return any(node.bl_idname.startswith("GeometryNodeImport") for node in nodes)


@forgets_frames
def _report_nodes(_scene: Any, depsgraph: Any) -> None:
    """Report the errors of geometry nodes that import files, as some of them print nothing."""
    if depsgraph.mode != "RENDER":  # the viewport may show another frame
        return
    for obj in bpy.data.objects:
        for modifier in obj.modifiers:
            for warning in getattr(modifier, "node_warnings", ()):
                if warning.type == "ERROR" and re.search("Import|open", warning.message):
                    _print_observation(Observed.NODE, obj.name, warning.message)


def _state(path: str, pattern: str) -> _State:
    """Return the present state of a file, or of a pattern's matches in a folder."""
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
    """Return absolute paths that end with a separator, for use with `startswith`."""
    return tuple(os.path.join(os.path.abspath(path), "") for path in paths if path)


def _print_observation(kind: Observed, *facts: object) -> None:
    """Print an observation at once, even while earlier frames are evaluated in silence."""
    with suppress(OSError):
        os.write(2, f"{lines.OBSERVED}{json.dumps([kind, *facts])}\n".encode())
