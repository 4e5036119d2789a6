"""Read the bakes that an object stores in the .blend, and that Blender does not show to Python.

Blender writes the object into a temporary file, where arrays and texts are blocks without a type.
"""

from __future__ import annotations

import os
import struct
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, BinaryIO

import bpy

from ...common.protocol.keys import NoKeys

_OLD_START = b"BLENDER-v"
_NEW_START = b"BLENDER17-01v"  # since 5.0
_OLD_BLOCK = struct.Struct("<4si8xi4x")  # code, length, type
_NEW_BLOCK = struct.Struct("<4si8xq8x")  # code, type, length


def stored_arrays(obj: Any) -> Iterator[bytes]:
    """Yield the arrays and texts that belong to an object itself."""
    name = b"OB%s\0" % obj.name.encode()
    is_own = False
    found = 0
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "object.blend")
        bpy.data.libraries.write(str(path), {obj}, compress=False)
        with path.open("rb") as file:
            for code, kind, length in _blocks(file):
                if code != b"DATA":
                    is_own = code == b"OB\0\0" and name in file.read(length)
                    found += is_own
                elif is_own and not kind:
                    yield file.read(length)
    if found != 1:
        raise NoKeys(f"the bake of “{obj.name}”")


def _blocks(file: BinaryIO) -> Iterator[tuple[bytes, int, int]]:
    """Yield each block's code, type and length, while the file is at its content."""
    start = file.read(len(_NEW_START))
    is_old = start.startswith(_OLD_START)
    if not is_old and start != _NEW_START:
        return
    file.seek(len(_OLD_START) + 3 if is_old else len(_NEW_START) + 4)  # after the version
    code = b""
    while code != b"ENDB":
        if is_old:
            code, length, kind = _OLD_BLOCK.unpack(file.read(_OLD_BLOCK.size))
        else:
            code, kind, length = _NEW_BLOCK.unpack(file.read(_NEW_BLOCK.size))
        end = file.tell() + length
        yield code, kind, length
        file.seek(end, os.SEEK_SET)
