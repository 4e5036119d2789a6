"""Deliver results into an artist's output folder, one file at a time.

Each file is written under a temporary name, checked and flushed. Then the writer
(`common/results`) puts it in place, so this module only chooses its name. A result may take its
name from a file of the same job, from a file that the job's submission has allowed it to replace,
or from a person's retouch of either. Otherwise it gets another name beside the existing file.
Nothing is written outside the folder, nor below the mount point of a disk that is gone.

Everything here blocks, so call it through `drives.run`.
"""

import errno
import hashlib
import itertools
import os
import stat
from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from enum import Enum, auto
from pathlib import Path, PurePosixPath
from typing import Final, NamedTuple, Protocol

from flamenco_p2p.common.errors import InternalError, Refused, TemporarilyUnavailable
from flamenco_p2p.common.formats.windows_names import MAX_PATH
from flamenco_p2p.common.results.ledger import Ledger
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.common.results.writer import Version, Writer, version_of
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import blob_of, clear_integrity_mark
from flamenco_p2p.files.blobs.store import Unreadable, copy_and_hash
from flamenco_p2p.files.images import are_equal_pictures
from flamenco_p2p.files.partial_files import delete_hidden, partial_name
from flamenco_p2p.rules.files import file_names
from flamenco_p2p.rules.files.file_names import delivered_path, validate_file_path
from flamenco_p2p.rules.frames.blender_arguments import VIDEO_FRAMES
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import (
    clone,
    delete_file,
    flush,
    flush_open,
    is_mounted,
    real_path,
)
from flamenco_p2p.system.errors import (
    MACOS_FILE_SETTINGS,
    has_too_many_files,
    is_denied_by_macos,
    is_disk_full,
)

MAX_ALTERNATIVE_NAMES: Final = 100
# A copy is flushed after so many pieces, because one long flush at the end would look like a hang.
FLUSH_EVERY: Final = 8
_PART_LENGTH: Final = 22  # This leaves room in a path for the temporary name from `partial_name`.
_NO_SUCH_NAME: Final = frozenset({errno.EINVAL, errno.ENOENT, errno.EILSEQ, errno.ENAMETOOLONG})
_NO_FOLDER: Final = frozenset({errno.EEXIST, errno.ENOTDIR})
_NO_PERMISSION: Final = frozenset({errno.EACCES, errno.EPERM})


class Undeliverable(Refused):
    """A file has no free name in its folder, or its path leads out of the output folder."""


class Unwritable(TemporarilyUnavailable):
    def __init__(self, folder: Path, error: OSError) -> None:
        path = Path(error.filename) if isinstance(error.filename, str | Path) else folder
        places = [one for one in (path, *path.parents) if one.is_relative_to(folder)] or [folder]
        if is_disk_full(error) and has_too_many_files(folder):
            problem = f"The disk with “{folder}” has space, but can hold no more files."
            remedy = "Delete some files there."
        elif is_disk_full(error):
            problem = f"The disk with “{folder}” is full."
            remedy = "Free some space there."
        elif error.errno == errno.EROFS:
            problem = f"The disk with “{folder}” can only be read at present."
            remedy = (
                "Mount it with write access; systems take that away after errors, so check the "
                "disk first."
            )
        elif error.errno in _NO_PERMISSION and os.name == "nt" and os.path.isfile(path):
            problem = f"“{path}” is open in another program, or protected."
            remedy = "Close it there, or allow changes to it."
        elif is_denied_by_macos(error):
            problem = f"macOS keeps the node out of “{folder}”."
            remedy = f"Allow it in {MACOS_FILE_SETTINGS}."
        elif error.errno in _NO_PERMISSION:
            place = next(filter(os.path.isdir, places), folder)
            problem = f"flamenco-p2p may not write to “{place}”: {error.strerror}."
            remedy = "Give its user write access."
        elif error.errno in _NO_FOLDER and (file := next(filter(os.path.isfile, places), None)):
            problem = f"The file “{file}” is in the place of a folder."
            remedy = "Move it away."
        else:
            problem = f"Cannot write to “{folder}”: {error.strerror or error}."
            remedy = "Check the disk and its connection."
        super().__init__(problem, remedy=f"{remedy} The results are delivered automatically then.")


