"""The output folders of this machine's artists, and the files that this node delivered there.

The farm knows a folder only by an id, so that nobody elsewhere can name a folder here. The id also
contains the path, encrypted: a node that was restored from a backup finds the folders of later jobs
by it. All methods block, and any thread may call them.
"""

from __future__ import annotations

import os
import secrets
import sqlite3
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Callable, Mapping, Sequence, Set
from contextlib import suppress
from pathlib import Path
from typing import Any, Final
from uuid import uuid4

from flamenco_p2p import clock
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.local.database import LocalDatabase
from flamenco_p2p.system.disk import is_mounted, mount_of

SQL = queries("output_folders")
ANY_JOB: Final = "f" * 12  # the latest time: files of older versions have times instead of a job
LOST_FOR_MS: Final = 7 * 86_400_000  # people see it after a weekend, and need not dismiss it


class OutputFolders:
    """The database file. If damage loses a job's folder, its results are kept until downloaded."""

    def __init__(self, path: Path) -> None:
        self._database = LocalDatabase(path, "homes", durable=True, prepare=_prepare)
        self._spellings: dict[str, str] = {}

    def _text(self, folder: Path) -> str:
        """Return a folder as the records spell it; Windows ignores case."""
        text = os.path.abspath(folder)  # noqa: PTH100 -- symlinks stay as the artist knows them
        if os.name != "nt":
            return text
        if not self._spellings:
            self._spellings |= {one.lower(): one for (one,) in self._database.rows(SQL["folders"])}
        return self._spellings.setdefault(text.lower(), text)

    def add(self, folder: Path) -> str:
        """Return a new id for a folder, which need not exist yet."""
        place = (self._text(folder), str(mount_of(folder)))

        def add(db: sqlite3.Connection) -> str:
            key = db.execute(SQL["keys"]).fetchone()[0]
            folder_id = f"{uuid4()}.{_seal(key, place)}"
            db.execute(SQL["add"], (folder_id, *place))
            return folder_id

        return self._database.run(add)

    def folder(self, folder_id: str) -> Path | None:
        """Return the folder with an id, if it is on this machine."""
        rows = self._database.rows(SQL["folder_of"], folder_id)
        return Path(rows[0][0]) if rows else None

    def mount_point(self, folder_id: str) -> Path | None:
        """Return where the disk of a folder was mounted when it was added, if known."""
        rows = self._database.rows(SQL["disk_of"], folder_id)
        return Path(rows[0][0]) if rows and rows[0][0] else None

    def claim_folder(self, folder_id: str, job: JobId) -> Path | None:
        """Return the folder for a job's results; None if the id is unknown or another job's.

        An id belongs to the first job that uses it, since nobody else could have known it.
        """

        def claim(db: sqlite3.Connection) -> Any:
            if db.execute(SQL["folder_of"], (folder_id,)).fetchone() is None:
                for (key,) in db.execute(SQL["keys"]).fetchall():
                    if place := _unseal(key, folder_id.partition(".")[2]):
                        db.execute(SQL["add"], (folder_id, *place))
            db.execute(SQL["claim"], (folder_id, job))
            return db.execute(SQL["folder_of_job"], (folder_id, job)).fetchone()

        row = self._database.run(claim)
        return None if row is None else Path(row[0])

    def deliveries_of(self, job: JobId) -> JobDeliveries:
        """Return the records of what this node delivers for a job."""
        return JobDeliveries(self._database, job, self._text)

    def deliveries_in(self, folder: Path) -> Mapping[str, frozenset[Blob]]:
        """Return the files that this node has delivered into a folder, by their paths there."""
        rows = self._database.rows(SQL["deliveries_in"], self._text(folder))
        found: dict[str, set[Blob]] = {}
        for path, sha, size in rows:
            found.setdefault(path, set()).add(Blob(sha, size))
        return {path: frozenset(blobs) for path, blobs in found.items()}

    def lose_folder(self, folder: Path, jobs: Set[JobId]) -> None:
        """Record that a folder is gone for those of these jobs whose results were in it."""
        place, now_ms = self._text(folder), clock.now_ms()
        owners = {job.hex() for job in jobs}

        def lose(db: sqlite3.Connection) -> None:
            rows = db.execute(SQL["jobs_below"], (place,)).fetchall()
            db.executemany(
                SQL["lose_folder"], [(job, place, now_ms) for (job,) in rows if job in owners]
            )

        self._database.run(lose)

    def lost_folders(self) -> dict[JobId, Path]:
        """Return the folders that jobs have lost of late, except forgotten ones."""
        rows = self._database.rows(SQL["lost_folders"], clock.now_ms() - LOST_FOR_MS)
        return {JobId(bytes.fromhex(job)): Path(folder) for job, folder in rows}

    def forget_lost_folder(self, job: JobId) -> None:
        """Forget that a job has lost a folder: somebody has all its results."""
        self._database.rows(SQL["forget_lost_folder"], job.hex())

    def unrecorded(self, folder: Path, paths: Sequence[str]) -> set[str]:
        """Return those of these paths in a folder to which this node has delivered nothing."""
        place, query = self._text(folder), SQL["is_recorded"]
        return self._database.run(
            lambda db: {path for path in paths if not db.execute(query, (place, path)).fetchone()}
        )

    def forget_missing_files(self, jobs: Set[JobId]) -> None:
        """Forget files that people have deleted or moved, except in the folders of these jobs."""
        self._database.rows(SQL["forget_old_lost_folders"], clock.now_ms() - LOST_FOR_MS)
        rows = self._database.rows(SQL["folders_and_disks"])
        used = {folder for folder, _, job in rows if job in jobs}
        for folder, disk in {folder: disk for folder, disk, _ in rows}.items():
            if folder not in used:
                with suppress(OSError):  # it cannot be read now
                    self._forget_missing_in(folder, Path(disk) if disk else None)

    def _forget_missing_in(self, folder: str, disk: Path | None) -> None:
        rows = self._database.rows(SQL["paths_in"], folder)
        missing = [(folder, path) for (path,) in rows if not Path(folder, path).exists()]
        if missing and (disk is None or is_mounted(disk)):
            self._database.run(lambda db: db.executemany(SQL["forget_delivery"], missing))

    def release(self, folder: Path, files: Mapping[str, Blob], *, of_jobs: bool = True) -> None:
        """Let any job replace what was delivered into a folder, and these files.

        Each is replaced only while it is unchanged. `of_jobs`: else the files of jobs stay theirs.
        """
        place = self._text(folder)

        def release(db: sqlite3.Connection) -> None:
            db.execute(SQL["release"], (ANY_JOB, place, of_jobs))
            db.executemany(
                SQL["begin_delivery"],
                [(place, path, ANY_JOB, *blob) for path, blob in files.items()],
            )

        self._database.run(release)

    def close(self) -> None:
        """Close the file; it stays intact without this, too."""
        self._database.close()


