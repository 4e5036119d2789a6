"""Record what each job of this machine was made from: its request, and the state of its files.

The farm's manifests do not suffice. They lack the artist's paths and list edited copies of .blend
files, and jobs in shared folders have no manifest. Losing a record is harmless: the shot merely
counts as out of date.
"""

import hashlib
import os
import re
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec import Struct, structs

from flamenco_p2p import clock
from flamenco_p2p.common.jobs.new_job import DEFAULT_JOB_TYPE
from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.farm.completion import OpenedFile
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import sha256_of
from flamenco_p2p.rules.files.awaited_results import saved_folders
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING, local_path
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.store.local.digests import DigestCache, FileVersion
from flamenco_p2p.submit.blend.scan_messages import Picture, ScanResult, Search
from flamenco_p2p.submit.blend.searches import path_key
from flamenco_p2p.submit.context import awaited_ids
from flamenco_p2p.submit.file_upload import changed_ms, is_settled, present_version
from flamenco_p2p.submit.profile_files import colour_sources
from flamenco_p2p.system.disk import read_json, write_quickly
from flamenco_p2p.wire.jobs import Job
from flamenco_p2p.wire.submissions import Recipe, SubmissionWanted

# This folder is in a node's data folder. Without a node, it is among the user's caches.
FOLDER: Final = "job-sources"
MAX_RECORDS: Final = 10_000
MAX_BYTES: Final = 500 * 1024**2

# These limit the bytes of a job's files that are read only to get digests. The first limit applies
# before a submission is answered, and the second afterwards, in a node.
HASHED_AT_ONCE_BYTES: Final = 8 * 1024**2
HASHED_LATER_BYTES: Final = 2 * 1024**3


