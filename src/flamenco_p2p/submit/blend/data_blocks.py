"""Read a .blend as a graph: its data-blocks, their dependencies, and where paths are written.

A .blend is a sequence of pieces. Each data-block (a mesh, a material) is one piece; the pieces
after it, up to the next data-block, belong to it. Pointers are the addresses at which things were
in memory when the file was saved. So every pointer to a data-block can be found without knowing the
structure that contains it. Blender Asset Tracer follows only pointers that it knows, and misses
files with every new version of Blender.
"""

import sys
from array import array
from bisect import bisect
from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Any, ClassVar, Final, NamedTuple, Self

from blender_asset_tracer.blendfile import BlendFile, BlendFileBlock
from blender_asset_tracer.blendfile.dna import FieldPath, Struct
from blender_asset_tracer.blendfile.iterators import dynamic_array

from flamenco_p2p.common.notices import warnings

LINKED: Final = b"ID"  # A piece with this code refers to a data-block in another file.
_DATA: Final = b"DATA"
_FILE: Final = b"GLOB"
_NOT_DATA_BLOCKS: Final = frozenset({b"DNA1", _FILE, b"REND", b"TEST", b"USER", b"ENDB"})
_RAW: Final = 0  # Pieces of plain bytes have this structure number.
_MAX_RAW: Final = 256 * 1024  # Plain bytes above this size cannot be a list of pointers.
# The structures of this many versions of Blender are cached. Each version takes a few megabytes.
_MOST_VERSIONS: Final = 4

_NOUNS: Final = {
    b"CA": "camera", b"CF": "cache file", b"GR": "collection", b"IM": "image", b"LA": "light",
    b"LI": "library", b"MA": "material", b"MC": "movie clip", b"ME": "mesh", b"NT": "node group",
    b"OB": "object", b"SC": "scene", b"SO": "sound", b"TE": "texture", b"VF": "font",
    b"TX": "script", b"VO": "volume", b"WO": "world",
}  # fmt: skip


class TextSlot(NamedTuple):
    """Where a text lies in the uncompressed .blend, so that a copy can get another text there.

    `room` is the space in bytes, including the final zero. A text that is a piece of its own may
    grow. Then `size_at` is the offset at which the file stores the piece's size, and `size_format`
    is the `struct` format of that size. For any other text, `size_at` is 0.
    """

    start: int
    room: int
    size_at: int = 0
    size_format: str = ""


class _Piece(BlendFileBlock):
    """A piece of the file. Fields that the saving version did not have are 0, as in Blender."""

    __slots__ = ()

    def __getitem__(self, path: FieldPath) -> Any:
        return self.get(path, 0)


class _File(BlendFile):
    """A `BlendFile` that caches the description of Blender's structures, which is slow to read.

    All files from one version of Blender have the same description.
    """

    _known: ClassVar[dict[tuple[int, bool, bytes], tuple[list[Struct], dict[bytes, int]]]] = {}

    def decode_structs(self, block: BlendFileBlock) -> None:
        key = self.header.pointer_size, self.header.is_little_endian, block.raw_data()
        if (known := self._known.pop(key, None)) is None:
            self.fileobj.seek(block.file_offset)
            super().decode_structs(block)
            known = self.structs, self.sdna_index_from_id
        self.structs, self.sdna_index_from_id = list(known[0]), dict(known[1])
        self._known[key] = known
        if len(self._known) > _MOST_VERSIONS:
            del self._known[next(iter(self._known))]


class DataBlock(NamedTuple):
    name: bytes  # The name begins with two letters for the type, as in OBCube.
    pieces: list[BlendFileBlock]

    @property
    def head(self) -> BlendFileBlock:
        """The first piece, which holds the data-block's own structure."""
        return self.pieces[0]

    @property
    def kind(self) -> bytes:
        return self.name[:2]

    @property
    def is_linked(self) -> bool:
        """Whether this block is only a placeholder for a data-block in another file."""
        return bool(self.head.code == LINKED)

    @property
    def title(self) -> str:
        """The name that artists see, without the two letters for the type."""
        return self.name[2:].decode(errors="replace")

    @property
    def label(self) -> str:
        """The type and name for messages, such as `image “wood”`."""
        return f"{_NOUNS.get(self.kind, 'data')} “{self.title}”"


