"""The output folders on this machine, and what this node has delivered there (`homes.db`)."""

import os
import re
import secrets
import sqlite3
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Collection, Iterable, Mapping, Set
from functools import partial
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from msgspec import json
from nacl.exceptions import CryptoError
from nacl.secret import SecretBox

from flamenco_p2p import clock
from flamenco_p2p.common.results.places import Place, read_place, write_place
from flamenco_p2p.common.results.writer import Version
from flamenco_p2p.farm.files import Blob, OutputFile, Retouches
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.store import database
from flamenco_p2p.store.local.local_database import LocalDatabase
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import is_mounted, mount_of

FOLDERS = database.queries("homes")

# A file that is recorded with this owner may be replaced by any job. Older versions have recorded a
# time as the owner, which stands for all jobs up to that time; this is the latest possible time.
ANY_JOB: Final = "f" * 12
# A vanished output folder is reported for a week: people still see the report after a weekend, and
# need not dismiss it.
LOST_FOR_MS: Final = 7 * 86_400_000
_DIGEST_DIGITS: Final = 32
_MARK_OF_OLDER_VERSIONS: Final = re.compile(r" \(farm( [0-9]+)?\)(?=(\.[^./]*)?$)")


class OutputFolders:
    """The output folders of this machine's artists, and the files that this node delivered there.

    The farm knows a folder only by an id, so that no other machine can choose a folder here. The id
    also contains the encrypted path, so that a node that was restored from a backup still finds the
    folders of later jobs. If a damaged database loses a job's folder, the job's results are kept
    until somebody downloads them.
    """

    def __init__(self, path: Path) -> None:
        self._database = LocalDatabase(path, "homes", durable=True, prepare=_prepare_folders)
        self._spellings: dict[str, str] = {}
        self.contents = Contents(self._database, self._text)

    def _text(self, folder: Path) -> str:
        """Return a folder's path as the database spells it, since Windows ignores case."""
        text = os.path.abspath(folder)  # noqa: PTH100 -- symlinks stay as the artist knows them
        if os.name != "nt":
            return text
        if not self._spellings:
            rows = self._database.rows(FOLDERS["folders"])
            self._spellings |= {one.lower(): one for (one,) in rows}
        return self._spellings.setdefault(text.lower(), text)

    def add(self, folder: Path) -> str:
        """Return a new id for a folder, which need not exist yet."""
        place = (self._text(folder), str(mount_of(folder)))

        def add(db: sqlite3.Connection) -> str:
            key = db.execute(FOLDERS["keys"]).fetchone()[0]
            folder_id = f"{uuid4()}.{_seal(key, place)}"
            db.execute(FOLDERS["add"], (folder_id, *place))
            return folder_id

        return self._database.run(add)

    def folder(self, folder_id: str) -> Path | None:
        rows = self._database.rows(FOLDERS["folder_of"], folder_id)
        return Path(rows[0][0]) if rows else None

    def mount_point(self, folder_id: str) -> Path | None:
        """Return the mount point that a folder's disk had when the folder was added, or None."""
        rows = self._database.rows(FOLDERS["disk_of"], folder_id)
        return Path(rows[0][0]) if rows and rows[0][0] else None

    def claim_folder(self, folder_id: str, job: JobId) -> Path | None:
        """Return the folder for a job's results; None if the id is unknown or another job's.

        An id belongs to the first job that uses it, since nobody else could have known it.
        """

        def claim(db: sqlite3.Connection) -> Any:
            if db.execute(FOLDERS["folder_of"], (folder_id,)).fetchone() is None:
                for (key,) in db.execute(FOLDERS["keys"]).fetchall():
                    if place := _unseal(key, folder_id.partition(".")[2]):
                        db.execute(FOLDERS["add"], (folder_id, *place))
            db.execute(FOLDERS["claim"], (folder_id, job))
            return db.execute(FOLDERS["folder_of_job"], (folder_id, job)).fetchone()

        row = self._database.run(claim)
        return None if row is None else Path(row[0])

    def deliveries_of(self, job: JobId) -> JobDeliveries:
        return JobDeliveries(self._database, job, self._text)

    def deliveries_in(self, folder: Path) -> Mapping[str, frozenset[Blob]]:
        """Return the files that this node has delivered into a folder, by their paths there."""
        rows = self._database.rows(FOLDERS["deliveries_in"], self._text(folder))
        found: dict[str, set[Blob]] = {}
        for path, sha, size in rows:
            found.setdefault(path, set()).add(Blob(sha, size))
        return {path: frozenset(blobs) for path, blobs in found.items()}

    def lose_folder(self, folder: Path, jobs: Set[JobId]) -> None:
        """Record that a folder has vanished, for each of these jobs that had results in it."""
        place, now_ms = self._text(folder), clock.now_ms()
        owners = {job.hex() for job in jobs}

        def lose(db: sqlite3.Connection) -> None:
            rows = db.execute(FOLDERS["jobs_below"], (place,)).fetchall()
            lost = [(job, place, now_ms) for (job,) in rows if job in owners]
            db.executemany(FOLDERS["lose_folder"], lost)

        self._database.run(lose)

    def lost_folders(self) -> dict[JobId, Path]:
        """Return by job the output folders that have vanished in the last week."""
        rows = self._database.rows(FOLDERS["lost_folders"], clock.now_ms() - LOST_FOR_MS)
        return {JobId(bytes.fromhex(job)): Path(folder) for job, folder in rows}

    def forget_lost_folder(self, job: JobId) -> None:
        """Stop reporting a job's vanished folder, because somebody has all its results now."""
        self._database.rows(FOLDERS["forget_lost_folder"], job.hex())

    def unrecorded(self, folder: Path, paths: Iterable[str]) -> set[str]:
        """Return the paths in a folder to which this node has delivered nothing, out of `paths`."""
        place, query = self._text(folder), FOLDERS["is_recorded"]
        return self._database.run(
            lambda db: {path for path in paths if not db.execute(query, (place, path)).fetchone()}
        )

    def delivered_as(self, folder: Path, name: str) -> dict[str, set[Blob]]:
        """Return the blobs that this node has delivered for a result's name, by their paths.

        The name itself comes first. The alternatives that were used because it was taken follow.
        """
        found: dict[str, set[Blob]] = {name: set()}
        for path, *blob in self._database.rows(FOLDERS["at_names_of"], self._text(folder), name):
            found.setdefault(path, set()).add(Blob(*blob))
        return found

    def renamed(self) -> dict[JobId, Path]:
        """Return for each job one result that got another name because its own was taken.

        A job is listed until `dismiss_renamed` is called for it.
        """
        return {job: Path(*place) for job, *place in self._database.rows(FOLDERS["news"])}

    def dismiss_renamed(self, job: JobId) -> None:
        self._database.rows(FOLDERS["dismiss_news"], job)

    def withhold(self, job: JobId, paths: Set[str], among: Iterable[str]) -> bool:
        """Record which results of a job are not delivered because their names are taken.

        `paths` are withheld from now on, and the rest of `among` no longer is. Returns whether the
        records have changed.
        """

        def record(db: sqlite3.Connection) -> bool:
            before = db.total_changes
            db.execute(FOLDERS["withhold"], (job, json.encode([*paths]).decode()))
            db.execute(FOLDERS["end_withholding"], (job, json.encode({*among} - paths).decode()))
            return db.total_changes > before

        return self._database.run(record)

    def withheld(self) -> dict[JobId, str]:
        """Return the path of one withheld result of each job."""
        return dict(self._database.rows(FOLDERS["withheld"]))

    def withheld_paths(self, job: JobId) -> set[str]:
        return {path for (path,) in self._database.rows(FOLDERS["withheld_paths"], job)}

    def begin_revert(self, job: JobId, newest_job_ms: int) -> None:
        """Record that a person goes back to an earlier job, whose files then replace all others.

        For that, the job counts as submitted just after `newest_job_ms`, and after all jobs that
        people have gone back to before. This machine's clock is not used, because jobs are dated by
        the manager's clock.
        """
        self._database.rows(FOLDERS["begin_revert"], job, newest_job_ms)

    def end_revert(self, job: JobId) -> None:
        self._database.rows(FOLDERS["end_revert"], job)

    def unfinished_reverts(self) -> list[JobId]:
        return [job for job, is_done in self._database.rows(FOLDERS["reverts"]) if not is_done]

    def revert_rank_ms(self, job: JobId) -> int:
        """Return the time at which a job counts as submitted after `begin_revert`; otherwise 0."""
        rows = self._database.rows(FOLDERS["revert_rank"], job)
        return int(rows[0][0]) if rows else 0

    def forget_old(self, jobs: Set[JobId]) -> list[tuple[Path, Path | None]]:
        """Forget outdated records, given all the jobs that still exist.

        Returns the folders that none of these jobs uses, each with the mount point of its disk.
        """
        self._database.rows(FOLDERS["forget_old_lost_folders"], clock.now_ms() - LOST_FOR_MS)
        for job in self.withheld().keys() - jobs:
            self.withhold(job, set(), self.withheld_paths(job))
        for job in {job for job, _ in self._database.rows(FOLDERS["reverts"])} - jobs:
            self._database.rows(FOLDERS["forget_revert"], job)
        for job in {
            job for (job,) in self._database.rows(FOLDERS["jobs_with_video_retouches"])
        } - jobs:
            self._database.rows(FOLDERS["forget_video_retouches"], job)
        rows = self._database.rows(FOLDERS["folders_and_disks"])
        used = {folder for folder, _, job in rows if job in jobs}
        disks = {folder: disk for folder, disk, _ in rows if folder not in used}
        return [(Path(folder), Path(disk) if disk else None) for folder, disk in disks.items()]

    def forget_missing_files(self, folder: Path, disk: Path | None) -> None:
        """Forget the files that people have deleted or moved. Raises `OSError`."""
        rows = drives.each(self._database.rows(FOLDERS["paths_in"], str(folder)))
        missing = [(str(folder), path) for (path,) in rows if not (folder / path).exists()]
        if missing and (disk is None or is_mounted(disk)):
            self._database.run(lambda db: db.executemany(FOLDERS["forget_delivery"], missing))
            self._database.run(lambda db: db.executemany(FOLDERS["forget_written"], missing))
            places = [os.path.split(folder / path) for _, path in missing]
            self._database.run(lambda db: db.executemany(FOLDERS["forget_place"], places))
            self._database.rows(FOLDERS["forget_other_names"])

    def release(self, folder: Path, files: Mapping[str, Blob], of_jobs: Collection[str]) -> None:
        """Allow any job to replace certain files in a folder, for as long as they are unchanged.

        `files` has files that this node has not delivered, with their contents. `of_jobs` has the
        paths of results that it has delivered for earlier jobs.
        """
        place, paths = self._text(folder), json.encode([*of_jobs]).decode()

        def release(db: sqlite3.Connection) -> None:
            db.execute(FOLDERS["release"], (ANY_JOB, place, paths))
            rows = [(place, path, ANY_JOB, *blob) for path, blob in files.items()]
            db.executemany(FOLDERS["begin_delivery"], rows)

        self._database.run(release)

    def add_retouches(self, folder: Path, retouches: Retouches) -> None:
        """Record the retouched pictures that the submission of a new job has found in a folder."""
        self.contents.add_retouches(
            {blob.sha: Path(path) for blob, path in retouches.found_at.items()}
        )
        self.release(folder, retouches.in_place, ())

    def retouches_among(self, blobs: Iterable[Blob]) -> set[Blob]:
        """Return those of the blobs that are pictures which people have retouched."""
        return {blob for blob in blobs if self.contents.is_retouch(blob.sha)}

    def note_video_frames(
        self, job: JobId, attempt: str, results: Iterable[OutputFile], given: Iterable[OutputFile]
    ) -> None:
        """Record which retouched pictures go into a final video instead of the job's own frames.

        `given` has the file that the attempt gets for each of `results`, in the same order.
        """

        def note(db: sqlite3.Connection) -> None:
            db.execute("BEGIN")
            for result, file in zip(results, given, strict=True):
                db.execute(FOLDERS["forget_video_retouch"], (job, attempt, file.path))
                if file != result:
                    db.execute(FOLDERS["add_video_retouch"], (job, attempt, file.path, *file.blob))
            db.execute("COMMIT")

        self._database.run(note)

    def video_retouches(self, job: JobId, attempt: str) -> dict[str, Blob]:
        """Return the retouches that a final video shows, by the paths of their results."""
        rows = self._database.rows(FOLDERS["video_retouches"], job, attempt)
        return {path: Blob(*blob) for path, *blob in rows}

    def close(self) -> None:
        self._database.close()


