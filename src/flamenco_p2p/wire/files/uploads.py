"""Uploads of a job's files: Flamenco's Shaman API, and those from machines without a node."""

import re
from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta, Struct

from flamenco_p2p.common.errors import TooLarge
from flamenco_p2p.farm.files import MAX_BLOB_BYTES, Blob, parse_blob
from flamenco_p2p.wire.json import BadBody, decode

Sha = Annotated[str, Meta(pattern="^[0-9a-fA-F]{64}$")]
Size = Annotated[int, Meta(ge=0, le=MAX_BLOB_BYTES)]

MAX_ASKED: Final = 1000
MAX_UPLOAD_S: Final = 7 * 86_400

MAX_FILES: Final = 1_000_000
MAX_ENVELOPE_BYTES: Final = 64 * 1024  # of all that is outside the list, and of one element


# A whole string; the beginning of one; an opening bracket; a closing one.
_TOKEN: Final = re.compile(rb'("(?:[^"\\]++|\\.)*+")|(")|([\[{])|([\]}])', re.DOTALL)
_LIST_BEGINS: Final = re.compile(rb"\s*+:\s*+\[")


class ShamanFileStatus(StrEnum):
    """Whether the farm has a file's content."""

    UNKNOWN = "unknown"
    UPLOADING = "uploading"
    STORED = "stored"


class ShamanFileSpec(Struct, frozen=True, kw_only=True, gc=False):
    """A file of a job. `path`: its place in the checkout, with slashes."""

    sha: Sha
    size: Size
    path: str


class ShamanFileSpecWithStatus(Struct, frozen=True, kw_only=True, gc=False):
    """A file that the farm does not have yet."""

    sha: str
    size: int
    path: str
    status: ShamanFileStatus


class ShamanRequirementsRequest(Struct, frozen=True, kw_only=True):
    """The files that a job needs."""

    files: list[ShamanFileSpec]


class ShamanRequirementsResponse(Struct, frozen=True, kw_only=True):
    """The files of a job that the farm does not have yet."""

    files: list[ShamanFileSpecWithStatus]


class ShamanCheckout(Struct, frozen=True, kw_only=True):
    """The files of a checkout, a folder for a job. `checkoutPath`: the folder's wanted path."""

    files: list[ShamanFileSpec]
    checkoutPath: str  # noqa: N815 -- as it is spelled in JSON


class ShamanCheckoutResult(Struct, frozen=True, kw_only=True):
    """The path of the checkout; it may differ from the wanted one."""

    checkoutPath: str  # noqa: N815 -- as it is spelled in JSON


class ShamanSingleFileStatus(Struct, frozen=True, kw_only=True):
    """Whether the farm has a file."""

    status: ShamanFileStatus


class GivenFile(Struct, frozen=True, kw_only=True):
    """The content of a file, named by its SHA-256 and size."""

    sha: Sha
    size: Size


class GivenFiles(Struct, frozen=True, kw_only=True):
    """Files that a client can upload for a job. `for_s`: seconds since it began to upload."""

    files: Annotated[tuple[GivenFile, ...], Meta(max_length=MAX_ASKED)]
    for_s: Annotated[int, Meta(ge=0, le=MAX_UPLOAD_S)] = 0


class NeededFiles(Struct, frozen=True, kw_only=True):
    """The files that the node with the id `node` does not have yet."""

    node: str
    files: tuple[GivenFile, ...]


def to_blobs(given: GivenFiles | NeededFiles) -> list[Blob]:
    blobs = [parse_blob(file.sha, file.size) for file in given.files]
    valid = [blob for blob in blobs if blob is not None]
    if len(valid) < len(blobs):
        raise BadBody("A file is named by its SHA-256 and its size in bytes.")
    return valid


def to_file_records(blobs: Iterable[Blob]) -> tuple[GivenFile, ...]:
    return tuple(GivenFile(sha=blob.sha, size=blob.size) for blob in blobs)


class _Part(Struct):
    files: list[ShamanFileSpec]


class FileListReader[T: Struct]:
    """Reads one body: call `feed` for each piece, then `close`.

    `type` is the body without its files; errors call the body `what`. All methods raise `BadBody`,
    and `TooLarge` for too many files.

    A list of 100,000 files is never in memory as text and never delays other requests. It is the
    property `files` of an object. The reader finds the end of each element by quotes and brackets
    only and decodes the elements in groups. At the end it decodes the object, with an empty list.
    """

    def __init__(self, type: type[T], what: str) -> None:
        self._type = type
        self._what = what
        self._envelope = bytearray()
        self._list: bytearray | None = None  # received, but not returned yet
        self._before = True  # before the list
        self._count = 0

    def feed(self, data: bytes) -> list[ShamanFileSpec]:
        """Read a piece of the body; return the files that are complete with it."""
        if self._list is not None:
            self._list += data
            return self._read_list(self._list)
        self._envelope += data
        if self._before and (begin := _find_list_start(self._envelope)) is not None:
            self._before = False
            self._list = self._envelope[begin:]
            del self._envelope[begin:]
            return self._read_list(self._list)
        self._check_size(self._envelope)
        return []

    def close(self) -> tuple[T, list[ShamanFileSpec]]:
        """Return the object around the list; in rare spellings there are files left in it."""
        if self._list is not None:
            raise BadBody(f"The {self._what} is not valid JSON.")
        rest = decode(bytes(self._envelope), self._type, self._what)
        return rest, getattr(rest, "files", [])

    def _read_list(self, pending: bytearray) -> list[ShamanFileSpec]:
        depth = end = 0
        for token in _TOKEN.finditer(pending):
            match token.lastindex:
                case 2:
                    break  # the string is not complete yet
                case 3:
                    depth += 1
                case 4 if depth == 0:  # the list itself ends
                    end = token.start()
                    files = self._decode(bytes(pending[:end]))
                    self._envelope += pending[end:]
                    self._list = None
                    self._check_size(self._envelope)
                    return files
                case 4:
                    depth -= 1
                    end = token.end() if depth == 0 else end
                case _:
                    pass  # a string
        files = self._decode(bytes(pending[:end])) if end else []
        del pending[:end]
        self._check_size(pending)
        return files

    def _decode(self, text: bytes) -> list[ShamanFileSpec]:
        text = text.strip()
        if self._count and text:
            rest = text.removeprefix(b",")
            if rest == text or not rest.strip():
                raise BadBody(f"The {self._what} is not valid JSON.")
            text = rest
        files = decode(b'{"files":[%s]}' % text, _Part, self._what, is_part=True).files
        self._count += len(files)
        if self._count > MAX_FILES:
            raise TooLarge(
                f"The {self._what} names more than {MAX_FILES:,} files.",
                remedy="Pack folders of small files.",
            )
        return files

    def _check_size(self, pending: bytearray) -> None:
        if len(pending) > MAX_ENVELOPE_BYTES:
            raise TooLarge(
                f"A part of the {self._what} is larger than {MAX_ENVELOPE_BYTES // 1024} KiB.",
                remedy="It should hold a list of files and little else.",
            )


def _find_list_start(text: bytearray) -> int | None:
    """Return where the list `files` of the outermost object begins."""
    depth = 0
    for token in _TOKEN.finditer(text):
        match token.lastindex:
            case 1 if depth == 1 and token[1] == b'"files"':
                if (begins := _LIST_BEGINS.match(text, token.end())) is not None:
                    return begins.end()
            case 2:
                break
            case 3:
                depth += 1
            case 4:
                depth -= 1
            case _:
                pass  # another string
    return None
