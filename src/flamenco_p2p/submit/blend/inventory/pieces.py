"""Read all pieces of a .blend in one pass; `data_blocks` describes the format.

Unlike Blender Asset Tracer, this reader needs no temporary file for a compressed .blend, and takes
only microseconds for each piece.
"""

import hashlib
import io
import math
import re
import struct
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from compression import zstd
from dataclasses import dataclass
from functools import cache, cached_property, lru_cache
from typing import IO, Any, Final, NamedTuple, cast

from nacl.bindings import crypto_shorthash_siphashx24

from flamenco_p2p.submit.blend.inventory.ignored_fields import ignored_bits

_FORMATS: Final = {
    "char": "B", "uchar": "B", "int8_t": "b", "short": "h", "ushort": "H", "int": "i", "float": "f",
    "double": "d",
}  # fmt: skip
_OF_THE_WINDOW: Final = (b"WM", b"SN", b"SR", b"WS", b"BR", b"PL", b"PC", b"REND", b"TEST", b"USER")
# Plain bytes above this size cannot be an array of pointers, so only their digest is kept.
_CHUNK: Final = 256 * 1024
# Within geometry, plain bytes above this smaller size already cannot be an array of pointers.
_SMALL_CHUNK: Final = 16 * 1024
_Found = list[tuple[int, int, bytes]]  # Each piece is its structure number, address and data.


def digest(data: bytes) -> bytes:
    """Hash with SipHash, which is several times faster than SHA-256.

    It need not resist attacks, as nobody gains by forging a collision here.
    """
    return crypto_shorthash_siphashx24(data, bytes(16))


class Field(NamedTuple):
    offset: int
    format: str  # This is one item's `struct` format. Q is a pointer, P a pointer to pointers.
    length: int
    ignored: int  # These bits of each item do not matter for pictures.


class Layout:
    """The layout of one of Blender's structures, with nested fields under names like `id.name`.

    `mask` selects the bits that go into a digest, which excludes pointers. `pointers` unpacks the
    pointers that a digest follows.
    """

    def __init__(self, name: str, size: int, fields: dict[str, Field]) -> None:
        self.name, self.size, self.fields = name, size, fields
        self.tag = digest(repr((name, [*fields])).encode())[:8]
        self.mask = mask = bytearray(b"\xff" * size)
        for offset, kind, length, ignored in fields.values():
            width, bits = struct.calcsize(kind), 0 if kind in "QP" else ~ignored
            mask[offset : offset + width * length] = (bits % 256**width).to_bytes(
                width, "little"
            ) * length
        self.mask_number, self.is_masked = int.from_bytes(mask), mask.count(255) < size
        pointers = {name: one for name, one in fields.items() if one.format in "QP"}
        self.has_pointers = bool(pointers)
        self.pointers = self._unpacking(one for one in pointers.values() if not one.ignored)
        self.onward_pointers = self._unpacking(v for k, v in pointers.items() if k[-4:] != "prev")
        self.arrays_of_pointers = [name for name, one in pointers.items() if one.format == "P"]

    def _unpacking(self, pointers: Iterable[Field]) -> struct.Struct:
        text, end = "<", 0
        for one in pointers:
            text += f"{one.offset - end}x{one.length}Q"
            end = one.offset + 8 * one.length
        return struct.Struct(f"{text}{self.size - end}x")


_RAW: Final = Layout("", 1, {})
_DIGEST: Final = Layout("digest", 1, {})
_POINTERS: Final = Layout("pointers", 8, {"item": Field(0, "Q", 1, 0)})


