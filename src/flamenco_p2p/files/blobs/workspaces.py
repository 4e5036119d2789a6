"""Folders in which tasks work on this machine, for jobs with their own files.

The job's input files are laid out once and shared by all its tasks, as long as they are unchanged.
Each attempt has a folder for its results, which survives a restart of this program.

    inputs/<16 digits of the manifest>[~2]/manifest     written last: the folder is complete
                                          /files/…
    outputs/<attempt>/…

The node never runs anything in these folders. Everything here blocks; any thread may call.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import Final, NamedTuple

from flamenco_p2p.farm.errors import TemporarilyUnavailable
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.blob_linker import BlobLinker, delete_folder
from flamenco_p2p.files.blobs.manifests import manifest_files, read_manifest_head
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.file_names import PlatformFileNames
from flamenco_p2p.rules.files.windows_names import without_stand_ins
from flamenco_p2p.rules.frames.blender_arguments import is_backup
from flamenco_p2p.system.disk import replace
from flamenco_p2p.wire.files.checkout_manifest import sort_key

_MANIFEST: Final = "manifest"


class InputMissing(TemporarilyUnavailable):
    """Blobs that existed a moment ago are gone, or damaged."""

    def __init__(self, path: str) -> None:
        super().__init__(
            f"The job's file “{path}” is missing or damaged on this machine.",
            remedy="The next try downloads it again.",
        )


class IdleFolder(NamedTuple):
    """A folder that no task uses. `used_s`: its last use, in seconds since 1970."""

    name: str
    used_s: float


class Workspaces:
    """The folders below `root`, made from `blobs`.

    `platform` determines which file names are valid.
    """

    def __init__(self, root: Path, blobs: BlobStore, platform: str) -> None:
        self._inputs = str(root / "inputs")
        self._outputs = str(root / "outputs")
        self._blobs = blobs
        self._platform = platform
        self._is_windows = platform == "windows"
        self._linker = BlobLinker(blobs.staging, str(root))
        self._lock = Lock()
        self._used: dict[str, str] = {}  # the input folder of each attempt
        self._unkept: set[str] = set()  # input folders that go with their last attempt
        self._attempts: set[str] = set()

    @property
    def command_prefix(self) -> tuple[str, ...]:
        """The words with which command lines must begin whose programs work in these folders."""
        return self._linker.read_only_prefix or ()

    # --- inputs

    def enter(self, attempt: str, manifest: Blob, *, keep: bool = True) -> str:
        """Return a folder with all files of a manifest, kept until the attempt calls `leave`.

        `keep`: also afterwards, for other tasks.
        Raises `BadManifest`, `InputMissing`, `StorageFull` and `OSError`.
        """
        with self._lock:
            number = 1
            while True:
                name = manifest.sha[:16] + (f"~{number}" if number > 1 else "")
                if self._is_pristine(name, manifest):
                    break
                if name not in self._used.values():
                    delete_folder(f"{self._inputs}/{name}")
                    if not os.path.lexists(f"{self._inputs}/{name}"):
                        self._create_inputs(name, manifest)
                        break
                number += 1  # changed, and in use by another attempt or program
            self._used[attempt] = name
            if not keep:
                self._unkept.add(name)
            return f"{self._inputs}/{name}/files"

    def leave(self, attempt: str) -> None:
        """Release the input folder of an attempt, if it has one."""
        with self._lock:
            name = self._used.pop(attempt, None)
            if name in self._unkept and name not in self._used.values():
                self._unkept.remove(name)
                delete_folder(f"{self._inputs}/{name}")

    def _is_pristine(self, name: str, manifest: Blob) -> bool:
        folder = f"{self._inputs}/{name}"
        try:
            with open(f"{folder}/{_MANIFEST}", encoding="ascii") as file:
                if file.read() != f"{manifest.sha} {manifest.size}":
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
        os.makedirs(f"{folder}/files")
        files = self._places(self._blobs.path(manifest))
        try:
            self._linker.place_files(self._prepare_places(f"{folder}/files", files))
        except BaseException:
            delete_folder(folder)  # free the space
            raise
        with open(f"{folder}/{_MANIFEST}", "w", encoding="ascii") as file:
            file.write(f"{manifest.sha} {manifest.size}")

    def _prepare_places(
        self, root: str, files: Iterable[tuple[str, Blob]]
    ) -> Iterator[tuple[str, str]]:
        """Yield the path of each blob and its new path, once the folder for it exists.

        Raises `InputMissing`.
        """
        known = {""}
        for local, blob in files:
            if not self._blobs.touch_intact(blob):
                raise InputMissing(local)
            if (parent := local.rpartition("/")[0]) not in known:
                os.makedirs(f"{root}/{parent}", exist_ok=True)
                known.add(parent)
            yield self._blobs.path(blob), f"{root}/{local}"

    # --- outputs

    def prepare_outputs(self, attempt: str, earlier_results: Mapping[str, Blob]) -> str:
        """Return the folder for an attempt's results, with those of earlier tasks in it.

        Files that the same attempt left there before a restart are kept. Raises `InputMissing`.
        """
        folder = f"{self._outputs}/{attempt}"
        with self._lock:
            self._attempts.add(attempt)
            os.makedirs(folder, exist_ok=True)
        files = self._local_names(earlier_results).items()
        new = (file for file in files if not os.path.lexists(f"{folder}/{file[0]}"))
        self._linker.place_files(self._prepare_places(folder, new))
        return folder

    def new_outputs(
        self, attempt: str, earlier_results: Mapping[str, Blob]
    ) -> list[tuple[str, str]]:
        """Return the files that an attempt has made: paths below its folder, and absolute paths."""
        known = self._local_names(earlier_results)
        outputs = []
        for path, full_path in _files_below(f"{self._outputs}/{attempt}"):
            blob = known.get(path)
            if blob is None or not self._linker.is_unchanged(full_path, blob):
                outputs.append((without_stand_ins(path) if self._is_windows else path, full_path))
        return sorted(outputs)

    def _local_names(self, results: Mapping[str, Blob]) -> dict[str, Blob]:
        local_name = PlatformFileNames(self._platform, for_results=True)
        return {local_name(path): results[path] for path in sorted(results, key=sort_key)}

    def move_outputs(self, old: str, new: str) -> None:
        """Rename a folder of results, if there is one and the new name is free."""
        with self._lock, suppress(OSError):
            os.utime(f"{self._outputs}/{old}")  # or it would be deleted as a leftover
            replace(f"{self._outputs}/{old}", f"{self._outputs}/{new}")

    def delete_outputs(self, attempt: str) -> None:
        """Delete the folder of an ended attempt."""
        with self._lock:  # nobody may take over half of it
            delete_folder(f"{self._outputs}/{attempt}")
            self._attempts.discard(attempt)

    # --- cleaning up

    def idle_inputs(self) -> list[IdleFolder]:
        """Return the input folders that no attempt uses."""
        with self._lock:
            used = set(self._used.values())
            return [idle for idle in _folders_in(self._inputs) if idle.name not in used]

    def delete_inputs(self, name: str) -> bool:
        """Delete an input folder unless an attempt uses it."""
        with self._lock:
            if name in self._used.values():
                return False
            delete_folder(f"{self._inputs}/{name}")
        return True

    def idle_attempts(self) -> list[IdleFolder]:
        """Return the output folders of attempts that may continue after a restart."""
        with self._lock:
            return [idle for idle in _folders_in(self._outputs) if idle.name not in self._attempts]


def _folders_in(root: str) -> list[IdleFolder]:
    try:
        with os.scandir(root) as entries:
            return [IdleFolder(entry.name, entry.stat().st_mtime) for entry in entries]
    except FileNotFoundError:
        return []


def _files_below(root: str) -> Iterable[tuple[str, str]]:
    """Yield regular files, without links, pipes and backups."""
    for folder, _, names in os.walk(root):
        for name in names:
            full_path = f"{folder}/{name}"
            if os.path.isfile(full_path) and not os.path.islink(full_path) and not is_backup(name):
                yield os.path.relpath(full_path, root).replace(os.sep, "/"), full_path
