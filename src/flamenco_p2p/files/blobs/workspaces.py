"""The folders in which tasks work on this machine, for jobs whose files the farm copies.

The job's input files are laid out once and shared by all its tasks, as long as they are unchanged.
Each attempt has a folder for its results, which survives a restart of this program.

    inputs/<16 digits of the manifest>[-own][~2]/manifest     written last: the folder is complete
                                                /files/…
    outputs/<attempt>/…

The node never runs anything in these folders. Everything here blocks; any thread may call.
"""

import os
import re
import stat
import subprocess
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, suppress
from functools import cached_property
from itertools import takewhile
from pathlib import Path
from tempfile import NamedTemporaryFile
from threading import Lock
from typing import Final, NamedTuple

from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.common.formats.texture_cache import image_of
from flamenco_p2p.common.formats.windows_names import without_stand_ins
from flamenco_p2p.common.machine.own_folders import (
    delete_tree,
    make_folder,
    mark_beside,
    mark_folder,
    own_folders_in,
)
from flamenco_p2p.common.results.writer import is_backup
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import (
    Reservation,
    StagingArea,
    has_integrity_mark,
    set_integrity_mark,
    sha256_of,
)
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.awaited_results import LIST_PLACE, AwaitedFiles, read_list
from flamenco_p2p.rules.files.file_names import InvalidPath, PlatformFileNames, validate_file_path
from flamenco_p2p.system.disk import clone, copy, delete_file, link, replace
from flamenco_p2p.system.tools import user_id
from flamenco_p2p.wire.files import checkout_manifest
from flamenco_p2p.wire.files.checkout_manifest import MAX_LINE_BYTES, ManifestFile, sort_key

_MANIFEST: Final = "manifest"

_BAKED: Final = re.compile(r"/meta/[^/]*[.]json\Z")

_SETPRIV: Final = ("setpriv", "--bounding-set", "-dac_override")
_MODES_TEST: Final = 'test -w "$0" && ! test -w "$1"'


class InputMissing(TemporarilyUnavailable):
    """Blobs that existed a moment ago are gone, or damaged."""

    def __init__(self, path: str) -> None:
        super().__init__(
            f"The job's file “{path}” is missing or damaged on this machine.",
            remedy="The next try downloads it again.",
        )


class IdleFolder(NamedTuple):
    """A folder that no task uses. `used_s` is the Unix time of its last use."""

    name: str
    used_s: float


