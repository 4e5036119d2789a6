"""Manifests are read line by line, and invalid ones are refused."""

import hashlib
import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import (
    check_manifest,
    manifest_files,
    put_manifest,
    read_manifest_head,
)
from flamenco_p2p.rules.files.file_names import InvalidPath, validate_file_path
from flamenco_p2p.wire.files.checkout_manifest import (
    BadManifest,
    ManifestFile,
    decode_files,
    decode_header,
    encode_manifest,
    sort_key,
)
from tests.support.sweeps import FEWER_EXAMPLES

pytestmark = pytest.mark.on_windows

SHA = hashlib.sha256(b"").hexdigest()


def file(path: str, size: int = 1) -> ManifestFile:
    """Return a file with some content."""
    return ManifestFile(path, SHA, size)


@pytest.fixture
def store(tmp_path: Path) -> Iterator[BlobStore]:
    """Return an empty store."""
    with ThreadPoolExecutor(1) as threads:
        yield BlobStore(tmp_path / "file-store", "anna", threads)


def test_a_manifest_can_be_written_in_any_order(store: BlobStore) -> None:
    files = [file("b.blend"), file("a/b/Ωmega 1.png", 0), file("a-b"), file("a/b/0.png", 2**40)]
    manifest = put_manifest(store, files)
    assert manifest == put_manifest(store, reversed(files))
    assert (
        read_manifest_head(store.path(manifest)).files,
        read_manifest_head(store.path(manifest)).size,
    ) == (
        4,
        2**40 + 2,
    )
    read = list(manifest_files(store.path(manifest)))
    assert [each.path for each in read] == ["a/b/0.png", "a/b/Ωmega 1.png", "a-b", "b.blend"]
    assert sorted(read, key=hash) == sorted(files, key=hash)


@FEWER_EXAMPLES
@given(st.sets(st.text("ab/-", min_size=1, max_size=5), max_size=6))
def test_a_path_cannot_be_a_file_and_a_folder(paths: set[str]) -> None:
    def is_fit(path: str) -> bool:
        try:
            return bool(validate_file_path(path))
        except InvalidPath:
            return False

    fit = {path for path in paths if is_fit(path)}
    clash = any(other.startswith(f"{path}/") for path in fit for other in fit)
    text = b"".join(encode_manifest(map(file, fit)))
    assert clash == (_refusal(text) is not None)


def _refusal(text: bytes) -> str | None:
    head, *lines = text.splitlines(keepends=True)
    try:
        list(decode_files(lines, decode_header(head)))
    except BadManifest as error:
        return str(error)
    return None


def lines(*files: dict[str, Any], **head: Any) -> bytes:
    """Return a manifest with any lines."""
    head_fields = {"files": len(files), "size": sum(f.get("size", 0) for f in files), "version": 1}
    return b"".join(json.dumps(each).encode() + b"\n" for each in (head_fields | head, *files))


def one(path: str = "x", sha: str = SHA, size: Any = 1) -> dict[str, Any]:
    """Return the line of a file."""
    return {"path": path, "sha": sha, "size": size}


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (lines(one("../x")), "“..” is not allowed"),
        (lines(one("a/../../x")), "“..” is not allowed"),
        (lines(one("/etc/passwd")), "not relative"),
        (lines(one("C:/Windows/x")), "Windows path"),
        (lines(one("a\\..\\x")), "Windows path"),
        (lines(one("a\0b")), "zero byte"),
        (lines(one("a//b")), "a name in it is empty"),
        (lines(one("")), "twice, or is out of order"),
        (lines(one("x" * 300)), "longer than 255 bytes"),
        (lines(one("a/" * 600 + "a")), "longer than 1024 characters"),
        (lines(one("x" * 20_000)), "does not describe a file"),
        (lines(one("x"), one("x")), "twice"),
        (lines(one("x"), one("x/y")), "twice, or is out of order"),
        (lines(one("y"), one("x")), "out of order"),
        (lines(one(sha="../../../etc/passwd")), "no valid SHA-256"),
        (lines(one(sha=SHA.upper())), "no valid SHA-256"),
        (lines(one(size=-1), size=0), "no valid SHA-256 and size"),
        (lines(one(size=2**70), size=1), "no valid SHA-256 and size"),
        (lines(one(size=2**62)), "more than any disk holds"),
        (lines(one(), size=10), "do not match the totals"),
        (lines(one(), one("y"), files=1, size=1), "do not match the totals"),
        (lines(one(), files=2), "do not match the totals"),
        (lines(files=10_000_000), "more than 1,000,000 files"),
        (lines(version=2), "Update"),
        (lines({"path": "x"}), "does not describe a file"),
        (b"", "first line is missing"),
        (b"\xff\xfe", "first line is missing"),
        (b"[" * 100_000, "first line is missing"),
    ],
)
def test_an_invalid_manifest_is_refused_with_a_reason(
    tmp_path: Path, text: bytes, why: str
) -> None:
    (tmp_path / "manifest").write_bytes(text)
    with pytest.raises(BadManifest, match=why) as refusal:
        check_manifest(str(tmp_path / "manifest"))
    assert len(str(refusal.value)) < 400


def test_a_manifest_with_an_unsafe_path_cannot_be_stored(store: BlobStore) -> None:
    with pytest.raises(BadManifest):
        put_manifest(store, [file("../x")])


def test_files_are_sorted_by_folder() -> None:
    by_order: Callable[[list[str]], list[str]] = lambda paths: sorted(paths, key=sort_key)  # noqa: E731
    assert by_order(["a b", "a/b", "a", "a.b"]) == ["a", "a/b", "a b", "a.b"]
