"""Find the paths within files other than .blend files: USD, OBJ, OSL and Python.

A binary USD file has its paths in its token table, which is compressed.
"""

import mmap
import os
import re
import struct
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import IO, Final, NamedTuple

from flamenco_p2p.submit.blend.scan_messages import ByteEdit
from flamenco_p2p.submit.blend.script_paths import imported_files

_ASSET: Final = re.compile(
    rb'@@@(?P<long>[^\n]+?)@@@|@(?P<short>[^@\n]+)@|templateAssetPath = "(?P<clips>[^"\n]+)"'
)
_INCLUDE: Final = re.compile(rb'^[ \t]*#[ \t]*include[ \t]*["<](?P<path>[^">\n]+)[">]', re.M)
_MATERIALS: Final = re.compile(rb"^mtllib[ \t]+(?P<path>[^\r\n]*[^\s])", re.M)
_TEXTURE: Final = re.compile(
    rb"^[ \t]*(?:map_\w+|bump|disp|decal|refl|norm)[ \t]+"
    rb"(?:-\w+(?:[ \t]+(?:[-\d.]+|on|off))*[ \t]+)*"  # Options may come before the path.
    rb"(?P<path>[^\r\n]*[^\s])",
    re.M,
)
_CRATE: Final = b"PXR-USDC"
_WITH_EXTENSION: Final = re.compile(r"[^\n]*\.[A-Za-z][A-Za-z0-9]{1,5}")


class Link(NamedTuple):
    """The path of another file, as it is written within a file."""

    text: str
    start: int = -1  # This is the path's offset in the file, or -1 if it has none.
    size: int = 0
    sure: bool = False  # If this is false, the text only counts as a path if such a file exists.


def links_in(path: str) -> Iterator[Link]:
    """Yield the paths within a USD, OBJ, MTL, OSL or Python file. Raises `OSError`."""
    stem, extension = os.path.splitext(path)  # noqa: PTH122 -- for speed
    if (reader := _READERS.get(extension.lower())) is None:
        return
    if extension.lower() == ".osl":  # Blender stores the compiled shader beside its source.
        yield Link(f"{os.path.basename(stem)}.oso")  # noqa: PTH119
    with Path(path).open("rb") as file:
        yield from reader(file)


def _text(pattern: re.Pattern[bytes], *, sure: bool) -> Callable[[IO[bytes]], Iterator[Link]]:
    def read(file: IO[bytes]) -> Iterator[Link]:
        if not os.fstat(file.fileno()).st_size:
            return
        with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as text:
            for match in pattern.finditer(text):
                name = match.lastgroup or ""
                start, end = match.span(name)
                found = match[name].decode(errors="surrogateescape")
                yield Link(found, start, end - start, sure)

    return read


def _python(file: IO[bytes]) -> Iterator[Link]:
    """Yield the possible paths of the modules that a Python file imports."""
    code, folders = file.read(), Path(file.name).parent.parts[::-1]
    for path in imported_files(code):
        yield Link(path)
        if (package := path.partition("/")[0]) in folders:  # The file lies within that package.
            yield Link("../" * (folders.index(package) + 1) + path)
        elif Path(file.name).with_name("__init__.py").exists():
            yield Link(f"../{path}")


def _usd(file: IO[bytes]) -> Iterator[Link]:
    if file.read(len(_CRATE)) != _CRATE:
        yield from _text(_ASSET, sure=True)(file)
        return
    for token in _token_table(file).tokens:
        text = token.decode(errors="surrogateescape")
        if _WITH_EXTENSION.fullmatch(text):
            yield Link(text)


class _TokenTable(NamedTuple):
    tokens: list[bytes]  # Each token is followed by a null byte, so the last entry is empty.
    listed_at: int = 0  # Here, the file's table of contents gives the table's start and size.
    is_compressed: bool = False


def edits_for_tokens(path: str, new: Mapping[bytes, bytes]) -> Iterator[ByteEdit]:
    """Yield the edits that replace tokens of a binary USD file. Raises `OSError`.

    The new table is appended, because all other parts of the file must stay at their offsets.
    """
    with Path(path).open("rb") as file:
        file.seek(len(_CRATE))
        table = _token_table(file)
        end = file.seek(0, os.SEEK_END)
    text = b"\0".join(new.get(token, token) for token in table.tokens)
    section = struct.pack("<QQ", text.count(b"\0"), len(text))
    if table.is_compressed:
        text = b"\0" + _literal_block(text)
        section += struct.pack("<Q", len(text))
    section += text
    yield ByteEdit(table.listed_at, 16, struct.pack("<qq", end, len(section)))
    yield ByteEdit(end, 0, section)


def _literal_block(data: bytes) -> bytes:
    """Return a block of LZ4 that has `data` as it is, after its length."""
    if len(data) < 15:
        return bytes([len(data) << 4]) + data
    full, rest = divmod(len(data) - 15, 255)
    return bytes([15 << 4, *[255] * full, rest]) + data


def _token_table(file: IO[bytes]) -> _TokenTable:
    """Read on after the mark of a binary USD file. A damaged file has no tokens."""
    try:
        version, contents_at = struct.unpack("<8sq", file.read(16))
        file.seek(contents_at)
        (count,) = struct.unpack("<Q", file.read(8))
        for _ in range(min(count, 100)):
            name, start, size = struct.unpack("<16sqq", file.read(32))
            if name.rstrip(b"\0") == b"TOKENS":
                listed_at = file.tell() - 16
                file.seek(start)
                data = file.read(size)
                compressed = tuple(version[:3]) >= (0, 4, 0)
                text = _decompress(data[24:]) if compressed else data[16:]
                return _TokenTable(text.split(b"\0"), listed_at, compressed)
    except struct.error, IndexError, ValueError, OverflowError:
        pass
    return _TokenTable([])


def _decompress(data: bytes) -> bytes:
    """Decompress USD's LZ4 format: a single block, or several blocks that each follow a size."""
    if not data[0]:
        return _decompress_block(data[1:])
    position, unpacked = 1, b""
    for _ in range(data[0]):
        (size,) = struct.unpack_from("<i", data, position)
        unpacked += _decompress_block(data[position + 4 : position + 4 + size])
        position += 4 + size
    return unpacked


def _decompress_block(data: bytes) -> bytes:
    """Unpack a block of LZ4: sequences of new bytes, each followed by a copy of earlier ones."""
    out, position = bytearray(), 0

    def length(nibble: int) -> int:
        nonlocal position
        more = 255 if nibble == 15 else 0
        while more == 255:
            more = data[position]
            position += 1
            nibble += more
        return nibble

    while position < len(data):
        token = data[position]
        position += 1
        new = length(token >> 4)
        out += data[position : position + new]
        position += new
        if position >= len(data):
            break
        distance = data[position] | data[position + 1] << 8
        position += 2
        size = length(token & 15) + 4
        start = len(out) - distance
        if start < 0 or not distance:
            raise ValueError("a copy of nothing")
        while size > 0:  # The source of the copy may overlap its target.
            piece = out[start : start + size]
            out += piece
            size -= len(piece)
    return bytes(out)


_READERS: Final[Mapping[str, Callable[[IO[bytes]], Iterator[Link]]]] = {
    **dict.fromkeys((".usd", ".usda", ".usdc"), _usd),
    **dict.fromkeys((".osl", ".h"), _text(_INCLUDE, sure=False)),
    ".py": _python,
    ".obj": _text(_MATERIALS, sure=False),
    ".mtl": _text(_TEXTURE, sure=False),
}
