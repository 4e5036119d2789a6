"""Checkouts: the files of a job as a folder of links to blobs, which any machine can open.

Each checkout has a record beside the blobs. Only folders with a record are ever deleted, and only
the links in them; other files stay.

Links are relative, so that they work wherever a machine mounts the storage. On storages without
symbolic links there are hard links or copies instead, which the record lists.

Everything here blocks. Paths are strings, as a job may have 100,000 files.
"""

import errno
import hashlib
import math
import os
import re
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import accumulate
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import has_integrity_mark, sha256_of
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import needs_write_access
from flamenco_p2p.rules.files import file_names
from flamenco_p2p.rules.files.file_names import is_safe_checkout_path, validate_file_path
from flamenco_p2p.system.disk import copy, delete_file, link, real_path, replace

TRIES: Final = 10
ABANDONED_AFTER_S: Final = 24 * 3600.0
MISSING_SHOWN: Final = 10

_LETTERS: Final = "abcdefghijklmnopqrstuvwxyz0123456789"
_TO_BLOB: Final = re.compile(r"(?:^|.*/)([0-9a-f]{2})/([0-9a-f]{62})/([0-9]+)\.blob", re.DOTALL)


class FilesMissing(Refused):
    status = 424


class CheckoutConflict(Refused):
    """Two files of a checkout, or two checkouts, need the same path."""


class CheckoutRecord(Struct, frozen=True, kw_only=True):
    """The stored record of a checkout, which proves that its folder may be deleted.

    `request` identifies the request, so that a repeated one makes no second checkout. `whole` is
    true once the checkout is complete. `plain` lists its files that are not symbolic links.
    """

    place: str
    request: str
    whole: bool
    plain: tuple[str, ...] = ()


def blob_of_link(target: str) -> Blob | None:
    """Return the blob that a path or a link's text names, wherever the storage is mounted."""
    match = _TO_BLOB.fullmatch(target.replace("\\", "/"))
    return None if match is None else Blob(match[1] + match[2], int(match[3]))


