"""Formats in which nodes exchange blobs and describe shared folders.

A large file travels in parts, so that a node can pass on the parts that it has already. Only the
whole file has a digest, so a node checks the parts once it has all of them.
"""

from collections.abc import Sequence
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import Blob, FolderView, OutputFile, parse_blob
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id

MAX_ASKED: Final = 500
SMALL_BYTES: Final = 256 * 1024
"""Files up to this size are sent together in one answer, in the order of the request."""

MAX_BUNDLED_BYTES: Final = 4 * 1024 * 1024
PART_BYTES: Final = 4 * 1024 * 1024  # or a multiple: see `part_bytes`
LARGEST_PART_BYTES: Final = 16 * 1024 * 1024
TARGET_PARTS: Final = 64

AvailableParts = bool | bytes
"""Whether a node has a blob, or one bit for each part that it has."""


class ExpectedScene(Struct, frozen=True):
    """A scene that is being submitted. `saved_by`: the series of Blender."""

    saved_by: tuple[int, int]
    device: DeviceNeed


class ResultFiles(Struct, frozen=True):
    """Results of a job: as rendered in a request, and as their folder has them in its answer.

    `attempt`: the one at a final video that asks.
    """

    files: Annotated[list[OutputFile], Meta(max_length=MAX_ASKED)]
    attempt: Annotated[str, Meta(max_length=64)] = ""


class BlobAvailability(Struct, frozen=True, array_like=True):
    """Which of the requested blobs a node has, and how many blobs it is sending to others."""

    busy: Annotated[int, Meta(ge=0)]
    available: list[AvailableParts]


def encode_blob_query(blobs: Sequence[Blob]) -> bytes:
    return msgspec.msgpack.encode(blobs)


def decode_blob_query(body: bytes) -> list[Blob] | None:
    try:
        requested = msgspec.msgpack.decode(body, type=list[tuple[str, int]])
    except msgspec.DecodeError, UnicodeError:
        return None
    blobs = [blob for sha, size in requested if (blob := parse_blob(sha, size)) is not None]
    return blobs if len(blobs) == len(requested) <= MAX_ASKED else None


def part_bytes(size: int) -> int:
    """Return the size of a file's parts; larger for large files, as each part costs a request."""
    each = PART_BYTES
    while each < LARGEST_PART_BYTES and size > TARGET_PARTS * each:
        each *= 2
    return each


def count_parts(size: int) -> int:
    return -(-size // part_bytes(size))


def part_range(size: int, part: int) -> tuple[int, int]:
    """Return the bytes at which a part begins and ends."""
    each = part_bytes(size)
    return part * each, min(size, (part + 1) * each)


def has_part(available: AvailableParts, part: int) -> bool:
    if isinstance(available, bool):
        return available
    return part // 8 < len(available) and bool(available[part // 8] >> part % 8 & 1)


def pack_parts(parts: Sequence[bool]) -> bytes:
    bits = sum(1 << number for number, here in enumerate(parts) if here)
    return bits.to_bytes(-(-len(parts) // 8), "little")


class SharedFolder(Struct, frozen=True, kw_only=True):
    """What a node sees in a shared folder: the `marks` of nodes, by their ids.

    `is_empty`: there is nothing else in it.
    """

    marks: dict[str, str]
    is_empty: bool


def render_view(view: FolderView) -> SharedFolder:
    marks = {format_id(node): mark for node, mark in view.marks.items()}
    return SharedFolder(marks=marks, is_empty=view.is_empty)


def parse_view(sent: SharedFolder) -> FolderView:
    marks = {NodeId(id_): mark for text, mark in sent.marks.items() if (id_ := parse_id(text))}
    return FolderView(marks, sent.is_empty)