class Blend:
    """An open .blend, to be used as a context manager.

    A compressed .blend is unpacked into a temporary file. `open_scene` is the address of the scene
    that is active when the file is opened.
    """

    def __init__(self, path: Path, original: Path | None = None) -> None:
        """Open `path`. If that file is a copy, relative paths in it start from `original`."""
        self.path = original or path
        self._file = _File(path)
        self._file.strict_pointer_mode = False  # Production files have dangling pointers.
        self.version: int = self._file.header.version
        self._word = "Q" if self._file.header.pointer_size == 8 else "I"
        self._swapped = self._file.header.is_little_endian != (sys.byteorder == "little")
        self.open_scene = 0
        self.data_blocks = self._read_data_blocks()
        self._owners = sorted(self.data_blocks.values(), key=_offset)
        # This maps the file offset of a data-block to its pieces, by their addresses.
        self._pieces: dict[int, dict[int, BlendFileBlock]] = {}
        self._with_pointers = self._structures_with_pointers()
        self._links: dict[int, list[tuple[BlendFileBlock, set[int]]]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._file.close()

    def _read_data_blocks(self) -> dict[int, DataBlock]:
        data_blocks: dict[int, DataBlock] = {}
        pieces: list[BlendFileBlock] = []
        for block in self._file.blocks:
            block.__class__ = _Piece
            if block.code == _FILE:
                self.open_scene = block[b"curscene"]
            if block.code in _NOT_DATA_BLOCKS:
                pieces = []
            elif block.code == _DATA:
                pieces.append(block)
            else:
                pieces = [block]
                name = block.get(b"name" if block.code == LINKED else (b"id", b"name"), b"")
                data_blocks[block.addr_old] = DataBlock(name, pieces)
        return data_blocks

    def _structures_with_pointers(self) -> frozenset[int]:
        known: dict[bytes, bool] = {}

        def has_pointers(name: bytes) -> bool:
            if name not in known:
                known[name] = False
                number = self._file.sdna_index_from_id.get(name)
                fields = [] if number is None else self._file.structs[number].fields
                known[name] = any(
                    f.name.is_pointer or has_pointers(f.dna_type.dna_type_id) for f in fields
                )
            return known[name]

        numbers = self._file.sdna_index_from_id.items()
        return frozenset(number for name, number in numbers if has_pointers(name)) - {_RAW}

    def dependencies_of(self, data_block: DataBlock) -> set[int]:
        return set().union(*(targets for _, targets in self.links(data_block)))

    def animated_paths(self, owner: DataBlock) -> Iterator[str]:
        """Yield the properties of a data-block that its drivers and actions animate."""
        used = (self.data_blocks[address] for address in self.dependencies_of(owner))
        for one in (owner, *(one for one in used if one.kind == b"AC")):
            for curve in self.pieces_of(one, b"FCurve"):
                if (path := self.follow(curve, b"rna_path")) is not None:
                    yield text_of(path)

    def links(self, data_block: DataBlock) -> Sequence[tuple[BlendFileBlock, set[int]]]:
        """Return the pieces that point to other data-blocks, each with the target addresses."""
        key = data_block.head.addr_old
        if key not in self._links:
            addresses = self.data_blocks.keys()
            self._links[key] = [
                (piece, targets)
                for piece in data_block.pieces
                if (piece.sdna_index == _RAW and piece.size <= _MAX_RAW)
                or piece.sdna_index in self._with_pointers
                if (targets := addresses & self._pointers(piece, self._head_size(piece)))
            ]
        return self._links[key]

    def own_pointers(self, piece: BlendFileBlock) -> set[int]:
        """Return the pointers in an item of a linked list, except its `next` and `prev`."""
        return set(self._pointers(piece, 2 * self._file.header.pointer_size))

    def _head_size(self, piece: BlendFileBlock) -> int:
        """Return how many bytes at the start of a piece hold no dependencies.

        A data-block begins with an `ID` header, which points to its neighbours in a list. The
        placeholder for a linked data-block consists of nothing but that header.
        """
        if piece.code == LINKED:
            return int(piece.size)
        fields = piece.dna_type.fields if piece.sdna_index != _RAW else []
        return fields[0].size if fields and fields[0].dna_type.dna_type_id == b"ID" else 0

    def _pointers(self, piece: BlendFileBlock, skip: int) -> array[int]:
        words = array(self._word)
        data = piece.raw_data()[skip:]
        words.frombytes(data[: len(data) // words.itemsize * words.itemsize])
        if self._swapped:
            words.byteswap()
        return words

    def library_of(self, data_block: DataBlock) -> DataBlock | None:
        """Return the library from which a data-block comes, whether or not it is in this file."""
        field = b"lib" if data_block.is_linked else (b"id", b"lib")
        return self.data_blocks.get(data_block.head.get(field, 0))

    def follow(self, piece: BlendFileBlock, field: FieldPath) -> BlendFileBlock | None:
        """Return where a pointer leads: to a piece of the same data-block, or to a data-block.

        Since Blender 5.2, pieces of different data-blocks can have the same address.
        """
        address = piece.get(field, 0)
        owner = self._owners[bisect(self._owners, piece.file_offset, key=_offset) - 1]
        if (start := _offset(owner)) not in self._pieces:
            self._pieces[start] = {one.addr_old: one for one in owner.pieces}
        other = self.data_blocks.get(address)
        return self._pieces[start].get(address, other and other.head)

    def packed_file(self, head: BlendFileBlock) -> bytes:
        packed = self.follow(head, b"packedfile")
        data = None if packed is None else self.follow(packed, b"data")
        return b"" if packed is None or data is None else data.raw_data()[: packed[b"size"]]

    def structure(self, piece: BlendFileBlock) -> bytes:
        return b"" if piece.sdna_index == _RAW else piece.dna_type_id

    def pieces_of(self, data_block: DataBlock, structure: bytes) -> list[BlendFileBlock]:
        return [piece for piece in data_block.pieces if self.structure(piece) == structure]

    def slot(self, piece: BlendFileBlock, field: bytes) -> TextSlot:
        """Return where a text field of a piece lies in the file."""
        return TextSlot(*piece.abs_offset(field))

    def slot_of_text(self, piece: BlendFileBlock) -> TextSlot:
        header = self._file.header
        head = piece.file_offset - self._file.block_header_struct.size
        order = "<" if header.is_little_endian else ">"
        if header.file_format_version == 1:
            return TextSlot(piece.file_offset, piece.size, head + 16, f"{order}q")
        return TextSlot(piece.file_offset, piece.size, head + 4, f"{order}i")


def _offset(data_block: DataBlock) -> int:
    return int(data_block.head.file_offset)


def list_items(blend: Blend, owner: BlendFileBlock, *field: bytes) -> Iterator[BlendFileBlock]:
    """Yield the items of one of Blender's linked lists, given the path of its field in `owner`."""
    seen: set[int] = set()
    piece = blend.follow(owner, (*field, b"first"))
    while piece is not None and piece.addr_old not in seen:  # A damaged list may be circular.
        seen.add(piece.addr_old)
        yield piece
        piece = blend.follow(piece, b"next")


def array_items(piece: BlendFileBlock) -> Iterable[BlendFileBlock]:
    """Return each structure in a piece, which may hold a single structure or an array."""
    return dynamic_array(piece) if piece.count > 1 else (piece,)


class ReferenceKind(StrEnum):
    FILE = "file"
    LIBRARY = "library"
    FRAMES = "frames"  # The path names one frame, and stands for the whole sequence.
    TILES = "tiles"
    FOLDER = "folder"  # The path names a folder, and stands for the files in it.
    LISTED = "listed"  # The path names a folder, and the files in it are listed by name.
    BESIDE = "beside"  # Blender derives this folder's path, for example from that of the .blend.
    BUILT = "built"  # The text may be a path, or the beginning of a path that the scene completes.
    # The library is packed, and needs no file. Its path only says where its relative paths start.
    NO_FILE = "no file"


class FileReference(NamedTuple):
    """A path in a .blend."""

    text: str
    kind: ReferenceKind = ReferenceKind.FILE
    slot: TextSlot | None = None  # None means that the path cannot be rewritten in a copy.
    names: tuple[tuple[str, TextSlot], ...] = ()  # Only these files in the folder are meant.
    matching: str = ""  # Only files whose paths in the folder match this pattern are meant.
    views: tuple[str, ...] = ()  # These suffixes tell the views of stereo files apart.
    tiles: tuple[int, ...] = ()  # These are the UDIM numbers of the image's tiles.
    sure: bool = True  # If this is false, the text only counts as a path if such a file exists.
    needed: bool = True  # Without the file, pictures would be wrong.
    seen: bool = True  # If this is false, nobody would notice that the file is missing.
    is_template: bool = False  # The path may have variables (`common/formats/path_templates`).


class SceneWarning(StrEnum):
    """Problems that the .blend itself shows, without a look at any other file."""

    UNSAVED = warnings.UNSAVED
    UNBAKED = warnings.UNBAKED
    UNBAKED_BODIES = warnings.UNBAKED_BODIES


Finding = FileReference | SceneWarning
Reader = Callable[[Blend, BlendFileBlock], Iterator[Finding]]


def path_in(
    blend: Blend,
    block: BlendFileBlock,
    field: bytes,
    kind: ReferenceKind = ReferenceKind.FILE,
    **more: Any,
) -> Iterator[FileReference]:
    """Yield the path in a text field, unless it is empty. `more` is passed to `FileReference`."""
    if text := text_in(block, field):
        yield FileReference(text, kind, blend.slot(block, field), **more)


def text_in(block: BlendFileBlock, field: bytes) -> str:
    value: bytes = block.get(field, b"")
    return value.decode(errors="surrogateescape")


def text_of(piece: BlendFileBlock) -> str:
    """Return the content of a piece that consists only of a text."""
    value: bytes = piece.as_bytes_string()
    return value.decode(errors="surrogateescape")