class Checkouts:
    def __init__(self, folder: Path, blobs: BlobStore) -> None:
        self._folder = str(folder)
        self._records_folder = f"{blobs.root}/checkouts"
        self._blobs = blobs

    def create(self, wanted: str, files: Sequence[tuple[Blob, str]], request: str) -> str:
        """Lay out a job's files in a new checkout, and return its path below the checkouts' folder.

        The path is `wanted`, with a suffix if that is taken. A repeated request gets the same
        checkout. Raises `InvalidPath`, `FilesMissing`, `CheckoutConflict` and `OSError`, and then
        leaves nothing behind.
        """
        wanted = file_names.safe_checkout_path(wanted)
        self._require_blobs(files)
        place, is_new = self._make_folder(wanted, request)
        if not is_new:
            return place
        try:
            plain = tuple(self._create_links(place, files))
        except BaseException:
            delete_tree(Path(self._folder, place), ignore_errors=True, has_other_record=True)
            self._delete_record(place)
            self._remove_empty_parents(place)
            raise
        self._write_record(CheckoutRecord(place=place, request=request, whole=True, plain=plain))
        return place

    def _require_blobs(self, files: Iterable[tuple[Blob, str]]) -> None:
        missing = [
            path for blob, path in files if validate_file_path(path) and not self._blobs.touch(blob)
        ]
        if missing:
            shown = join_names([f"“{path}”" for path in missing], MISSING_SHOWN)
            raise FilesMissing(
                f"{len(missing)} files of the checkout are missing: {shown}.",
                remedy="Upload them, then try again.",
            )

    def _make_folder(self, wanted: str, request: str) -> tuple[str, bool]:
        """Return a path that no other checkout uses, and whether its folder is new."""
        parent = os.path.dirname(wanted)
        self._require_free_parents(parent)
        os.makedirs(f"{self._folder}/{parent}", exist_ok=True)
        for attempt in range(TRIES + 1):
            place = f"{wanted}-{_suffix(request, attempt)}" if attempt else wanted
            try:
                os.mkdir(f"{self._folder}/{place}")
            except FileExistsError:
                record = self.record(place)
                if record is not None and record.whole and record.request == request:
                    return place, False
                continue
            self._write_record(CheckoutRecord(place=place, request=request, whole=False))
            return place, True
        raise CheckoutConflict(
            f"There are too many checkouts named “{wanted}”.", remedy="Choose a new name."
        )

    def _require_free_parents(self, parent: str) -> None:
        """Raise `CheckoutConflict` if a parent folder is a checkout, a file or a link."""
        for place in _path_prefixes(parent):
            path = f"{self._folder}/{place}"
            if not os.path.lexists(path):
                # Somebody may have deleted a checkout's folder by hand, and left its record behind.
                self._delete_record(place)
            elif self.record(place) is not None or os.path.islink(path) or os.path.isfile(path):
                raise CheckoutConflict(
                    f"“{place}” cannot contain checkouts.", remedy="Choose a new name."
                )

    def _create_links(self, place: str, files: Iterable[tuple[Blob, str]]) -> list[str]:
        """Create all links; return the paths of files that are not symbolic links."""
        root = f"{self._folder}/{place}"
        # The system follows a relative link from the link's real folder, so the path is computed
        # between real paths.
        stored_folder = ""
        with suppress(ValueError):  # On Windows, no relative path leads to another drive.
            stored_folder = os.path.relpath(real_path(self._blobs.stored_folder), real_path(root))
        plain: list[str] = []
        can_link = bool(stored_folder)
        folders = {""}
        for blob, path in files:
            parent = path.rpartition("/")[0]
            if parent not in folders:
                try:
                    os.makedirs(f"{root}/{parent}", exist_ok=True)
                except FileExistsError, NotADirectoryError:
                    raise _path_conflict(parent) from None
                folders.add(parent)
            target = f"{'../' * path.count('/')}{stored_folder}/"
            target += f"{blob.sha[:2]}/{blob.sha[2:]}/{blob.size}.blob"
            force_copy = needs_write_access(f"/{path}")
            can_link = can_link and (force_copy or _link(target, f"{root}/{path}"))
            if can_link and not force_copy:
                continue
            if _link_or_copy(self._blobs.path(blob), f"{root}/{path}", force_copy=force_copy):
                plain.append(path)
        return plain

    def record(self, place: str) -> CheckoutRecord | None:
        try:
            record = _read_record(self._record_path(place))
        except FileNotFoundError, msgspec.DecodeError:
            return None
        return record if record.place == place else None

    def checkout_containing(self, path: str) -> str | None:
        """Return the checkout that contains a file. `path` is relative to the checkouts' folder."""
        places = filter(is_safe_checkout_path, _path_prefixes(path))
        return next((place for place in places if self.record(place) is not None), None)

    def _record_path(self, place: str) -> str:
        return f"{self._records_folder}/{hashlib.sha256(place.encode()).hexdigest()}.json"

    def _write_record(self, record: CheckoutRecord) -> None:
        os.makedirs(self._records_folder, exist_ok=True)
        path = self._record_path(record.place)
        Path(f"{path}.new").write_bytes(msgspec.json.encode(record))
        replace(f"{path}.new", path)

    def _delete_record(self, place: str) -> None:
        Path(self._record_path(place)).unlink(missing_ok=True)

    def remove(self, place: str) -> bool:
        """Delete the checkout at a path; return whether there was one.

        Raises `OSError`; then the call can be repeated. Files that others put there stay.
        """
        if not is_safe_checkout_path(place) or (record := self.record(place)) is None:
            return False
        root = f"{self._folder}/{place}"
        if any(os.path.islink(f"{self._folder}/{each}") for each in _path_prefixes(place)):
            return False
        for path in record.plain:
            with suppress(FileNotFoundError, NotADirectoryError):
                delete_file(f"{root}/{path}")
        # The record of an unfinished checkout does not list its hard links yet.
        _remove_links(root, also_hard=not record.whole)
        self._delete_record(place)
        self._remove_empty_parents(place)
        return True

    def _remove_empty_parents(self, place: str) -> None:
        for each in reversed(_path_prefixes(os.path.dirname(place))):
            with suppress(OSError):
                os.rmdir(f"{self._folder}/{each}")

    def remove_abandoned(self, now_s: float) -> None:
        """Delete checkouts that were begun long ago and never completed. `now_s` is Unix time."""
        for record in self._records_before(now_s - ABANDONED_AFTER_S):
            if not record.whole:
                with suppress(OSError):
                    self.remove(record.place)

    def remove_all(self) -> None:
        """Delete every checkout. Raises `OSError`."""
        for record in self._records_before(math.inf):
            self.remove(record.place)

    def _records_before(self, instant_s: float) -> Iterator[CheckoutRecord]:
        with suppress(FileNotFoundError), os.scandir(self._records_folder) as entries:
            for entry in entries:
                with suppress(OSError, msgspec.DecodeError):
                    if entry.stat().st_mtime < instant_s:
                        yield _read_record(entry.path)


def _read_record(path: str) -> CheckoutRecord:
    return msgspec.json.decode(Path(path).read_bytes(), type=CheckoutRecord)


def _suffix(request: str, attempt: int) -> str:
    """Return four letters that depend only on the request and the attempt."""
    digest = hashlib.sha256(f"{request} {attempt}".encode()).digest()
    return "".join(_LETTERS[byte % len(_LETTERS)] for byte in digest[:4])


def _path_prefixes(place: str) -> list[str]:
    """Return all parent folders of a path, outermost first, and the path itself."""
    return list(accumulate(place.split("/"), "{}/{}".format)) if place else []


