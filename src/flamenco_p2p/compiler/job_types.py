"""Find and read job-type scripts, and the modules that they can `require`.

The folders are read for every request, so that changes to scripts take effect at once.
"""

import hashlib
import os
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from msgspec import Struct

from flamenco_p2p.common.text import UndecodableText, decode_text

_SMALLEST_SCRIPT_BYTES: Final = 8
_MAX_MODULES: Final = 2000
_MAX_MODULE_BYTES: Final = 8 << 20
_SHIPPED: Final = "node_modules/flamenco-p2p"


class UnreadableScript(Exception):
    """This file cannot be a script, for the given reason."""


class Script(Struct, frozen=True):
    file: str
    text: str

    @property
    def uses_require(self) -> bool:
        return "require" in self.text.replace("required", "")  # which most settings are


def job_type_name(file: str) -> str:
    """Return the job type's name for a file name: `my_job.js` is `my-job`."""
    return Path(file).stem.replace("_", "-")


def find_scripts(folders: Sequence[Path]) -> dict[str, list[Path]]:
    """Return the script files of every job type by its name, the preferred one first.

    The first folder is preferred; within a folder, the name that sorts last.
    """
    scripts: dict[str, list[Path]] = {}
    for folder in folders:
        if not folder.is_dir():
            continue
        names = sorted((entry.name for entry in os.scandir(folder)), key=os.fsencode, reverse=True)
        for path in (folder / name for name in names):
            if path.suffix == ".js" and path.is_file() and _size(path) >= _SMALLEST_SCRIPT_BYTES:
                scripts.setdefault(job_type_name(path.name), []).append(path)
    return dict(sorted(scripts.items(), key=lambda item: item[0].encode("utf-8", "replace")))


def read_script(path: Path) -> Script:
    try:
        return Script(file=path.name, text=_source_text(path.read_bytes()))
    except OSError as error:
        raise UnreadableScript(f"{path.name} cannot be read: {error.strerror}") from error
    except UndecodableText as error:
        raise UnreadableScript(f"{path.name} cannot be read: {error}") from error


def read_modules(folders: Sequence[Path]) -> dict[str, str]:
    """Return all modules for `require`: paths below the folders ("lib/x.js") and their texts.

    Those of the last folder, which has the shipped job types, are also the package `flamenco-p2p`,
    where no other file takes their place. Linked folders and files that are not text are left out.
    """
    modules: dict[str, str] = {}
    free_bytes = _MAX_MODULE_BYTES
    for folder in reversed(folders):  # so that the first folder wins
        for parent, _, files in os.walk(folder):
            for path in (Path(parent, file) for file in files if file.endswith((".js", ".json"))):
                try:
                    content = path.read_bytes()
                    text = _source_text(content)
                except OSError, UndecodableText:
                    continue
                free_bytes -= len(content)
                name = path.relative_to(folder).as_posix()
                modules[name] = text
                if folder == folders[-1]:
                    modules[f"{_SHIPPED}/{name}"] = text
                if free_bytes < 0 or len(modules) > _MAX_MODULES:
                    raise UnreadableScript(
                        f"{folder} contains more than {_MAX_MODULES} scripts or"
                        f" {_MAX_MODULE_BYTES >> 20} MB, too much for require()"
                    )
    return modules


def script_digest(paths: Sequence[Path], folders: Sequence[Path]) -> str:
    """Return a digest that changes whenever the result of these scripts may change."""
    digest = hashlib.sha256()
    for path in paths:
        try:
            script = read_script(path)
            digest.update(f"{path}\0{script.text}\0".encode())
            if script.uses_require:
                digest.update(repr(sorted(read_modules(folders).items())).encode())
        except UnreadableScript as error:
            digest.update(f"{path}\0{error}\0".encode("utf-8", "replace"))
    return digest.hexdigest()


def code_digest(texts: Iterable[str]) -> str:
    """Return a digest of source files that is the same on every machine, whatever its line ends."""
    return hashlib.sha256(repr([text.splitlines() for text in texts]).encode()).hexdigest()


def _size(path: Path) -> int:
    try:
        return path.stat().st_size
    except OSError:
        return 0


def _source_text(content: bytes) -> str:
    """Decode a source file. A `#!` line becomes a comment, as it will not be the first line."""
    text = decode_text(content)
    return f"//{text[2:]}" if text.startswith("#!") else text
