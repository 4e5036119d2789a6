"""Watch the files that a scene's scripts write, so that they are delivered."""

from __future__ import annotations

import atexit
import os
import re
import shutil
import stat
import sys
import time
import types
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

import bpy

from ..loader import FOLDER
from .script_reads import ScriptReads
from .shared_writes import SharedWrites

_CACHE_FOLDERS = re.compile(r"__pycache__|blendcache_.*|fluid-\w{8}|BL_proxy")
_SAVES = re.compile("save|export", re.IGNORECASE)  # matches the names of operators that write
_SETTLED_S = 0.05  # a file that does not change for so long counts as finished
_MODULE_FOR_TASKS = "flamenco_p2p_script_files"
_FILE_EVENTS = ("open", "os.rename", "os.remove")
_PROGRAM_EVENTS = ("subprocess.Popen", "os.system")


@cache
def watched_files() -> ScriptFiles:
    """Return this Blender's one `ScriptFiles`, which begins to watch with the first call."""
    files = ScriptFiles()
    files.watch_blender()
    atexit.register(files.end_writes)
    # The stored tasks of jobtypes/run_script.js look for it under this name.
    for_tasks = sys.modules[_MODULE_FOR_TASKS] = types.ModuleType(_MODULE_FOR_TASKS)
    vars(for_tasks)["files"] = files
    return files


def end_all_writes() -> None:
    """Do what Python's exit would do, for a Blender that ends without it."""
    if watched_files.cache_info().currsize:
        watched_files().end_writes()