class Contents:
    """Records which files are the farm's results, and which are people's retouches.

    This implements `files.output_folder.ContentRecords`.
    """

    def __init__(self, db: LocalDatabase, text: Callable[[Path], str]) -> None:
        self._database = db
        self._text = text

    def has_made(self, digest: str) -> bool:
        return self._database.rows(FOLDERS["is_retouch"], _short_digest(digest)) == [(0,)]

    def is_retouch(self, digest: str) -> bool:
        return self._database.rows(FOLDERS["is_retouch"], _short_digest(digest)) == [(1,)]

    def add_made(self, digest: str) -> None:
        row = _short_digest(digest), False
        self._database.run_without_flush(lambda db: db.execute(FOLDERS["add_content"], row))

    def add_retouches(self, found_at: Mapping[str, Path]) -> None:
        """Record files as retouches, each with the farm's picture that it has replaced.

        `found_at` has the path of each retouch by its digest.
        """
        for digest, path in found_at.items():
            self._database.rows(FOLDERS["add_content"], _short_digest(digest), 1)
            if picture := self.places(path.parent, [path.name]).get(path.name, Place()).picture:
                self._database.rows(
                    FOLDERS["add_retouched_picture"], _short_digest(digest), picture
                )

    def picture_under(self, digest: str) -> str | None:
        if not self.is_retouch(digest):
            return None
        rows = self._database.rows(FOLDERS["retouched_picture"], _short_digest(digest))
        return str(rows[0][0]) if rows else ""

    def places(self, folder: Path, names: Collection[str]) -> dict[str, Place]:
        wanted = json.encode([*names]).decode()
        rows = self._database.rows(FOLDERS["places"], self._text(folder), wanted)
        return {name: read_place(record) for name, record in rows}

    def set_place(self, path: Path, place: Place) -> None:
        row = self._text(path.parent), path.name, write_place(place)
        self._database.run_without_flush(lambda db: db.execute(FOLDERS["set_place"], row))

    def content_at(self, folder: Path, path: str, version: Version) -> Blob | None:
        state = version.size, version.mtime_ns, str(version.inode)
        rows = self._database.rows(FOLDERS["written"], self._text(folder), path, *state)
        return Blob(*rows[0]) if rows else None


