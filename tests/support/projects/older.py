"""Converts a .blend to the format of Blender 2.79, which newer versions cannot save."""

from __future__ import annotations

import struct
from pathlib import Path

from flamenco_p2p.submit.blend.data_blocks import Blend

_XVID = 7


def without_collections(blend: Blend) -> bytes:
    """Return a file of Blender 3.4 as one of 2.79, where scenes list their objects themselves.

    Collections were called groups then and had no flags. Here they are empty.
    """
    data = bytearray(blend.path.read_bytes().replace(b"BLENDER-v304", b"BLENDER-v279", 1))
    list_fields = {b"CollectionObject": b"ob", b"CollectionChild": b"collection"}
    for piece in (one for data_block in blend.data_blocks.values() for one in data_block.pieces):
        if (field := list_fields.get(blend.structure(piece))) is not None:
            start = blend.slot(piece, field).start
            data[start : start + 8] = bytes(8)
    names, at = _read_strings(data, data.rindex(b"SDNANAME") + 8)
    types, at = _read_strings(data, data.index(b"TYPE", at) + 4)
    at = data.index(b"STRC", at) + 8
    for _ in types:
        kind, count = struct.unpack_from("<hh", data, at)
        fields = range(at + 4, at + 4 + 4 * count, 4)
        if types[kind] == b"Collection":
            at_flag = next(f for f in fields if names[_name(data, f)] == b"flag")
            struct.pack_into("<h", data, at_flag + 2, names.index(b"type"))
            return bytes(data)
        at = fields.stop
    raise AssertionError("the file has no structure for collections")


def save_with_xvid(file: Path, copy: Path) -> None:
    """Save a copy whose scene "Scene" makes videos in Xvid's container, which is gone."""
    data = bytearray(file.read_bytes())
    with Blend(file) as blend:
        (scene,) = (one for one in blend.data_blocks.values() if one.name == b"SCScene")
        start, _ = scene.head.abs_offset((b"r", b"ffcodecdata", b"type"))
    struct.pack_into("<i", data, start, _XVID)
    copy.write_bytes(data)


def _name(data: bytearray, field: int) -> int:
    return int(struct.unpack_from("<h", data, field + 2)[0])


def _read_strings(data: bytearray, at: int) -> tuple[list[bytes], int]:
    """Return the strings of the list at `at`, which starts with its length, and the list's end."""
    strings = []
    count, at = struct.unpack_from("<i", data, at)[0], at + 4
    for _ in range(count):
        end = data.index(0, at)
        strings.append(bytes(data[at:end]))
        at = end + 1
    return strings, at