class ScriptFiles:
    """This watcher finds the files that scripts write while `is_on` is set.

    Python, images and operators report their files; others are found by scanning the job's copied
    files. Python keeps each instance for good, as an audit hook cannot be removed.
    """

    def __init__(self) -> None:
        self.is_on = False
        self.checkout = ""
        self.extended: set[Path] = set()  # files that were opened for appending
        self.removed: set[Path] = set()  # files that were deleted or renamed
        self.of_opening: set[Path] = set()  # files that were written while the .blend was opened
        self.programs: set[str] = set()  # the names of the programs that scripts have started
        self.written: set[Path] = set()  # jobtypes/run_script.js reads this, too
        self.renders_still = False  # a script has called for a single picture
        self._shared: SharedWrites | None = None
        self._known: dict[Path, tuple[int, int]] = {}  # the result of the last scan
        self._other_modules: set[str] = set()  # these were imported before the .blend was opened
        sys.addaudithook(self._on_audit_event)
        self.reads = ScriptReads()

    def before_opening(self, checkout: str) -> None:
        """Watch the scripts that run while a .blend is opened."""
        self.written.clear()
        self._other_modules = {*sys.modules}
        self.checkout = checkout
        self._shared = None  # this Blender may have had a shared file before
        self.is_on = True
        sys.dont_write_bytecode = True  # after any new file, the node lays the copy out anew

    def after_opening(self, blendfile: str) -> None:
        """Mark the modules that came from the project, as they are like scripts in the file."""
        self.is_on = False
        self.of_opening = {*self.written}
        self.end_writes()
        sys.dont_write_bytecode = bool(sys.flags.dont_write_bytecode)
        project = self.checkout or Path(blendfile).parent
        for name in sys.modules.keys() - self._other_modules:
            variables = getattr(sys.modules[name], "__dict__", {})
            path = _absolute(variables.get("__file__") or os.sep)
            is_installed = "site-packages" in path.parts or path.is_relative_to(sys.base_prefix)
            is_installed |= path.is_relative_to(FOLDER.parent)
            if path.suffix == ".py" and path.is_relative_to(project) and not is_installed:
                variables["__of_project__"] = True

    def guard_shared_files(self) -> None:
        """Protect people's files from the scripts of the next .blend."""
        self._shared, self.is_on = SharedWrites(), True

    def end_writes(self) -> None:
        """Note that scripts have finished their files."""
        if self._shared is not None:
            with self.unwatched():
                self._shared.end()

    @contextmanager
    def unwatched(self) -> Iterator[None]:
        """Leave out the files that this package writes in a context."""
        was_on, self.is_on = self.is_on, False
        try:
            yield
        finally:
            self.is_on = was_on

    def watch_blender(self) -> None:
        """Also watch the files that images and operators save, as Blender prints nothing."""
        self._watch_images()
        self._watch_operators()

    def _watch_images(self) -> None:
        """Wrap the methods that save an image whenever a script looks them up."""

        def attribute(image: Any, name: str) -> Any:  # Blender's methods cannot be replaced
            found = bpy.types.bpy_struct.__getattribute__(image, name)
            if not self.is_on or name not in ("save", "save_render"):
                return found

            def save(*values: Any, **named: Any) -> Any:
                path = values[0] if values else named.get("filepath") or image.filepath_raw
                with suppress(TypeError, ValueError):
                    path = _absolute(bpy.path.abspath(path))
                    self._guard(path)
                    with suppress(OSError):
                        self._add(path)
                        self.reads.add_written(path)
                return found(*values, **named)

            return save

        bpy.types.Image.__getattribute__ = attribute

    def _watch_operators(self) -> None:
        """Lead each call of an operator through `operate`."""
        operators = vars(bpy.ops)
        if call := operators.get("_op_call"):
            operators["_op_call"] = lambda *values: self.operate(values[0], call, values, {})
        elif create := operators.get("_op_create_function"):  # since 5.1
            operators["_op_create_function"] = lambda *name: _Operator(self, create(*name))

    def operate(self, name: str, call: Any, values: Any, named: dict[str, Any]) -> Any:
        """Call an operator, and note the files that it saves or reads."""
        paths = _operator_paths(values, named)
        states_before = {path: _state(path) for path in paths if self.is_on}
        if not _SAVES.search(name):
            for path in paths:
                # The path of appended data leads into a .blend.
                file = re.sub(r"(?<=\.blend)[/\\].*", "", str(path))
                self.reads.look(file, sys._getframe(2))  # frame 1 is the operator's wrapper
        elif self.is_on:
            if not paths and "mainfile" in name:
                paths = [_absolute(bpy.data.filepath)]
            for path in paths:
                self._guard(path)
                with suppress(OSError):  # the operator reports the error
                    self._add(path)
        within_still = self.renders_still
        self.renders_still = _properties(values, named).get("write_still") is True
        try:
            result = call(*values, **named)
        finally:
            self.renders_still = within_still
        for path, state in states_before.items():
            if _state(path) != state:
                self.written.add(path)
                self.reads.add_written(path)
        return result

    def begin(self) -> None:
        """Forget all that was written so far."""
        self.written.clear()
        self.removed.clear()
        self._known = self._scan()

    def take(self) -> list[Path]:
        """Return the files that were written since the last call."""
        self.reads.look_at_data()
        before = self._known
        self._known = self._scan()
        opened, self.written = self.written, set()
        found = {path for path, state in self._known.items() if before.get(path) != state} - opened
        if found:  # another Blender may render the same copy, and still be writing
            with suppress(FileNotFoundError):
                claimed = self._claims.read_bytes().split(b"\0")
                found -= {Path(os.fsdecode(path)) for path in claimed}
        if found:
            time.sleep(_SETTLED_S)
            found = {path for path in found if _state(path) == self._known[path]}
        # Scripts may keep the files of the opening open, and write to them in any frame.
        return sorted(path for path in found | opened | self.of_opening if path.is_file())

    @property
    def _claims(self) -> Path:
        """This file lists the files in the checkout that scripts of any Blender have opened."""
        return Path(f"{self.checkout}-written")

    def _scan(self) -> dict[Path, tuple[int, int]]:
        """Return the size and time of each file in the checkout, except for caches."""
        if not self.checkout:
            return {}
        paths = []
        for folder, folders, names in os.walk(self.checkout):
            folders[:] = [name for name in folders if not _CACHE_FOLDERS.fullmatch(name)]
            paths += [Path(folder, name) for name in names]
        return {path: _state(path) for path in paths}

    def _on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Note the programs that Python starts, and the files that it changes."""
        if not self.is_on:
            return
        if event in _PROGRAM_EVENTS:
            with suppress(IndexError, TypeError):
                command = os.fsdecode(arguments[0] or arguments[1])
                program = re.findall(r'"[^"]+|\S+', command)[0].lstrip('"')
                self.programs.add(Path(program).name)
        elif event in _FILE_EVENTS:
            with suppress(TypeError, ValueError):
                if overwritten := _overwritten_by(event, arguments):
                    self._guard(overwritten)
            with suppress(OSError, TypeError, ValueError):  # the path may be a descriptor
                self._on_file_event(event, arguments)

    def _on_file_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        """Note a file that Python is about to write, rename or delete."""
        path = _absolute(arguments[0])
        if event == "open":
            flags = arguments[2]
            if flags & (os.O_WRONLY | os.O_RDWR) and path != self._claims:
                self._add(path)
                if flags & os.O_APPEND:
                    self.extended.add(path)
            return
        self.removed.add(path)
        if os.name == "nt":  # Windows deletes no read-only file
            self._make_writable(path)
        if event == "os.rename":
            self._add(_absolute(arguments[1]))

    def _guard(self, path: Path) -> None:
        """Prepare a shared file that is about to be overwritten. An `OSError` stops the script."""
        if self._shared is not None and not _is_bytecode(path):
            with self.unwatched():
                self._shared.begin(path)

    def _add(self, path: Path) -> None:
        """Note a file that is about to be written; in the checkout, claim and prepare it."""
        if _is_bytecode(path) or path in self.written:
            return
        self.written.add(path)
        if self.checkout and path.is_relative_to(self.checkout):
            path.parent.mkdir(parents=True, exist_ok=True)  # only folders with inputs are copied
            with self._claims.open("ab") as claims:
                claims.write(os.fsencode(path) + b"\0")
            self._make_writable(path)

    def _make_writable(self, path: Path) -> None:
        """Replace an input, which is a read-only link to the node's cache, with a copy."""
        if not self.checkout or not path.is_file():
            return
        path = path.resolve()
        status = path.stat()
        is_own = status.st_nlink == 1 and status.st_mode & stat.S_IWUSR
        if is_own or not path.is_relative_to(Path(self.checkout).resolve()):
            return
        copy = Path(f"{self._claims}-{os.getpid()}")
        with self.unwatched():
            try:
                shutil.copyfile(path, copy)
                if os.path.samestat(status, path.stat()):  # else another Blender was faster
                    _replace_read_only(path, copy)
            finally:
                with suppress(OSError):
                    copy.unlink()


