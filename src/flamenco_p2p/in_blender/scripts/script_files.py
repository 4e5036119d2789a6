"""Watch the files that a scene's scripts write, so that they are delivered."""

from __future__ import annotations

import os
import re
import shutil
import stat
import sys
import time
import types
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Any

import bpy

from ..loader import FOLDER
from .script_reads import ScriptReads

_CACHES = re.compile(r"__pycache__|blendcache_.*|fluid-\w{8}|BL_proxy")
_SAVES = re.compile("save|export", re.IGNORECASE)  # in the names of operators
_SETTLED_S = 0.05
_SHARED = "flamenco_p2p_script_files"
_STARTS = ("subprocess.Popen", "os.system")


@cache
def watched_files() -> ScriptFiles:
    """Return this Blender's one `ScriptFiles`, which begins to watch with the first call."""
    files = ScriptFiles()
    files.watch_blender()
    # The stored tasks of jobtypes/run_script.js look for it under this name.
    for_tasks = sys.modules[_SHARED] = types.ModuleType(_SHARED)
    vars(for_tasks)["files"] = files
    return files


class ScriptFiles:
    """Finds the files that scripts write while `is_on`. Python keeps each instance for good.

    Python, images and operators report theirs; others are found by scanning the job's copied files.
    """

    def __init__(self) -> None:
        self.is_on = False
        self.checkout = ""
        self.extended: set[Path] = set()  # opened for appending
        self.removed: set[Path] = set()  # deleted or renamed
        self.of_opening: set[Path] = set()  # written while the .blend was opened
        self.programs: set[str] = set()  # the names of started ones
        self.written: set[Path] = set()  # also read by jobtypes/run_script.js
        self._known: dict[Path, tuple[int, int]] = {}
        self._other_modules: set[str] = set()
        sys.addaudithook(self._on_audit_event)
        self.reads = ScriptReads()

    def before_opening(self, checkout: str) -> None:
        """Watch the scripts that run while a .blend is opened."""
        self.written.clear()
        self._other_modules = {*sys.modules}
        self.checkout, self.is_on = checkout, True
        sys.dont_write_bytecode = True  # after any new file, the node lays the copy out anew

    def after_opening(self, blendfile: str) -> None:
        """Mark the modules that came from the project, as they are like scripts in the file."""
        self.is_on, self.of_opening = False, {*self.written}
        sys.dont_write_bytecode = bool(sys.flags.dont_write_bytecode)
        project = self.checkout or Path(blendfile).parent
        for name in sys.modules.keys() - self._other_modules:
            variables = getattr(sys.modules[name], "__dict__", {})
            path = _absolute(variables.get("__file__") or os.sep)
            is_installed = "site-packages" in path.parts or path.is_relative_to(sys.base_prefix)
            is_installed |= path.is_relative_to(FOLDER)
            if path.suffix == ".py" and path.is_relative_to(project) and not is_installed:
                variables["__of_project__"] = True

    def watch_blender(self) -> None:
        """Also hear of the files that images and operators save; Blender prints nothing."""

        def attribute(image: Any, name: str) -> Any:  # Blender's methods cannot be replaced
            found = bpy.types.bpy_struct.__getattribute__(image, name)
            if not self.is_on or name not in ("save", "save_render"):
                return found

            def save(*values: Any, **named: Any) -> Any:
                path = values[0] if values else named.get("filepath") or image.filepath_raw
                with suppress(OSError, TypeError, ValueError):
                    self._add(path := _absolute(bpy.path.abspath(path)))
                    self.reads.add_written(path)
                return found(*values, **named)

            return save

        bpy.types.Image.__getattribute__ = attribute
        operators = vars(bpy.ops)
        if call := operators.get("_op_call"):
            operators["_op_call"] = lambda *values: self.operate(values[0], call, values, {})
        elif create := operators.get("_op_create_function"):  # since 5.1
            operators["_op_create_function"] = lambda *name: _Operator(self, create(*name))

    def operate(self, name: str, call: Any, values: Any, named: dict[str, Any]) -> Any:
        """Call an operator, and note the files that it saves or reads."""
        paths = []
        with suppress(LookupError, TypeError, ValueError):  # the operator reports wrong values
            given = next((one for one in values[::-1] if isinstance(one, dict) and one), named)
            folder = given.get("directory") or os.path.dirname(given["filepath"])  # noqa: PTH120
            names = [f"{folder}/{one['name']}" for one in given.get("files", ())]
            paths = [_absolute(bpy.path.abspath(one)) for one in names or [given["filepath"]]]
        before = {path: _state(path) for path in paths if self.is_on}
        if not _SAVES.search(name):
            for path in paths:  # one that is appended from leads into a .blend
                self.reads.look(re.sub(r"(?<=\.blend)[/\\].*", "", str(path)), sys._getframe(2))
        elif self.is_on:
            for path in paths or ([_absolute(bpy.data.filepath)] if "mainfile" in name else []):
                with suppress(OSError):  # the operator reports it
                    self._add(path)
        result = call(*values, **named)
        for path in (one for one in before if _state(one) != before[one]):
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
        before, self._known = self._known, self._scan()
        opened, self.written = self.written, set()
        found = {path for path, state in self._known.items() if before.get(path) != state} - opened
        if found:  # another Blender may render the same copy, and still be writing
            with suppress(FileNotFoundError):
                found -= {Path(os.fsdecode(one)) for one in self._claims.read_bytes().split(b"\0")}
        if found:
            time.sleep(_SETTLED_S)
            found = {path for path in found if _state(path) == self._known[path]}
        # Scripts may keep the files of the opening open, and write to them in any frame.
        return sorted(path for path in found | opened | self.of_opening if path.is_file())

    @property
    def _claims(self) -> Path:
        """The list of files in the checkout that scripts of any Blender have opened."""
        return Path(f"{self.checkout}-written")

    def _scan(self) -> dict[Path, tuple[int, int]]:
        paths = []
        for folder, folders, names in os.walk(self.checkout) if self.checkout else ():
            folders[:] = [name for name in folders if not _CACHES.fullmatch(name)]
            paths += [Path(folder, name) for name in names]
        return {path: _state(path) for path in paths}

    def _on_audit_event(self, event: str, arguments: tuple[Any, ...]) -> None:
        if self.is_on and event in _STARTS:
            with suppress(IndexError, TypeError):
                command = os.fsdecode(arguments[0] or arguments[1])
                self.programs.add(Path(re.findall(r'"[^"]+|\S+', command)[0].lstrip('"')).name)
        if not self.is_on or event not in ("open", "os.rename", "os.remove"):
            return
        with suppress(OSError, TypeError, ValueError):  # such as a descriptor for a path
            path = _absolute(arguments[0])
            if event != "open":
                self.removed.add(path)
                if os.name == "nt":  # it deletes no read-only file
                    self._make_writable(path)
                if event == "os.rename":
                    self._add(_absolute(arguments[1]))
            elif arguments[2] & (os.O_WRONLY | os.O_RDWR) and path != self._claims:
                self._add(path)
                if arguments[2] & os.O_APPEND:
                    self.extended.add(path)

    def _add(self, path: Path) -> None:
        if ".pyc" in path.suffixes or "__pycache__" in path.parts or path in self.written:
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
        self.is_on = False
        try:
            shutil.copyfile(path, copy)
            if os.path.samestat(status, path.stat()):  # else another Blender was faster
                _replace_read_only(path, copy)
        finally:
            with suppress(OSError):
                copy.unlink()
            self.is_on = True


class _Operator:
    """Stands for one of Blender's operators, whose type cannot be changed."""

    def __init__(self, files: ScriptFiles, operator: Any) -> None:
        self._files, self._operator = files, operator

    def __getattr__(self, name: str) -> Any:
        return getattr(self._operator, name)

    def __call__(self, *values: Any, **named: Any) -> Any:
        return self._files.operate(self._operator.idname_py(), self._operator, values, named)


def _replace_read_only(path: Path, new: Path) -> None:
    if os.name == "nt":  # for all links; the node protects its file again at the next use
        path.chmod(stat.S_IWRITE)
    try:
        new.replace(path)
    except OSError:
        path.chmod(path.stat().st_mode & ~0o222)  # the script must not write to the cache
        raise


def _absolute(path: Any) -> Path:
    return Path(os.path.abspath(os.fsdecode(path)))  # noqa: PTH100 -- links stay


def _state(path: Path) -> tuple[int, int]:
    """Return a file's size and time. The node changes the time of those that it has linked."""
    try:
        status = path.lstat()
    except OSError:
        return -1, 0
    return status.st_size, status.st_mtime_ns if status.st_nlink == 1 else 0
