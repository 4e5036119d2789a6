"""Read the catalogue of C structures in a .blend, but the fields of each only when they are needed.

The library decodes the many thousand fields of each file, which takes as long as the rest of a
small scan. Such a scan needs an eighth of them.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from typing import Any

from blender_asset_tracer.blendfile import BlendFile, BlendFileBlock, dna

_LIST_HEAD = 8  # four letters and a count


class _Type(dna.Struct):
    """A type. `unread`: the fields that have not been added yet."""

    unread: Iterable[dna.Field] = ()

    def _read(self) -> None:
        unread, self.unread = self.unread, ()
        for field in unread:
            self.append_field(field)

    @property
    def fields(self) -> list[dna.Field]:
        self._read()
        return super().fields

    def has_field(self, field_name: bytes) -> bool:
        self._read()
        return super().has_field(field_name)

    def field_from_path(self, pointer_size: int, path: Any) -> tuple[dna.Field, int]:
        self._read()
        return super().field_from_path(pointer_size, path)


class LazyBlendFile(BlendFile):
    """The library's file, with the same structures."""

    def decode_structs(self, block: BlendFileBlock) -> None:
        """Read the catalogue: names of fields, names of types, their sizes, the structures."""
        order = "<" if self.header.is_little_endian else ">"
        data, pointer_size = self.fileobj.read(block.size), self.header.pointer_size
        names, at = _texts(data, 4, order)
        type_names, at = _texts(data, at, order)
        sizes = struct.unpack_from(f"{order}{len(type_names)}H", data, at + 4)
        types = [*map(_Type, type_names, sizes)]
        at = _aligned(at + 4 + 2 * len(types))

        def fields(entries: bytes) -> Iterator[dna.Field]:
            offset = 0
            for type_no, name_no in struct.iter_unpack(f"{order}HH", entries):
                kind, name = types[type_no], dna.Name(names[name_no])
                size = name.array_size * (pointer_size if name.is_pointer else kind.size)
                yield dna.Field(kind, name, size, offset)
                offset += size

        (count,), at = struct.unpack_from(f"{order}I", data, at + 4), at + _LIST_HEAD
        for number in range(count):
            type_no, field_count = struct.unpack_from(f"{order}HH", data, at)
            start, at = at + 4, at + 4 + 4 * field_count
            structure = types[type_no]
            structure.unread = fields(data[start:at])
            self.structs.append(structure)
            self.sdna_index_from_id[structure.dna_type_id] = number


def _texts(data: bytes, at: int, order: str) -> tuple[list[bytes], int]:
    """Return the list of texts at an offset, and the offset after it."""
    (count,) = struct.unpack_from(f"{order}I", data, at + 4)
    *texts, rest = data[at + _LIST_HEAD :].split(b"\0", count)
    return texts, _aligned(len(data) - len(rest))


def _aligned(offset: int) -> int:
    return offset + -offset % 4