class DiskNotMounted(TemporarilyUnavailable):
    """The disk with an output folder is not mounted; an empty mount point may exist."""

    def __init__(self, folder: Path, disk: Path) -> None:
        super().__init__(
            f"“{folder}” is on a disk that is not connected: nothing is mounted at “{disk}”.",
            remedy="Connect it, or save the results elsewhere, with “Fetch results” on the job's "
            "page or `flamenco-p2p fetch JOB FOLDER`.",
        )


def require_mounted(folder: Path, disk: Path | None) -> None:
    """Raise `DiskNotMounted` if a folder's disk is gone. `disk` is its mount point, or None."""
    if disk is not None and not is_mounted(disk):
        raise DiskNotMounted(folder, disk)


class ContentRecords(Ledger, Protocol):
    """What this node knows of the contents of files."""

    def picture_under(self, digest: str) -> str | None:
        """Return which rendered picture a person has replaced by the retouch with this digest.

        Only retouches that a job has kept as its results are recorded. Returns "" if the picture is
        unknown, and None if the file is no such retouch.
        """

    def content_at(self, folder: Path, path: str, version: Version) -> Blob | None:
        """Return what this node has written to a path, if the file is unchanged since then.

        `version` is the file's present state on disk, by which a change is noticed.
        """


class DeliveryRecords(Protocol):
    """What this node has delivered into folders for one job.

    While a file is being replaced, its path has both the old and the new blob. `owner` is a text
    that identifies the job.
    """

    @property
    def owner(self) -> str: ...

    @property
    def contents(self) -> ContentRecords: ...

    def is_used(self, folder: Path, start: str) -> bool:
        """Return whether a path that this job has delivered to a folder begins with `start`."""

    def delivered(self, folder: Path, path: str) -> Collection[Blob]:
        """Return the blobs that this node may have left at a path for this job and for no other."""

    def is_of_others(self, folder: Path, path: str) -> bool:
        """Return whether this node has delivered something to a path for other jobs."""

    def begin_delivery(self, folder: Path, path: str, blob: Blob) -> None:
        """Record that a blob is about to be delivered."""

    def end_delivery(self, folder: Path, path: str, blob: Blob, version: Version | None) -> None:
        """Record that a blob is delivered.

        `version` is the state of its file if that was written just now, and otherwise None.
        """


class DeliveredFile(NamedTuple):
    """Where a result was delivered.

    `is_renamed` is true if it got another name because its own was taken. If a person's file was
    set aside to make room, `backup` is the new path of that file.
    """

    path: Path
    is_renamed: bool
    backup: Path | None = None


class _ReplaceableFiles(NamedTuple):
    """Describes the files that a result may replace although no delivery of them is recorded.

    The fields are the parameters `earlier` and `overwrites_until_ms` of `deliver_file`.
    """

    earlier: Collection[Blob]
    until_ms: int


class _Existing(Enum):
    NOTHING = auto()
    THIS = auto()
    OURS = auto()  # The file was delivered earlier, and has other content.
    THEIRS = auto()


def deliver_file(
    folder: Path,
    path: str,
    blob: Blob,
    source: str,
    records: DeliveryRecords,
    platform: str,
    *,
    disk: Path | None = None,
    earlier: Collection[Blob] | None = (),
    overwrites_until_ms: int = 0,
) -> DeliveredFile:
    """Deliver a blob, stored in the file `source`, to a path below a folder, unless it is there.

    `disk` is the mount point that the folder needs, if known. `earlier` has all blobs that the job
    has ever made for this path, which may be replaced; with None, nothing is replaced. Files older
    than `overwrites_until_ms` give up their name, too, unless they are another job's. This is
    needed because a submission cannot foresee the names of all results.

    Raises `Undeliverable`, `InvalidPath`, `Unwritable` and `DiskNotMounted`. The call can be
    repeated after these errors and after a crash. The file's name is durable after `flush_folders`.
    """
    names = name_candidates(folder, path, platform)
    rights = None if earlier is None else _ReplaceableFiles(earlier, overwrites_until_ms)
    for name in names:
        try:
            with _on_disk(disk, folder, name):
                return _deliver_as(folder, name, blob, source, records, disk, rights)
        except OSError as error:
            if error.errno not in _NO_SUCH_NAME or name == names[-1]:
                raise Unwritable(folder, error) from error
    raise AssertionError("a file has a name")


def flush_folders(folder: Path, files: Iterable[DeliveredFile]) -> None:
    """Wait until the names of delivered files are on the disk. Raises `Unwritable`."""
    try:
        for parent in {file.path.parent for file in files}:
            flush(parent)
    except OSError as error:
        raise Unwritable(folder, error) from error