class JobSource(Struct, frozen=True, kw_only=True, dict=True):
    """What one job was made from, as the submitting machine remembers it."""

    job_id: str
    scanned_ms: int
    wanted: SubmissionWanted
    overrides: dict[str, Any]  # These are the overrides as the farm got them.
    files: list[tuple[FileVersion, str]]  # Each file has its SHA-256, or "" if it was not read.
    libraries: tuple[str, ...]
    searches: frozenset[Search]
    folders: tuple[str, ...]  # The job's results go into these folders.
    output: str = ""  # Results are delivered here. It is empty if workers save to a shared folder.
    awaited: tuple[str, ...] = ()  # The job reads the results of the jobs with these ids.
    picture: Picture | None = None
    sounds: tuple[bytes, ...] = ()  # The scene uses these files only as sounds.
    copies: dict[str, bytes] = {}  # This maps a .blend's SHA-256 to the path of its stored copy.
    # The artist has asked to keep these frames, although their pictures may have changed.
    stale_frames: str = ""
    reverted_ms: int = 0  # This is when the artist last went back to this version; 0 means never.
    script: str = ""  # This is the digest of the job type's script, if it is known.

    @classmethod
    def of_request(cls, wanted: SubmissionWanted) -> JobSource:
        """Return what is known of a job before its submission."""
        return cls(
            job_id="", scanned_ms=0, wanted=wanted, files=[], libraries=(), searches=frozenset(),
            overrides=msgspec.json.decode(wanted.job).get("overrides", {}), folders=(),
        )  # fmt: skip

    @cached_property
    def blends(self) -> dict[str, tuple[FileVersion, str]]:
        """The job's .blend files. The main file has the key "", and a library its `path_key`."""
        keys = {path_key(one): path_key(one) for one in self.libraries}
        keys[path_key(self.wanted.blendfile)] = ""
        found = ((path_key(os.fsdecode(one[0].path)), one) for one in self.files)
        return {keys[path]: one for path, one in found if path in keys}

    def is_its_blend(self, path: str) -> bool:
        return path_key(path) == path_key(self.wanted.blendfile)

    def was_submitted(self, opened: Iterable[OpenedFile]) -> bool:
        """Return whether the .blend files that a worker opened were in their submitted state."""
        states = {(file.size, file.mtime_ns // 10**6) for file, _ in self.blends.values()}
        return all((one.size, one.mtime_ms) in states for one in opened)

    @property
    def has_inventories(self) -> bool:
        """Whether the job's .blend files can be compared by their inventories.

        Files from before Blender 5 differ after each save. Job types other than the default may
        read data that a render ignores.
        """
        return self.job.get("type") == DEFAULT_JOB_TYPE and self.saved_by >= (5, 0)

    @property
    def saved_by(self) -> tuple[int, ...]:
        """The series of Blender that has saved the job's .blend; 5.0 if the request names none."""
        version = str(self.job.get("blender", {}).get("version", "5.0"))
        return tuple(int(number) for number in re.findall("[0-9]+", version)[:2])

    @property
    def frames(self) -> set[int]:
        return {*listed_frames(str(self.job["settings"].get("frames") or ""))}

    @cached_property
    def job(self) -> dict[str, Any]:
        """The job as it was requested, with the paths of this machine."""
        return {"settings": {}} | msgspec.json.decode(self.wanted.job, type=dict[str, Any])

    @property
    def recipe(self) -> Recipe:
        job = self.job
        return self.wanted.recipe or Recipe(
            name=job["name"], settings=job["settings"], overrides=job.get("overrides", {}),
            whole_folders=self.wanted.whole_folders,
        )  # fmt: skip

    @property
    def output_path(self) -> str:
        return str(self.job["settings"].get(OUTPUT_PATH_SETTING, ""))

    @property
    def has_own_folder(self) -> bool:
        return "{timestamp}" in self.output_path


def source_of(
    job: Job, wanted: SubmissionWanted, scan: ScanResult, stored: Mapping[str, Blob], *,
    output: str, temporary: Path, scanned_ms: int, blob_path: Callable[[Blob], str] | None,
    stale_frames: str, script: str,
) -> JobSource:  # fmt: skip
    """Return the record of a job that was just submitted.

    `stored` maps paths in the checkout to the uploaded blobs. Files in `temporary`, the
    submission's own folder, are not recorded.
    """
    settings = msgspec.json.decode(job.settings)
    folders = [
        local_path(f"{{outputs}}/{one}", output) for one in saved_folders(settings, job.name)
    ]
    requested = msgspec.json.decode(wanted.job)
    asked = requested.get("settings", {}).get(OUTPUT_PATH_SETTING)
    # In a shared folder, use the requested output path, as the farm may have replaced the folder in
    # the job's own path by a variable.
    if asked and not stored:
        named = Path(str(settings.get(OUTPUT_PATH_SETTING))).parent.name
        folders = [str(Path(asked).parent).replace("{timestamp}", named)]
    files = {one.path: one for one in (*colour_sources(wanted.profile), *scan.files)}.values()
    blobs = {one.path: stored[one.place] for one in files if one.place in stored and not one.edits}
    blends = (os.fsencode(Path(one).as_posix()) for one in (wanted.blendfile, *scan.libraries))
    copied = [blobs[one] for one in blends if one in blobs]
    return JobSource(
        job_id=job.id,
        stale_frames=stale_frames,
        script=script,
        scanned_ms=scanned_ms,
        wanted=wanted,
        overrides=dict(job.overrides),
        files=[
            (
                FileVersion(one.path, b"", one.size, one.mtime_ns, one.inode),
                blobs[one.path].sha if one.path in blobs else "",
            )
            for one in files
            if not one.path.startswith(bytes(temporary))
        ],
        libraries=scan.libraries,
        searches=scan.searches,
        folders=tuple(Path(one).as_posix() for one in folders),
        output=output if stored else "",
        awaited=tuple({one.job_id for one in scan.awaited} if stored else awaited_ids(requested)),
        picture=scan.picture,
        sounds=scan.sounds,
        copies={one.sha: os.fsencode(blob_path(one)) for one in copied} if blob_path else {},
    )


@dataclass(eq=False)
class JobSources:
    """The folder with the records of this machine's jobs. All methods block.

    A record is named JOB.FILE.FOLDER.json, from the job's id and the hashes of its .blend's path
    and of its own output folder. So records can be found without reading them. The folder is
    listed only once.
    """

    folder: Path
    digests: DigestCache

    def save(self, source: JobSource, hashed_bytes: int) -> JobSource:
        """Save a record, and add missing digests first. Raises `OSError`.

        At most `hashed_bytes` are read for the digests, beginning with the smallest files.
        """
        files = []
        for file, sha in sorted(source.files, key=lambda one: one[0].size):
            # A tiny file counts as 64 KiB, because opening it takes time, too.
            hashed_bytes -= 0 if sha else max(file.size, 64 * 1024)
            files.append((file, sha or (self.digest(file) if hashed_bytes >= 0 else "")))
        source = structs.replace(source, files=files)
        own = source.folders[0] if source.has_own_folder and source.folders else ""
        shot = short_hash(source.wanted.blendfile)
        self.folder.mkdir(parents=True, exist_ok=True)
        path = self.folder / f"{source.job_id}.{shot}.{short_hash(own)}.json"
        write_quickly(path, msgspec.json.encode(source))
        return source

    def note_reverted(self, job_id: str) -> None:
        """Make a job the last version of its shot again. Raises `OSError`."""
        for source in self.find(jobs=[job_id]):
            self.save(structs.replace(source, reverted_ms=clock.now_ms()), hashed_bytes=0)

    def forget_oldest(self, subfolder: str = "") -> None:
        """Delete the oldest files beyond the limits on count and size. Raises `OSError`."""
        found = files_in(self.folder / subfolder, f"{FOLDER}/{subfolder}".rstrip("/"))
        size, paths = 0, sorted(found, key=os.path.getmtime, reverse=True)
        for count, path in enumerate(paths):
            size += path.stat().st_size
            if count >= MAX_RECORDS or size > MAX_BYTES:
                path.unlink()

    def digest(self, file: FileVersion) -> str:
        """Return the SHA-256 of a file; "" if this version of it cannot be read."""
        with suppress(OSError):
            if (known := self.digests.lookup([(file, changed_ms(file))])[0]) is not None:
                return known.sha
            now_ms, sha = clock.now_ms(), sha256_of(os.fsdecode(file.path))
            if present_version(file.path) == file:
                if is_settled(file, now_ms):
                    self.digests.store([(file, Blob(sha, file.size))], now_ms)
                return sha
        return ""

    def find(
        self, *, jobs: Iterable[str] = (), paths: Iterable[str | Path] = ()
    ) -> list[JobSource]:
        """Return the records that match any of the job ids or paths, newest first.

        A path is that of a .blend, or of a job's own output folder. If the artist has gone back
        to a job, it counts as submitted at that time.
        """
        keys = {*jobs, *map(short_hash, paths)}
        names = (one for one in self._names if not keys.isdisjoint(one.split(".")))
        found = (read_json(self.folder / one, JobSource) for one in names)
        return sorted(filter(None, found), key=lambda one: -max(one.scanned_ms, one.reverted_ms))

    @cached_property
    def _names(self) -> list[str]:
        return [path.name for path in self.folder.glob("*.json")]


def short_hash(path: str | Path) -> str:
    return hashlib.sha256(os.fsencode(path_key(path))).hexdigest()[:16]