class Workspaces:
    """Manages the input and output folders of tasks below `root`.

    `platform` determines which file names are valid.
    """

    def __init__(self, root: Path, blobs: BlobStore, platform: str) -> None:
        self._inputs = str(root / "inputs")
        self._outputs = str(root / "outputs")
        self._blobs = blobs
        self._platform = platform
        self._linker = BlobLinker(blobs.staging, str(root))
        self._lock = Lock()
        # This has the name of the input folder that each attempt uses.
        self._used: dict[str, str] = {}
        # These input folders are deleted when their last attempt leaves them.
        self._temporary: set[str] = set()
        self._attempts: set[str] = set()

    @property
    def command_prefix(self) -> tuple[str, ...]:
        """The prefix for the command lines of programs that work in these folders."""
        return self._linker.read_only_prefix or ()

    def enter(self, attempt: str, manifest: Blob, *, keep: bool = True, alone: bool = False) -> str:
        """Return a folder with all files of a manifest, kept until the attempt calls `leave`.

        With `keep`, the folder stays afterwards for other tasks. With `alone`, no other attempt
        gets the same folder meanwhile. Raises `BadManifest`, `InputMissing`, `StorageFull` and
        `OSError`.
        """
        with self._lock:
            start, number = manifest.sha[:16] + ("-own" if alone else ""), 1
            while True:
                name = start + (f"~{number}" if number > 1 else "")
                is_used = name in self._used.values()
                if not (alone and is_used) and self._is_pristine(name, manifest):
                    break
                if not is_used:
                    _delete(f"{self._inputs}/{name}")
                    if not os.path.lexists(f"{self._inputs}/{name}"):
                        self._create_inputs(name, manifest)
                        break
                # This folder is in use and cannot be shared or replaced, so try the next name.
                number += 1
            self._used[attempt] = name
            if not keep:
                self._temporary.add(name)
            return f"{self._inputs}/{name}/files"

    def leave(self, attempt: str) -> None:
        with self._lock:
            name = self._used.pop(attempt, None)
            if name in self._temporary and name not in self._used.values():
                self._temporary.remove(name)
                _delete(f"{self._inputs}/{name}")

    def _is_pristine(self, name: str, manifest: Blob) -> bool:
        folder = f"{self._inputs}/{name}"
        try:
            if Path(folder, _MANIFEST).read_text("ascii") != f"{manifest.sha} {manifest.size}":
                return False
        except FileNotFoundError:
            return False
        count = sum(len(names) for _, _, names in os.walk(f"{folder}/files"))
        manifest_path = self._blobs.path(manifest)
        return count == read_manifest_head(manifest_path).files and all(
            self._linker.is_unchanged(f"{folder}/files/{path}", blob)
            for path, blob in self._places(manifest_path)
        )

    def _places(self, manifest: str) -> Iterator[tuple[str, Blob]]:
        local_name = PlatformFileNames(self._platform)
        for file in manifest_files(manifest):
            yield local_name(file.path), file.blob

    def _create_inputs(self, name: str, manifest: Blob) -> None:
        folder = f"{self._inputs}/{name}"
        make_folder(Path(folder))
        os.mkdir(f"{folder}/files")
        root, listed = f"{folder}/files", self._blobs.path(manifest)
        try:
            paths = (f"{root}/{local}" for local, _ in self._places(listed))
            images = {path: image for path in paths if (image := image_of(path))}
            # Cycles compares the times of these files, and that of a blob changes with each use.
            copied = {*images, *images.values()}
            self._linker.place_files(self._prepare_places(root, self._places(listed)), copied)
            for cached, image in images.items():
                with suppress(FileNotFoundError):
                    os.utime(cached, ns=(os.stat(image).st_mtime_ns,) * 2)
        except BaseException:
            _delete(folder)  # An incomplete folder would only waste space.
            raise
        Path(folder, _MANIFEST).write_text(f"{manifest.sha} {manifest.size}", "ascii")

    def _prepare_places(
        self, root: str, files: Iterable[tuple[str, Blob]]
    ) -> Iterator[tuple[str, str]]:
        """Yield the stored path and the target path of each file, after creating its folder.

        Raises `InputMissing` if a blob is missing or damaged.
        """
        known = {""}
        for local, blob in files:
            if not self._blobs.touch_intact(blob):
                raise InputMissing(local)
            if (parent := local.rpartition("/")[0]) not in known:
                os.makedirs(f"{root}/{parent}", exist_ok=True)
                known.add(parent)
            yield self._blobs.path(blob), f"{root}/{local}"

    def prepare_outputs(self, attempt: str, earlier_results: Mapping[str, Blob]) -> str:
        """Return the folder for an attempt's results, with those of earlier tasks in it.

        Files that the same attempt left there before a restart are kept. Raises `InputMissing`.
        """
        folder = f"{self._outputs}/{attempt}"
        with self._lock:
            self._attempts.add(attempt)
            os.makedirs(folder, exist_ok=True)
            mark_folder(Path(folder), beside=True)
        files = self._local_names(earlier_results).items()
        new = (file for file in files if not os.path.lexists(f"{folder}/{file[0]}"))
        self._linker.place_files(self._prepare_places(folder, new))
        return folder

    def new_outputs(
        self, attempt: str, earlier_results: Mapping[str, Blob]
    ) -> list[tuple[str, str]]:
        """Return the files that an attempt has made, each as its relative and its absolute path."""
        known = self._local_names(earlier_results)
        outputs = []
        for path, full_path in _files_below(f"{self._outputs}/{attempt}"):
            blob = known.get(path)
            if blob is None or not self._linker.is_unchanged(full_path, blob):
                name = without_stand_ins(path) if self._platform == "windows" else path
                outputs.append((name, full_path))
        return sorted(outputs)

    def _local_names(self, results: Mapping[str, Blob]) -> dict[str, Blob]:
        local_name = PlatformFileNames(self._platform, for_results=True)
        return {local_name(path): results[path] for path in sorted(results, key=sort_key)}

    def move_outputs(self, old: str, new: str) -> None:
        """Rename a folder of results, if there is one and the new name is free."""
        with self._lock, suppress(OSError):
            # With its old modification time, the folder would be deleted as a leftover.
            os.utime(f"{self._outputs}/{old}")
            mark_folder(Path(self._outputs, new), beside=True)
            replace(f"{self._outputs}/{old}", f"{self._outputs}/{new}")
            mark_beside(Path(self._outputs, old)).unlink()

    def delete_outputs(self, attempt: str) -> None:
        with self._lock:  # The lock keeps another attempt from taking over a half-deleted folder.
            _delete(f"{self._outputs}/{attempt}")
            self._attempts.discard(attempt)

    def idle_inputs(self) -> list[IdleFolder]:
        with self._lock:
            used = set(self._used.values())
            return [idle for idle in _folders_in(self._inputs) if idle.name not in used]

    def delete_inputs(self, name: str) -> bool:
        """Delete an input folder unless an attempt uses it."""
        with self._lock:
            if name in self._used.values():
                return False
            _delete(f"{self._inputs}/{name}")
        return True

    def idle_attempts(self) -> list[IdleFolder]:
        """Return the output folders of attempts that may continue after a restart."""
        with self._lock:
            return [idle for idle in _folders_in(self._outputs) if idle.name not in self._attempts]