class JobDeliveries:
    """What this node has delivered for one job; implements `files.output_folder.DeliveryRecords`.

    `owner`: the job's id as text. A power failure may lose the last records, as a restored backup
    does; the farm still knows these files by their content.
    """

    def __init__(self, database: LocalDatabase, job: JobId, text: Callable[[Path], str]) -> None:
        self._database = database
        self._text = text
        self.owner = job.hex()

    def is_used(self, folder: Path, start: str = "") -> bool:
        """Return whether this node has delivered a file whose path in a folder starts like this."""
        return bool(
            self._database.rows(SQL["is_used"], self._text(folder), start, self.owner)[0][0]
        )

    def is_of_others(self, folder: Path, path: str) -> bool:
        """Return whether this node has delivered something to a path for other jobs."""
        return bool(
            self._database.rows(SQL["is_of_others"], self._text(folder), path, self.owner)[0][0]
        )

    def with_other_names(self, folder: Path) -> list[tuple[str, Blob]]:
        """Return the files in a folder that may have got another name than their own."""
        rows = self._database.rows(SQL["other_names"], self._text(folder), self.owner)
        return [(path, Blob(sha, size)) for path, sha, size in rows]

    def take_over(self, folder: Path, path: str, is_earlier: Callable[[JobId], bool]) -> None:
        """Let this job replace what earlier ones have delivered to a path, if it is unchanged."""
        own = (self._text(folder), path, self.owner)
        for (other,) in self._database.rows(SQL["other_jobs_at"], *own):
            if is_earlier(JobId(bytes.fromhex(other))):
                self._database.rows(SQL["take_over"], *own, other)

    def begin_delivery(self, folder: Path, path: str, blob: Blob) -> None:
        """Record that a file is about to be written to a path in a folder."""
        row = (self._text(folder), path, self.owner, *blob)
        self._database.run_without_flush(lambda db: db.execute(SQL["begin_delivery"], row))

    def end_delivery(self, folder: Path, path: str, blob: Blob) -> None:
        """Record that the file is there, and replaced earlier ones of the job."""
        row = (self._text(folder), path, self.owner, *blob)

        def end(db: sqlite3.Connection) -> None:
            db.execute(SQL["share"], row)
            db.execute(SQL["end_delivery"], row)

        self._database.run_without_flush(end)

    def delivered(self, folder: Path, path: str) -> frozenset[Blob]:
        """Return the files that this node may have left at a path only for this job."""
        rows = self._database.rows(SQL["delivered"], self._text(folder), path, self.owner)
        return frozenset(Blob(sha, size) for sha, size in rows)


def _seal(key: bytes, place: tuple[str, str]) -> str:
    """Return a folder and its disk, encrypted."""
    from nacl.secret import SecretBox  # slow to import; commands only record what they download

    text = "\0".join(place).encode()
    return urlsafe_b64encode(SecretBox(key).encrypt(text)).decode()


def _unseal(key: bytes, sealed: str) -> tuple[str, str] | None:
    """Return a folder and its disk; None if they were not encrypted with this key."""
    from nacl.exceptions import CryptoError
    from nacl.secret import SecretBox

    try:
        text = SecretBox(key).decrypt(urlsafe_b64decode(sealed))
    except (ValueError, CryptoError):
        return None
    folder, _, disk = text.decode().partition("\0")
    return folder, disk


def _prepare(db: sqlite3.Connection) -> None:
    if db.execute(SQL["keys"]).fetchone() is None:
        db.execute(SQL["add_key"], (secrets.token_bytes(32),))
    db.execute("PRAGMA wal_autocheckpoint = 100")