class Piece:
    """One piece of a .blend, which holds one or more structures of the same type.

    A field reads as 0 if the Blender that saved the file did not have it, as it does in Blender.
    """

    __slots__ = ("data", "layout", "siblings")

    def __init__(self, layout: Layout, data: bytes, siblings: dict[int, Piece]) -> None:
        self.layout, self.data, self.siblings = layout, data, siblings

    def __getitem__(self, name: str) -> Any:
        if (one := self.layout.fields.get(name)) is None:
            return 0
        return struct.unpack_from("Q" if one.format == "P" else one.format, self.data, one.offset)[
            0
        ]

    def text(self, name: str) -> str:
        """Return the text in the field `name`, or the text to which that field points."""
        one, data = self.layout.fields.get(name), b""
        if one and one.format != "Q":
            data = self.data[one.offset : one.offset + one.length]
        elif other := self.follow(name):
            data = other.data
        return data.partition(b"\0")[0].decode(errors="backslashreplace")

    def follow(self, name: str) -> Piece | None:
        return self.siblings.get(self[name])

    def items(self, name: str) -> Iterator[Piece]:
        """Yield the items of a linked list, or of an array of pointers."""
        if array := self.follow(name):
            yield from (self.siblings[one] for (one,) in struct.iter_unpack("Q", array.data) if one)
        item = self.follow(f"{name}.first")
        for _ in self.siblings:  # The count is bounded, as a damaged list may be circular.
            if item is None:
                return
            yield item
            item = self.siblings.get(int.from_bytes(item.data[:8], "little"))

    def split(self) -> list[Piece]:
        size, data = self.layout.size, self.data
        starts = range(0, len(data), size)
        return [Piece(self.layout, data[at : at + size], self.siblings) for at in starts]

    def put(self, offset: int, data: bytes) -> bytes:
        """Overwrite bytes at an offset, and return the bytes that were there."""
        before, end = self.data, offset + len(data)
        self.data = before[:offset] + data + before[end:]
        return before[offset:end]

    def take(self, name: str) -> bytes:
        """Return the bytes of a field or nested structure, and zero them so digests ignore them."""
        fields = self.layout.fields
        names = [name] if name in fields else [one for one in fields if one.startswith(f"{name}.")]
        return b"".join(
            self.put(one.offset, bytes(struct.calcsize(one.format) * one.length))
            for one in map(fields.__getitem__, names)
        )


class DataBlock:
    """A data-block of Blender, such as a mesh, with all of its pieces.

    `name` begins with two letters for the type. `of_type` groups the pieces by structure name.
    """

    def __init__(self, code: bytes, found: _Found, layouts: Callable[[int], Layout]) -> None:
        self.address, self.is_linked = found[0][1], code == b"ID"
        self.pieces: dict[int, Piece] = {}
        self.of_type: dict[str, list[Piece]] = defaultdict(list)
        for number, address, data in found:
            piece = Piece(layouts(number), data, self.pieces)
            if self.pieces.setdefault(address, piece).data != data:
                raise ValueError("Two pieces have one address")
            self.of_type[piece.layout.name].append(piece)
        self.head = self.pieces[self.address]
        self.name = self.head.text("name" if self.is_linked else "id.name")
        for pieces in self.of_type.values():
            for name in pieces[0].layout.arrays_of_pointers:
                for array in filter(None, (one.follow(name) for one in pieces)):
                    if array.layout is _DIGEST:
                        raise ValueError("An array of pointers is too large")
                    array.layout = _POINTERS


@dataclass
class File:
    content: bytes  # This is a digest of the whole uncompressed file.
    blender: int
    settings: Piece
    blocks: dict[int, DataBlock]

    @cached_property
    def custom_names(self) -> set[str]:
        found = (one for block in self.blocks.values() for one in block.of_type["IDProperty"])
        return {one.text("name") for one in found}