def _delete(folder: str) -> None:
    delete_tree(Path(folder), ignore_errors=True)


def _folders_in(root: str) -> list[IdleFolder]:
    return [IdleFolder(folder.name, _changed_s(folder)) for folder in own_folders_in(Path(root))]


def _changed_s(folder: Path) -> float:
    try:
        return folder.stat().st_mtime
    except FileNotFoundError:  # The folder is gone, and only its marker file beside it is left.
        return 0.0


def _files_below(root: str) -> Iterable[tuple[str, str]]:
    """Yield the relative and full path of each regular file below `root`, except backups."""
    for folder, _, names in os.walk(root):
        for name in names:
            full_path = f"{folder}/{name}"
            if os.path.isfile(full_path) and not os.path.islink(full_path) and not is_backup(name):
                yield os.path.relpath(full_path, root).replace(os.sep, "/"), full_path


def needs_write_access(path: str) -> bool:
    """Return whether a job's file must be writable, as the bakes of geometry nodes must.

    Blender opens these files for writing, and shows nothing if that fails.
    """
    return _BAKED.search(path) is not None


class BlobLinker:
    """Lays out blobs as files below `folder`, if possible without storing them twice.

    A file is a copy-on-write clone if the disk can make one. Otherwise it is a hard link if
    programs can be kept from writing to it, and else a copy. Each file gets an integrity mark, and
    is read-only unless Blender needs to open it for writing.
    """

    def __init__(self, staging: StagingArea, folder: str) -> None:
        self._staging = staging
        self._folder = folder

    @cached_property
    def read_only_prefix(self) -> tuple[str, ...] | None:
        """The command prefix that keeps programs from writing to read-only files.

        It is None if there is no such prefix; see `find_read_only_prefix`.
        """
        os.makedirs(self._folder, exist_ok=True)
        return find_read_only_prefix(self._folder)

    @cached_property
    def _keeps_integrity_marks(self) -> bool:
        os.makedirs(self._folder, exist_ok=True)
        with NamedTemporaryFile(dir=self._folder) as file:
            set_integrity_mark(file.name)
            return has_integrity_mark(os.stat(file.name))

    def place_files(self, files: Iterable[tuple[str, str]], copied: Container[str] = ()) -> None:
        """Put blobs at paths that do not exist yet. Raises `StorageFull`, `OSError`.

        `files` are pairs of a blob's path and the new path. Copies come last, and none is made
        unless there is room for all. The paths in `copied` never become hard links.
        """
        to_copy, clones = [], True
        for blob, path in files:
            if path in copied or needs_write_access(path):
                to_copy.append((blob, path))
                continue
            # Once a clone has failed, all others would, too.
            clones = clones and _clone(blob, path)
            # Without the read-only prefix, programs could change the blob through a hard link.
            if not clones and (self.read_only_prefix is None or not link(blob, path)):
                to_copy.append((blob, path))
        if to_copy:
            self._copy(to_copy)

    def _copy(self, files: Sequence[tuple[str, str]]) -> None:
        with closing(Reservation(self._staging)) as space:
            space.add(sum(os.path.getsize(blob) for blob, _ in files))
            for blob, path in files:
                copy(blob, path)
                set_integrity_mark(path)
                if needs_write_access(path):
                    os.chmod(path, stat.S_IRUSR | stat.S_IWUSR)
                space.release(os.path.getsize(path))

    def is_unchanged(self, path: str, blob: Blob) -> bool:
        try:
            status = os.lstat(path)
            if not stat.S_ISREG(status.st_mode) or status.st_size != blob.size:
                return False
            if needs_write_access(path) and not status.st_mode & stat.S_IWUSR:
                # An older version of this program has made the file read-only, so it must be
                # replaced.
                return False
            return has_integrity_mark(status) or (
                not self._keeps_integrity_marks and sha256_of(path) == blob.sha
            )
        except FileNotFoundError, NotADirectoryError:
            return False