def _link(target: str, path: str) -> bool:
    """Create a symbolic link; return False if the storage does not support such links."""
    # Windows creates a link whose target has slashes, but cannot follow it.
    target = target.replace("/", os.sep)
    try:
        os.symlink(target, path)
    except FileExistsError:
        if not os.path.islink(path) or os.readlink(path) != target:
            raise _path_conflict(path) from None
    except OSError:
        return False
    return os.path.islink(path)  # Wine reports success without creating the link.


def _link_or_copy(blob: str, path: str, *, force_copy: bool) -> bool:
    """Create a hard link, or else a copy; return False if the file existed already."""
    if os.path.lexists(path):
        if os.path.islink(path) or os.path.isdir(path) or sha256_of(blob) != sha256_of(path):
            raise _path_conflict(path)
        return False
    if force_copy or not link(blob, path):
        copy(blob, path)
    return True


def _path_conflict(path: str) -> CheckoutConflict:
    return CheckoutConflict(
        f"Two files of the checkout have the path “{os.path.basename(path)}”.",
        remedy="Give each file its own path.",
    )


def _remove_links(root: str, *, also_hard: bool) -> None:
    """Delete the links to blobs below a folder, and the folders that are empty then."""
    for folder, _, _ in os.walk(root, topdown=False, onerror=_ignore_missing):
        with os.scandir(folder) as entries:
            for entry in entries:
                if entry.is_symlink() and blob_of_link(os.readlink(entry.path)) is not None:
                    os.unlink(entry.path)
                elif also_hard and entry.is_file():
                    status = os.lstat(entry.path)
                    if status.st_nlink > 1 and has_integrity_mark(status):
                        delete_file(entry.path)
        try:
            os.rmdir(folder)
        except OSError as error:
            if error.errno not in (errno.ENOTEMPTY, errno.EEXIST):
                raise


def _ignore_missing(error: OSError) -> None:
    if not isinstance(error, FileNotFoundError):
        raise error


class DeletedBlobs(NamedTuple):
    blobs: int
    size_bytes: int


class CollectionStopped(Exception):
    """The garbage collection was stopped early. The blobs that it had deleted were unused."""


class UsedBlobs(NamedTuple):
    """The blobs that checkouts use.

    `linked` has the targets of symbolic links. `sizes` has the sizes of all other files, since each
    of these may be a copy of any blob of its size.
    """

    linked: set[Blob]
    sizes: set[int]

    def has(self, blob: Blob) -> bool:
        return blob in self.linked or blob.size in self.sizes


def find_used_blobs(jobs: str, stop: Callable[[], bool] = lambda: False) -> UsedBlobs:
    """Return what the checkouts below a folder use. Raises `OSError` if it cannot be read."""
    used = UsedBlobs(set(), set())
    for entry in _walk(jobs, stop):
        with suppress(FileNotFoundError):  # The file's job may have been deleted meanwhile.
            if not entry.is_symlink():
                used.sizes.add(entry.stat(follow_symlinks=False).st_size)
            elif (blob := blob_of_link(os.readlink(entry.path))) is not None:
                used.linked.add(blob)
    return used


def collect_garbage(
    blobs: BlobStore,
    jobs: str,
    before_s: float,
    stop: Callable[[], bool],
    protected: Container[Blob] = frozenset(),
) -> DeletedBlobs:
    """Delete unused blobs whose last use was before a Unix time, by mark and sweep.

    A blob is used if a link below `jobs` leads to it, or if it is `protected`. Raises `OSError` if
    `jobs` cannot be read; then nothing is deleted. Raises `CollectionStopped` soon after `stop`
    returns True. Blocks, maybe for minutes.
    """
    old = {blob for blob in iterate_blobs(blobs, stop) if blobs.is_old(blob, before_s)}
    if not old:
        return DeletedBlobs(0, 0)
    used = find_used_blobs(jobs, stop)
    count = size_bytes = 0
    for blob in old:
        if stop():
            raise CollectionStopped
        if not used.has(blob) and blob not in protected and blobs.delete(blob, before_s):
            count, size_bytes = count + 1, size_bytes + blob.size
    return DeletedBlobs(count, size_bytes)


def iterate_blobs(blobs: BlobStore, stop: Callable[[], bool] = lambda: False) -> Iterator[Blob]:
    with suppress(FileNotFoundError):
        for entry in _walk(blobs.stored_folder, stop):
            if (blob := blob_of_link(entry.path)) is not None:
                yield blob


def _walk(root: str, stop: Callable[[], bool]) -> Iterator[os.DirEntry[str]]:
    """Yield everything below a folder except folders, without following links."""
    folders = [root]
    while folders:
        if stop():
            raise CollectionStopped
        folder = folders.pop()
        try:
            entries = os.scandir(folder)
        except FileNotFoundError:
            if folder == root:
                raise
            continue  # The folder was deleted after its parent was listed.
        with entries:
            for entry in entries:
                if entry.is_dir(follow_symlinks=False):
                    folders.append(entry.path)
                else:
                    yield entry