class JobDeliveries:
    """What this node has delivered for one job; implements `files.output_folder.DeliveryRecords`.

    `owner` is the job's id as text. A power failure may lose the last records, as restoring a
    backup does. The farm then still recognises these files by their content.
    """

    def __init__(self, db: LocalDatabase, job: JobId, text: Callable[[Path], str]) -> None:
        self._database = db
        self._text = text
        self._job, self.owner = job, job.hex()
        self.contents = Contents(db, text)

    def is_used(self, folder: Path, start: str = "") -> bool:
        """Return whether a path that this job has delivered to a folder begins with `start`."""
        rows = self._database.rows(FOLDERS["is_used"], self._text(folder), start, self.owner)
        return bool(rows[0][0])

    def is_of_others(self, folder: Path, path: str) -> bool:
        """Return whether this node has delivered something to a path for other jobs."""
        rows = self._database.rows(FOLDERS["is_of_others"], self._text(folder), path, self.owner)
        return bool(rows[0][0])

    def add_other_name(self, folder: Path, own_name: str, path: str, *, is_news: bool) -> None:
        """Record that a result was delivered to `path` instead of `own_name`.

        `is_news` is true if the name was taken, which people should be told.
        """
        row = (self._text(folder), own_name, path, self._job, is_news)
        self._database.run_without_flush(lambda db: db.execute(FOLDERS["add_other_name"], row))

    def other_jobs_at(self, folder: Path, path: str) -> list[JobId]:
        """Return the other jobs whose files this node may have left at a path."""
        rows = self._database.rows(FOLDERS["other_jobs_at"], self._text(folder), path, self.owner)
        return [JobId(bytes.fromhex(other)) for (other,) in rows]

    def take_over(self, folder: Path, path: str, is_earlier: Callable[[JobId], bool]) -> None:
        """Let this job replace what earlier jobs have delivered to a path, if that is unchanged."""
        own = (self._text(folder), path, self.owner)
        for other in filter(is_earlier, self.other_jobs_at(folder, path)):
            self._database.rows(FOLDERS["take_over"], *own, other.hex())

    def begin_delivery(self, folder: Path, path: str, blob: Blob) -> None:
        row = (self._text(folder), path, self.owner, *blob)

        def begin(db: sqlite3.Connection) -> None:
            db.execute(FOLDERS["forget_written"], row[:2])
            db.execute(FOLDERS["begin_delivery"], row)

        self._database.run_without_flush(begin)

    def end_delivery(
        self, folder: Path, path: str, blob: Blob, version: Version | None = None
    ) -> None:
        """Record that a file is delivered, and has replaced the job's earlier file there."""
        row = (self._text(folder), path, self.owner, *blob)

        def end(db: sqlite3.Connection) -> None:
            db.execute(FOLDERS["share"], row)
            db.execute(FOLDERS["end_delivery"], row)
            if version is not None:
                state = version.mtime_ns, str(version.inode)
                db.execute(FOLDERS["add_written"], (*row[:2], *blob, *state))

        self._database.run_without_flush(end)

    def delivered(self, folder: Path, path: str) -> frozenset[Blob]:
        """Return the blobs that this node may have left at a path for this job and for no other."""
        rows = self._database.rows(FOLDERS["delivered"], self._text(folder), path, self.owner)
        return frozenset(Blob(sha, size) for sha, size in rows)