class _Operator:
    """This wrapper stands for one of Blender's operators, whose type cannot be changed."""

    def __init__(self, files: ScriptFiles, operator: Any) -> None:
        self._files = files
        self._operator = operator

    def __getattr__(self, name: str) -> Any:
        return getattr(self._operator, name)

    def __call__(self, *values: Any, **named: Any) -> Any:
        return self._files.operate(self._operator.idname_py(), self._operator, values, named)


def _is_bytecode(path: Path) -> bool:
    return ".pyc" in path.suffixes or "__pycache__" in path.parts


def _overwritten_by(event: str, arguments: tuple[Any, ...]) -> Path | None:
    """Return the file whose bytes an audit event may destroy; appending destroys none."""
    if event == "os.rename":
        return _absolute(arguments[1])
    if event != "open" or arguments[2] & (os.O_APPEND | os.O_EXCL):
        return None
    return _absolute(arguments[0]) if arguments[2] & (os.O_WRONLY | os.O_RDWR) else None


def _properties(values: Any, named: dict[str, Any]) -> dict[str, Any]:
    """Return the properties among the arguments of an operator."""
    dictionaries = (value for value in reversed(values) if isinstance(value, dict) and value)
    return next(dictionaries, named)


def _operator_paths(values: Any, named: dict[str, Any]) -> list[Path]:
    """Return the files that an operator's arguments name."""
    try:
        properties = _properties(values, named)
        folder = properties.get("directory") or os.path.dirname(properties["filepath"])  # noqa: PTH120
        listed = [f"{folder}/{file['name']}" for file in properties.get("files", ())]
        return [_absolute(bpy.path.abspath(path)) for path in listed or [properties["filepath"]]]
    except (LookupError, TypeError, ValueError):  # the operator reports wrong values
        return []


def _replace_read_only(path: Path, new: Path) -> None:
    """Replace a link to the node's cache with a new file, or leave it read-only."""
    if os.name == "nt":  # this affects all links; the node protects its file again at the next use
        path.chmod(stat.S_IWRITE)
    try:
        new.replace(path)
    except OSError:
        path.chmod(path.stat().st_mode & ~0o222)  # the script must not write to the cache
        raise


def _absolute(path: Any) -> Path:
    return Path(os.path.abspath(os.fsdecode(path)))  # noqa: PTH100 -- links stay


def _state(path: Path) -> tuple[int, int]:
    """Return a file's size and time. A linked file gets no time, as the node changes that."""
    try:
        status = path.lstat()
    except OSError:
        return -1, 0
    return status.st_size, status.st_mtime_ns if status.st_nlink == 1 else 0
