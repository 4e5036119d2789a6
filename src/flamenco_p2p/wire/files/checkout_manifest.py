"""The manifest of a job: the list of its files, which is itself stored as a blob.

It consists of lines of JSON, so that a million files never have to be in memory at once: a header
with the totals, then one line for each file. The files are sorted by folder, so that a path that
occurs twice is on two lines in a row, and equal lists are equal blobs.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import msgspec
from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob, OutputFile, parse_blob

VERSION: Final = 1
MAX_FILES: Final = 1_000_000
MAX_BYTES: Final = 2**50
MAX_MANIFEST_BYTES: Final = 2**30
"""A manifest is never larger than this."""

MAX_LINE_BYTES: Final = 16 * 1024
PIECE_BYTES: Final = 64 * 1024


class BadManifest(Refused):
    """The list of a job's files is not valid, so none of it is used."""

    def __init__(self, why: str, *, remedy: str = "Submit the job again.") -> None:
        super().__init__(f"The list of the job's files cannot be used: {why}.", remedy=remedy)


class ManifestFile(OutputFile, frozen=True):
    """A file of a job. `path`: relative, with slashes."""


class ManifestHeader(Struct, frozen=True):
    """The first line: the number of files and their total size."""

    files: int
    size: int
    version: int


_encoder = msgspec.json.Encoder()
_heads = msgspec.json.Decoder(ManifestHeader)
_files = msgspec.json.Decoder(ManifestFile)


def check_manifest_size(blob: Blob) -> Blob:
    if blob.size > MAX_MANIFEST_BYTES:
        raise BadManifest(
            f"it should have {blob.size:,} bytes, which is too many", remedy="Pack small files."
        )
    return blob


def sort_key(path: str) -> str:
    """Return a path's key for sorting: a folder's content directly follows the folder."""
    return path.replace("/", "\0")


def encode_manifest(files: Iterable[ManifestFile]) -> Iterator[bytes]:
    listed: Sequence[ManifestFile] = sorted(files, key=lambda file: sort_key(file.path))
    head = ManifestHeader(len(listed), sum(file.size for file in listed), VERSION)
    piece = bytearray(_encoder.encode(head) + b"\n")
    for file in listed:
        piece += _encoder.encode(file) + b"\n"
        if len(piece) >= PIECE_BYTES:
            yield bytes(piece)
            piece.clear()
    yield bytes(piece)


def decode_header(line: bytes) -> ManifestHeader:
    try:
        head = _heads.decode(line)
    except msgspec.DecodeError, UnicodeError:
        raise BadManifest("its first line is missing or damaged") from None
    if head.version != VERSION:
        raise BadManifest(
            "a newer version of this program wrote it", remedy="Update flamenco-p2p on all nodes."
        )
    if not 0 <= head.files <= MAX_FILES:
        raise BadManifest(
            f"it names more than {MAX_FILES:,} files", remedy="Pack folders of small files."
        )
    if not 0 <= head.size <= MAX_BYTES:
        raise BadManifest(f"its files have {head.size:,} bytes, more than any disk holds")
    return head


def decode_files(lines: Iterable[bytes], head: ManifestHeader) -> Iterator[ManifestFile]:
    """Yield the files after the header. Raises `BadManifest`, possibly only at the end."""
    count = size_bytes = 0
    before = ""
    for line in lines:
        file = _read_file(line)
        count, size_bytes = count + 1, size_bytes + file.size
        if count > head.files or size_bytes > head.size:
            break
        here = sort_key(file.path)
        if here <= before or (before and here.startswith(f"{before}\0")):
            raise BadManifest(f"“{file.path[:80]}” is in it twice, or is out of order")
        before = here
        yield file
    if (count, size_bytes) != (head.files, head.size):
        raise BadManifest("its files do not match the totals in its first line")


def _read_file(line: bytes) -> ManifestFile:
    try:
        file = _files.decode(line)
    except msgspec.DecodeError, UnicodeError:
        raise BadManifest("one of its lines does not describe a file") from None
    if parse_blob(file.sha, file.size) != file.blob:
        raise BadManifest(f"“{file.path[:80]}” has no valid SHA-256 and size")
    return file
