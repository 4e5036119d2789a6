"""What is found in a data-block: paths, and problems that need no look at files."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from enum import StrEnum
from typing import Any, Final, NamedTuple

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.submit.blend.data_blocks import Blend, DataBlock, TextSlot


class ReferenceKind(StrEnum):
    """What a path in a .blend refers to."""

    FILE = "file"
    LIBRARY = "library"
    FRAMES = "frames"  # the path of one frame, for all frames
    TILES = "tiles"
    FOLDER = "folder"  # with all its files
    LISTED = "listed"  # some files in a folder, by name
    BESIDE = "beside"  # a folder whose path follows from that of the .blend
    BUILT = "built"  # a text that may be a path or its beginning, to which the scene adds the rest
    NO_FILE = "no file"  # the former path of a library, from which other paths start


class FileReference(NamedTuple):
    """A path in a .blend. `slot`: its place there; None: it cannot be changed.

    `names`: the files meant in a folder; `matching`: a pattern for their relative paths; `views`:
    the endings that tell the views of stereo files apart. `sure`: it certainly is a path; otherwise
    only if such a file exists. `needed`: without the file, pictures would be wrong; `seen`: its
    absence would be noticed at all.
    """

    text: str
    kind: ReferenceKind = ReferenceKind.FILE
    slot: TextSlot | None = None
    names: tuple[tuple[str, TextSlot], ...] = ()
    matching: str = ""
    views: tuple[str, ...] = ()
    sure: bool = True
    needed: bool = True
    seen: bool = True


class SceneWarning(StrEnum):
    """Problems that can be seen without looking at files."""

    UNSAVED = "unsaved"
    UNBAKED = "unbaked"
    UNBAKED_BODIES = "unbaked bodies"


Finding = FileReference | SceneWarning
Reader = Callable[[Blend, BlendFileBlock], Iterator[Finding]]

_NOUNS: Final = {
    b"CA": "camera", b"CF": "cache file", b"GR": "collection", b"IM": "image", b"LA": "light",
    b"LI": "library", b"MA": "material", b"MC": "movie clip", b"ME": "mesh", b"NT": "node group",
    b"OB": "object", b"SC": "scene", b"SO": "sound", b"TE": "texture", b"VF": "font",
    b"VO": "volume", b"WO": "world",
}  # fmt: skip


def data_block_label(data_block: DataBlock) -> str:
    """Return the name of a data-block for artists: `image “wood”`."""
    return f"{_NOUNS.get(data_block.name[:2], 'data')} “{data_block.title}”"


def path_in(
    blend: Blend,
    block: BlendFileBlock,
    field: bytes,
    kind: ReferenceKind = ReferenceKind.FILE,
    **more: Any,
) -> Iterator[FileReference]:
    """Yield the path in a field, unless it is empty. `more`: fields of `FileReference`."""
    if text := text_in(block, field):
        yield FileReference(text, kind, blend.slot(block, field), **more)


def text_in(block: BlendFileBlock, field: bytes) -> str:
    """Return the text in a field."""
    value: bytes = block.get(field, b"")
    return value.decode(errors="surrogateescape")


def text_of(piece: BlendFileBlock) -> str:
    """Return a text that is a piece of its own."""
    value: bytes = piece.as_bytes_string()
    return value.decode(errors="surrogateescape")