def name_candidates(folder: Path, path: str, platform: str) -> list[str]:
    """Return the paths to try for a result, in order.

    The first suits this platform, and the second a disk with Windows' rules for names. A shortened
    path follows if that one is too long for Windows.
    """
    names = [delivered_path(validate_file_path(path), each) for each in (platform, "windows")]
    if len(f"{folder}/{names[-1]}") + _PART_LENGTH > MAX_PATH:
        names.append(file_names.short_result_path(path))
    return list(dict.fromkeys(names))


def _deliver_as(
    folder: Path,
    path: str,
    blob: Blob,
    source: str,
    records: DeliveryRecords,
    disk: Path | None,
    rights: _ReplaceableFiles | None,
) -> DeliveredFile:
    parent, _, name = path.rpartition("/")
    subfolder = _make_subfolder(folder, parent)
    for number in range(MAX_ALTERNATIVE_NAMES):
        target = subfolder / _alternative_name(name, number)
        place = f"{parent}/{target.name}" if parent else target.name
        version, written, backup = _version(target), None, None
        known = known_content(folder, place, records.contents)
        existing = _existing_at(target, blob, own := records.delivered(folder, place), known)
        if existing is _Existing.THEIRS and own and _stands_for_result(target, records.contents):
            existing = _Existing.OURS
        if existing is _Existing.THEIRS and rights and not records.is_of_others(folder, place):
            # A file that looks like somebody else's may be this job's after all: delivery records
            # that were restored from a backup lack the later deliveries.
            is_older = not number and _is_older(version, rights.until_ms)
            if is_older or _is_result(target, source, blob, rights.earlier):
                existing = _Existing.OURS
        if existing is _Existing.THEIRS or (existing is _Existing.OURS and rights is None):
            continue
        if existing is not _Existing.THIS:
            records.begin_delivery(folder, place, blob)
            part = partial_name(f"{records.owner} {blob.sha} {target.name}")
            with _copy_beside(target, part, source, blob) as copy:
                # The target may have changed during the copy, which can take hours if the drive
                # hangs.
                if _version(target) != version:
                    return _deliver_as(folder, path, blob, source, records, disk, rights)
                backup, written = _put_in_place(copy, target, blob, records.contents)
        try:
            require_mounted(folder, disk)
        except DiskNotMounted:
            if existing is not _Existing.THIS:
                # The new file is on the wrong disk, below the empty mount point, where nobody would
                # find it.
                target.unlink()
            raise
        target.lstat()  # This raises if the disk was gone for a moment, and the file with it.
        records.end_delivery(folder, place, blob, written)
        return DeliveredFile(target, is_renamed=number > 0, backup=backup)
    raise Undeliverable(
        f"There are already {MAX_ALTERNATIVE_NAMES} other files named like “{subfolder / name}”.",
        remedy="Delete some of them. The result is delivered then.",
    )


@contextmanager
def _on_disk(disk: Path | None, folder: Path, path: str) -> Iterator[None]:
    """Raise `DiskNotMounted` if a delivery fails because the disk is gone.

    The folders that were created for the delivery are then deleted. If one of them had the name of
    the mount point, the system would mount the disk elsewhere when it comes back.
    """
    require_mounted(folder, disk)
    missing = [one for one in (folder / path).parents if not os.path.lexists(one)]
    try:
        yield
    except DiskNotMounted, OSError:
        if disk is not None and not is_mounted(disk):
            for one in missing:
                with suppress(OSError):
                    one.rmdir()
        require_mounted(folder, disk)
        raise


def find_lost_folder(
    folder: Path, path: str, records: DeliveryRecords, platform: str
) -> Path | None:
    """Return the folder on the way to `path` that has vanished with delivered results, if any.

    That is the output folder itself, or one of its subfolders. Raises `InvalidPath`.
    """
    for name in name_candidates(folder, path, platform):
        for parent in reversed(PurePosixPath(name).parents):
            if _is_missing(folder / parent):
                start = "" if parent == PurePosixPath() else f"{parent}/"
                # Check the folder again: another delivery may have created and used it meanwhile.
                if records.is_used(folder, start) and _is_missing(folder / parent):
                    return folder / parent
                break
    return None