def _short_digest(digest: str) -> bytes:
    return digest[:_DIGEST_DIGITS].encode()


def _seal(key: bytes, place: tuple[str, str]) -> str:
    text = "\0".join(place).encode()
    return urlsafe_b64encode(SecretBox(key).encrypt(text)).decode()


def _unseal(key: bytes, sealed: str) -> tuple[str, str] | None:
    """Decrypt the path and mount point in a folder's id; return None if the key does not fit."""
    try:
        text = SecretBox(key).decrypt(urlsafe_b64decode(sealed))
    except ValueError, CryptoError:
        return None
    folder, _, disk = text.decode().partition("\0")
    return folder, disk


def _prepare_folders(db: sqlite3.Connection) -> None:
    if db.execute(FOLDERS["keys"]).fetchone() is None:
        db.execute(FOLDERS["add_key"], (secrets.token_bytes(32),))
    if "other_names" not in database.table_names(db):
        db.create_function("own_name", 1, partial(_MARK_OF_OLDER_VERSIONS.sub, ""))
        db.execute("BEGIN")
        db.execute(FOLDERS["other_names_table"])
        db.execute(FOLDERS["other_names_of_older_versions"])
        db.execute("COMMIT")
    db.execute("PRAGMA wal_autocheckpoint = 100")