def _clone(blob: str, path: str) -> bool:
    with open(blob, "rb") as source, open(path, "xb") as target:
        is_clone = clone(source.fileno(), target.fileno())
    if is_clone:
        set_integrity_mark(path)
    else:
        delete_file(path)
    return is_clone


def find_read_only_prefix(folder: str) -> tuple[str, ...] | None:
    """Return a command prefix that keeps a program from writing to read-only files.

    Only root needs one, so it is empty for other users. Returns None if there is no prefix with
    which the program can still write to `folder`. Blocks. Raises `OSError`.
    """
    if user_id() != 0:
        return ()
    with NamedTemporaryFile(dir=folder) as file:
        command = [*_SETPRIV, "sh", "-c", _MODES_TEST, folder, file.name]
        try:
            Path(file.name).chmod(0o444)  # This fails on a disk that does not support permissions.
            result = subprocess.run(command, check=False, capture_output=True)  # noqa: S603 -- ours
        except OSError:
            return None
    return _SETPRIV if result.returncode == 0 else None


def put_manifest(blobs: BlobStore, files: Iterable[ManifestFile]) -> Blob:
    """Store the list of a job's files as a blob, and check that it is valid.

    Raises `BadManifest`, and the errors of `BlobStore.put_pieces`.
    """
    blob = blobs.put_pieces(checkout_manifest.encode_manifest(files))
    checkout_manifest.check_manifest_size(blob)
    check_manifest(blobs.path(blob))
    return blob


def check_manifest(path: str) -> None:
    """Raise `BadManifest` if a manifest file is invalid anywhere."""
    for _ in manifest_files(path):
        pass


def read_manifest_head(path: str) -> checkout_manifest.ManifestHeader:
    """Return the number and size of the files in a manifest. Raises `BadManifest`, `OSError`."""
    with open(path, "rb") as file:
        return checkout_manifest.decode_header(file.readline(MAX_LINE_BYTES))


def manifest_files(path: str) -> Iterator[ManifestFile]:
    """Yield the files in a manifest one by one, as there may be too many to keep in memory.

    All yielded paths are safe. Raises `BadManifest`, perhaps only at the very end. So call
    `check_manifest` first if a bad manifest must have no effect.
    """
    with open(path, "rb") as file:
        head = checkout_manifest.decode_header(file.readline(MAX_LINE_BYTES))
        lines = iter(lambda: file.readline(MAX_LINE_BYTES), b"")
        for each in checkout_manifest.decode_files(lines, head):
            try:
                validate_file_path(each.path)
            except InvalidPath as error:
                raise checkout_manifest.BadManifest(error.problem.rstrip(".")) from error
            yield each


def awaited_files(blobs: BlobStore, manifest: Blob) -> list[AwaitedFiles]:
    """Return which results of other jobs a checkout needs. Raises `Refused` and `OSError`."""
    files = manifest_files(blobs.path(manifest))
    for file in takewhile(lambda one: sort_key(one.path) <= LIST_PLACE, files):
        if file.path == LIST_PLACE:
            return read_list(Path(blobs.path(file.blob)).read_bytes())
    return []