def _is_missing(folder: Path) -> bool:
    try:
        folder.lstat()
    # After any other error, such as a denied access, the folder may still exist.
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def find_delivered(folder: Path, path: str, blob: Blob, platform: str) -> Path | None:
    """Return where `deliver_file` has delivered a blob, if it is still there and unchanged."""
    for name in name_candidates(folder, path, platform):
        for number in range(MAX_ALTERNATIVE_NAMES):
            target = folder / name
            target = target.with_name(_alternative_name(target.name, number))
            existing = _existing_at(target, blob, ())
            if existing is _Existing.THIS:
                return target
            if existing is _Existing.NOTHING:
                break
    return None


def find_equal_picture(folder: Path, path: str, source: str, platform: str) -> Path | None:
    """Return the file at a result's path if it shows the same picture as the file `source`."""
    targets = (folder / name for name in name_candidates(folder, path, platform))
    return next((one for one in targets if _shows_the_same(one, source)), None)


def _make_subfolder(folder: Path, path: str) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    root = real_path(folder)
    subfolder = folder
    for name in path.split("/") if path else ():
        subfolder /= name
        if not subfolder.is_symlink():
            subfolder.mkdir(exist_ok=True)
        elif not real_path(subfolder).is_relative_to(root):
            raise Undeliverable(
                f"“{subfolder}” is a link to a place outside “{folder}”.",
                remedy="Replace the link with a folder, or submit with another output folder.",
            )
    return subfolder


def _alternative_name(name: str, number: int) -> str:
    """Return an alternative for a name that is taken: `0001 (farm).png`, `0001 (farm 2).png`."""
    if not number:
        return name
    stem, dot, ending = name.rpartition(".")
    mark = f" (farm {number})" if number > 1 else " (farm)"
    return f"{stem}{mark}.{ending}" if dot and stem else f"{name}{mark}"


def content_of(folder: Path, path: str, records: ContentRecords) -> Blob:
    """Return the content of a file or link; a file is only read if it may have changed."""
    return known_content(folder, path, records) or _read_content(folder / path)


def known_content(folder: Path, path: str, records: ContentRecords) -> Blob | None:
    """Return the recorded content of a file that is unchanged since this node wrote it, or None.

    The file is not read. Its modification time must contain the checksum with which the farm marks
    its results: a disk that loses this mark may have times that are too coarse to show a change.
    """
    version = _version(folder / path)
    is_marked = version is not None and has_output_mark(str(folder / path))
    return records.content_at(folder, path, version) if version and is_marked else None


def _read_content(path: Path) -> Blob:
    """Return the digest and size of a file or symbolic link.

    A link's digest is that of its target's path, so that a person can agree to replace the link.
    """
    if not path.is_symlink():
        return blob_of(path)
    text = b"link to " + os.fsencode(os.readlink(path))
    return Blob(hashlib.sha256(text).hexdigest(), path.lstat().st_size)


def _existing_at(
    target: Path, blob: Blob, ours: Collection[Blob], known: Blob | None = None
) -> _Existing:
    """Return whether `target` is missing, has `blob`, has one of `ours`, or is somebody else's.

    `known` is the file's content if the caller knows it, which saves reading the file.
    """
    drives.progress()
    try:
        status = target.lstat()
    except OSError as error:
        if error.errno in _NO_SUCH_NAME:
            return _Existing.NOTHING
        raise
    has_content = stat.S_ISREG(status.st_mode) or stat.S_ISLNK(status.st_mode)
    if not has_content or status.st_size not in {one.size for one in (blob, *ours)}:
        return _Existing.THEIRS
    existing = known or _read_content(target)
    if existing == blob:
        return _Existing.THIS
    return _Existing.OURS if existing in ours else _Existing.THEIRS


def _is_older(version: Version | None, at_ms: int) -> bool:
    if version is None or stat.S_ISDIR(version.mode) or not at_ms:
        return False
    return version.mtime_ns // 10**6 < at_ms


def _stands_for_result(target: Path, records: ContentRecords) -> bool:
    """Return whether a file is a retouch of a result, or empty as after a failed copy."""
    status = target.lstat()
    is_empty = stat.S_ISREG(status.st_mode) and not status.st_size
    return is_empty or Writer(records, drives.progress).is_retouch(target)


def _is_result(target: Path, source: str, blob: Blob, earlier: Collection[Blob]) -> bool:
    """Return whether a file is an earlier result, or shows the same as the new one."""
    return _existing_at(target, blob, earlier) is _Existing.OURS or _shows_the_same(target, source)


