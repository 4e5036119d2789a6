"""Store manifests, the lists of jobs' files, and read them line by line.

A manifest is a blob that is read repeatedly instead of being kept in memory.
wire/files/checkout_manifest has its format, rules/files/file_names the rules for its paths.

Everything here blocks.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import takewhile
from pathlib import Path

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.awaited_results import LIST_PLACE, AwaitedFiles, read_list
from flamenco_p2p.rules.files.file_names import InvalidPath, validate_file_path
from flamenco_p2p.wire.files.checkout_manifest import (
    MAX_LINE_BYTES,
    BadManifest,
    ManifestFile,
    ManifestHeader,
    check_manifest_size,
    decode_files,
    decode_header,
    encode_manifest,
    sort_key,
)


def put_manifest(blobs: BlobStore, files: Iterable[ManifestFile]) -> Blob:
    """Store a list of files; return its blob. Raises `BadManifest` if the list is invalid.

    Also raises the errors of `BlobStore.put_pieces`.
    """
    blob = check_manifest_size(blobs.put_pieces(encode_manifest(files)))
    check_manifest(blobs.path(blob))
    return blob


def check_manifest(path: str) -> None:
    """Read a manifest to its end. Raises `BadManifest`."""
    for _ in manifest_files(path):
        pass


def read_manifest_head(path: str) -> ManifestHeader:
    """Return the number and size of the files in a manifest. Raises `BadManifest`, `OSError`."""
    with open(path, "rb") as file:
        return decode_header(file.readline(MAX_LINE_BYTES))


def manifest_files(path: str) -> Iterator[ManifestFile]:
    """Yield the files in a manifest, all with safe paths.

    Raises `BadManifest`, maybe only at the very end: read it twice where a bad manifest must have
    no effect.
    """
    with open(path, "rb") as file:
        head = decode_header(file.readline(MAX_LINE_BYTES))
        for each in decode_files(iter(lambda: file.readline(MAX_LINE_BYTES), b""), head):
            try:
                validate_file_path(each.path)
            except InvalidPath as error:
                raise BadManifest(error.problem.rstrip(".")) from error
            yield each


# --- Read from a checkout which results of other jobs it needs; see `rules/files/awaited_results`.


def awaited_files(blobs: BlobStore, manifest: Blob) -> list[AwaitedFiles]:
    """Return what a stored checkout lists. Blocks. Raises `Refused` and `OSError`."""
    files = manifest_files(blobs.path(manifest))
    for file in takewhile(lambda one: sort_key(one.path) <= LIST_PLACE, files):
        if file.path == LIST_PLACE:
            return read_list(Path(blobs.path(file.blob)).read_bytes())
    return []
