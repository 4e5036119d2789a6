"""Digests of the files that a render reads. A path only counts if its file is missing."""

from __future__ import annotations

import hashlib
import os
import re
from functools import lru_cache
from pathlib import Path
from typing import Any

import bpy

from ..outputs.paths import with_slashes

_CHUNK_BYTES = 1 << 20
_LAST_NUMBER = re.compile(r"\d+(?=\D*$)")
_SEARCH_PATH = re.compile(r"^search_path:(.*(?:\n\s*- .*)*)", re.MULTILINE)
_TABLE_NAME = re.compile(r"\bsrc: *([^,}\n]+)")


def path_of(owner: Any, text: str) -> Path:
    """Return the file that a property of the owner names."""
    is_on_server = text.startswith("\\\\")
    path = with_slashes(text) if is_on_server else text.replace("\\", "/")
    if text.startswith("//"):
        path = bpy.path.abspath(path, library=owner.id_data.original.library)
    return Path(os.path.normpath(path))


def content_or_path(owner: Any, text: str, path: Path | None = None) -> object:
    """Return the digest of the file that a property names, or else the property's text.

    Another machine may find a file that is missing here. `path`: a tile, or a file of a sequence.
    """
    return file_digest(path or path_of(owner, text)) or (text, path and path.name)


def file_digest(path: Path) -> bytes | None:
    """Return the digest of a file's content; None if it is missing."""
    if not path.is_file():
        return None
    status = path.stat()
    return _content_digest(path, (status.st_size, status.st_mtime_ns, status.st_ctime_ns))


@lru_cache(1 << 14)
def _content_digest(path: Path, _version: object) -> bytes:
    digest = hashlib.sha256()
    with path.open("rb") as file:
        while chunk := file.read(_CHUNK_BYTES):
            digest.update(chunk)
    return digest.digest()


def number_in(path: Path) -> int | None:
    """Return the number that a file has in its sequence."""
    found = _LAST_NUMBER.search(path.stem)
    return int(found[0]) if found else None


def with_number(path: Path, number: int) -> Path:
    """Return another file of the same sequence."""
    stem = _LAST_NUMBER.sub(lambda found: str(max(0, number)).zfill(len(found[0])), path.stem)
    return path.parent / f"{stem}{path.suffix}"


def colour_configuration() -> list[object]:
    """Return the working space, and the digests of the OpenColorIO file and of its tables."""
    settings = getattr(bpy.data, "colorspace", None)  # since 5.0
    own = Path(bpy.utils.system_resource("DATAFILES", path="colormanagement"), "config.ocio")
    chosen = getattr(settings, "ocio_config_path", "") or os.getenv("BLENDER_OCIO")
    name = chosen or os.getenv("OCIO") or str(own)
    space = getattr(settings, "working_space", "")
    if name.startswith("ocio://"):  # the library has this one built in
        return [space, name]
    path = Path(name) if Path(name).is_file() else own
    return [space, *filter(None, map(file_digest, (path, *_colour_tables(path))))]


def _colour_tables(configuration: Path) -> list[Path]:
    """Return each place at which OpenColorIO may look for a table."""
    if not configuration.is_file():
        return []
    text = os.path.expandvars(configuration.read_text("utf-8", "replace").replace("'", '"'))
    entries = re.split(r"(?<!\b[A-Z]):|[;,]|\n\s*- ", "".join(_SEARCH_PATH.findall(text)))
    folders = [configuration.parent / entry.strip(' "[]') for entry in ("", *entries)]
    names = dict.fromkeys(name.strip(' "') for name in _TABLE_NAME.findall(text))
    return [folder / name for name in names if "." in name for folder in folders]