def _shows_the_same(target: Path, source: str) -> bool:
    try:
        return stat.S_ISREG(target.lstat().st_mode) and are_equal_pictures(Path(source), target)
    except OSError:  # A file that this user may not read counts as different.
        return False


def _version(path: Path) -> Version | None:
    with suppress(OSError):
        return version_of(path)
    return None


@contextmanager
def _copy_beside(target: Path, part: str, source: str, blob: Blob) -> Iterator[Path]:
    """Yield a checked and flushed copy of a stored blob, with the name `part`."""
    copy = target.with_name(part)
    delete_hidden(copy)
    try:
        # After a crash, the leftover may be a hard link to a delivered file, which writing to it
        # would change.
        with suppress(FileNotFoundError):
            delete_file(copy)
        with open(source, "rb") as read, open(copy, "wb") as write:
            if not clone(read.fileno(), write.fileno()):
                _copy(read.fileno(), write.fileno(), source, blob)
        flush(copy)
        yield copy
    finally:
        with suppress(OSError):
            delete_file(copy)


def _put_in_place(
    copy: Path, target: Path, blob: Blob, records: ContentRecords
) -> tuple[Path | None, Version | None]:
    """Move a finished copy to `target`.

    Returns the backup of the file that was set aside for it, if any, and the state of the new file.
    That state is None if the copy is not at `target` afterwards.
    """
    inode = copy.lstat().st_ino
    backup = Writer(records, drives.progress).put_in_place(
        copy, target, digest=blob.sha, retouch_of=records.picture_under(blob.sha)
    )
    version = _version(target)
    return backup, version if version and version.inode == inode else None


def _copy(source: int, target: int, path: str, blob: Blob) -> None:
    """Copy a stored blob. Raises `InternalError` if it is damaged."""
    pieces = itertools.count(1)

    def on_piece(_size: int) -> None:
        if next(pieces) % FLUSH_EVERY == 0:
            flush_open(target)
        drives.progress()

    with suppress(Unreadable):
        if copy_and_hash(source, target, path, on_piece) == blob:
            return
    clear_integrity_mark(path)
    raise InternalError(f"The stored file “{path}” is damaged.", remedy="It is downloaded again.")


def folder_of_frames(results: Iterable[str], output: str, expected: str, platform: str) -> str:
    """Return the folder that really has a job's frames, as a script may save them elsewhere.

    `expected` is the folder that the job has planned. `results` are the paths of the job's files
    below `output`. Preview videos and small test frames are ignored, because scripts do not move
    them.
    """
    names = {one.rpartition("/")[0]: one for one in results if not one.endswith(".mp4")}
    folders = {Path(output, delivered_path(one, platform)).parent for one in names.values()}
    folders = {one for one in folders if not one.is_relative_to(Path(expected, "test"))}
    if not folders or any(one.is_relative_to(expected) for one in folders):
        return expected
    return os.path.commonpath([*folders])


def has_video_frames(path: Path) -> bool:
    """Return whether a path is a video that has a folder of frames beside it.

    If Blender's *File Extensions* option is off, the name alone does not show that it is a video.
    """
    return os.path.isdir(path.with_name(path.stem + VIDEO_FRAMES))


def delete_if_unchanged(folder: Path, path: str, records: DeliveryRecords) -> None:
    """Delete a file that was delivered only for this job, unless somebody has changed it."""
    with suppress(OSError):  # The file may be gone, or be open in a viewer.
        own, version = records.delivered(folder, path), version_of(folder / path)
        is_own = bool(own) and content_of(folder, path, records.contents) in own
        if is_own and Writer(records.contents, drives.progress).is_farms(folder / path):
            drives.progress()
            if version_of(folder / path) == version:
                delete_file(folder / path)


def delete_video_frames(folder: Path, beside: Path, records: DeliveryRecords) -> None:
    """Delete the unchanged frames from which a scene's video in the folder `beside` was made.

    Blender itself would leave only the video. Until the video exists, its frames are delivered like
    any others, so that a failure loses none of them.
    """
    with suppress(OSError):  # Frames that cannot be deleted do no harm.
        for frames in beside.glob(f"*{VIDEO_FRAMES}"):
            for path in drives.each(frames.iterdir()):
                delete_if_unchanged(folder, path.relative_to(folder).as_posix(), records)
            with suppress(OSError):  # A folder that still has other files stays.
                frames.rmdir()