def read(file: IO[bytes]) -> File:
    """Read all data-blocks of a .blend. A damaged file may raise almost any exception."""
    is_packed = file.read(7) != b"BLENDER"
    file.seek(0)
    if is_packed:
        file = cast(IO[bytes], zstd.open(file))
    start = file.read(12)
    is_new = start == b"BLENDER17-01"
    start += file.read(5 * is_new)
    if not (version := re.fullmatch(rb"BLENDER(?:17-01|-)v(\d+)", start)):
        raise ValueError("This is no .blend of a 64-bit Blender")
    header = struct.Struct("<4siQqq" if is_new else "<4siQii")
    content, code, most = hashlib.blake2b(start, digest_size=16), b"", _CHUNK
    found: _Found = []
    groups: list[tuple[bytes, _Found]] = []
    while code != b"ENDB":
        code, number, address, size, _ = header.unpack(head := file.read(header.size))
        if not is_new:
            number, size = size, number
        if code != b"DATA":
            groups.append((code.rstrip(b"\0"), found := []))
            most = _SMALL_CHUNK if code[:2] in (b"ME", b"KE", b"CV", b"PT") else _CHUNK
        if number == 0 and size > most and code == b"DATA":
            number, data = -1, b"".join(map(digest, _chunks(file, size)))
        else:
            data = file.read(size) if 0 <= size <= _CHUNK else b"".join(_chunks(file, size))
        content.update(head + data)
        found.append((number, address, data))
    first = {code: found[0] for code, found in groups}
    layouts = _layouts(first[b"DNA1"][2])
    blocks = {
        found[0][1]: DataBlock(code, found, layouts)
        for code, found in groups
        if len(code) == 2 and code not in _OF_THE_WINDOW
    }
    settings = Piece(layouts(first[b"GLOB"][0]), first[b"GLOB"][2], {})
    return File(content.digest(), int(version[1]), settings, blocks)


def as_in_a_file(data: bytes) -> Piece:
    """Return the piece that `read` would make of a geometry array: its bytes, or their digest."""
    if len(data) <= _SMALL_CHUNK:
        return Piece(_RAW, data, {})
    return Piece(_DIGEST, b"".join(map(digest, _chunks(io.BytesIO(data), len(data)))), {})


def _chunks(file: IO[bytes], size: int) -> Iterator[bytes]:
    while size:
        if size < 0 or not (data := file.read(min(size, _CHUNK))):
            raise ValueError("The file ends early")
        size -= len(data)
        yield data


@lru_cache(4)
def _layouts(dna: bytes) -> Callable[[int], Layout]:
    """Parse a file's description of its structures; return a function from number to layout.

    The number 0 stands for plain bytes, and -1 for the digest of plain bytes.
    """
    at, lists = 4, []
    for _ in ("names", "types"):
        (count,) = struct.unpack_from("<i", dna, at + 4)
        *texts, rest = dna[at + 8 :].split(b"\0", count)
        lists.append([one.decode() for one in texts])
        at = (len(dna) - len(rest) + 3) & ~3
    names, types = lists
    sizes = struct.unpack_from(f"<{len(types)}H", dna, at + 4)
    at = (at + 4 + 2 * len(types) + 3) & ~3
    words = iter(memoryview(dna[at + 8 :]).cast("H"))
    members = {
        next(words): [(next(words), next(words)) for _ in range(next(words))]
        for _ in range(struct.unpack_from("<i", dna, at + 4)[0])
    }

    @cache
    def layout_of(owner: int) -> Layout:
        fields, offset = {}, 0
        for kind, text in ((kind, names[name]) for kind, name in members[owner]):
            name = re.findall(r"\w+", text)[0]
            length = math.prod(map(int, re.findall(r"\[(\d+)", text)))
            size, ignored = 8 if "*" in text else sizes[kind], ignored_bits(types[owner], name)
            if "*" in text:
                fields[name] = Field(offset, "P" if "**" in text else "Q", length, ignored)
            elif kind in members:
                for index in range(length):
                    prefix, start = (
                        f"{name}.{index}" if "[" in text else name,
                        offset + index * size,
                    )
                    for key, one in layout_of(kind).fields.items():
                        moved = start + one.offset, one.format, one.length, one.ignored | ignored
                        fields[f"{prefix}.{key}"] = Field(*moved)
            elif types[kind] in _FORMATS:
                fields[name] = Field(offset, _FORMATS[types[kind]], length, ignored)
            else:
                fields[name] = Field(offset, "B", size * length, ignored)
            offset += size * length
        return Layout(types[owner], sizes[owner], fields)

    owners = [*members]
    return cache(
        lambda number: layout_of(owners[number]) if number > 0 else (_RAW, _DIGEST)[number]
    )
