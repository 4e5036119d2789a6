"""The databases that only this machine uses: file digests, output folders, the worker's outbox."""

from __future__ import annotations

import asyncio
import logging
import os
import re
import secrets
import sqlite3
from base64 import urlsafe_b64decode, urlsafe_b64encode
from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping, Set
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from threading import Lock
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Self, TypeVar
from uuid import uuid4

from msgspec import Struct, json
from nacl.exceptions import CryptoError
from nacl.secret import SecretBox

from flamenco_p2p import clock
from flamenco_p2p.farm.files import Blob, Retouches
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.in_blender.results.writer import Version
from flamenco_p2p.store import database
from flamenco_p2p.store.quarantine import move_to_quarantine
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import is_mounted, mount_of

if TYPE_CHECKING:
    import aiosqlite

log = logging.getLogger(__name__)

DIGESTS, FOLDERS, OUTBOX = map(database.queries, ("digests", "homes", "outbox"))

DIGESTS_KEPT_MS: Final = 90 * 86_400_000
ANY_JOB: Final = "f" * 12  # the latest time: files of older versions have times instead of a job
LOST_FOR_MS: Final = 7 * 86_400_000  # people see it after a weekend, and need not dismiss it
_DIGEST_DIGITS: Final = 32
_CHANGES_BEFORE_CHECKPOINT: Final = 500
_MARK_OF_OLDER_VERSIONS: Final = re.compile(r" \(farm( [0-9]+)?\)(?=(\.[^./]*)?$)")

T = TypeVar("T")
_Act = Callable[["aiosqlite.Connection"], Awaitable[T]]


class LocalDatabase:
    """A small database that recovers from damage. All methods block; any thread may call them.

    A damaged file goes to the quarantine, and a new one gets all rows that can still be read.
    `prepare` is called with each new connection, before others use it.
    """

    def __init__(
        self, path: Path, kind: str, *, durable: bool, prepare: Callable[[sqlite3.Connection], None]
    ) -> None:
        self._path = path
        self._kind = kind
        self._durable = durable
        self._prepare = prepare
        self._lock = Lock()
        self._db: sqlite3.Connection | None = self._open_or_replace()

    def run(self, act: Callable[[sqlite3.Connection], T]) -> T:
        """Call `act` with the connection, alone; call it again if the file turns out damaged."""
        with self._lock:
            if self._db is None:  # the disk was too full for a new file
                self._db = self._open_or_replace()
            try:
                return act(self._db)
            except sqlite3.DatabaseError as error:
                if not database.is_damage(error):
                    if self._db.in_transaction:
                        self._db.execute("ROLLBACK")
                    raise
                damage = str(error)
            self._db.close()
            self._db = None
            self._db = self._replace_damaged(damage)
            return act(self._db)

    def rows(self, statement: str, *values: object) -> list[Any]:
        return self.run(lambda db: db.execute(statement, values).fetchall())

    def run_without_flush(self, act: Callable[[sqlite3.Connection], object]) -> None:
        """Call `act` as `run` does. Its changes survive a crash, but perhaps no power failure."""

        def act_quickly(db: sqlite3.Connection) -> None:
            db.execute("PRAGMA synchronous = NORMAL")
            try:
                act(db)
            finally:
                db.execute(f"PRAGMA synchronous = {'FULL' if self._durable else 'NORMAL'}")

        self.run(act_quickly)

    def close(self) -> None:
        with self._lock:
            if self._db is not None:
                self._db.close()

    def _open_or_replace(self) -> sqlite3.Connection:
        try:
            return self._open()
        except sqlite3.DatabaseError as error:
            damage = database.require_damage(error)
        return self._replace_damaged(damage)

    def _open(self) -> sqlite3.Connection:
        db = database.open_database(self._path, self._kind, durable=self._durable)
        with database.closed_on_error(db):
            self._prepare(db)
        return db

    def _replace_damaged(self, damage: str) -> sqlite3.Connection:
        quarantined = move_to_quarantine(self._path)
        db = self._open()
        copied = 0 if quarantined is None else _copy_readable_rows(quarantined, db)
        log.error(
            "%s is damaged (%s) and was moved to %s; %d of its rows could be read",
            self._path, damage, quarantined, copied,
        )  # fmt: skip
        return db


def _copy_readable_rows(damaged: Path, db: sqlite3.Connection) -> int:
    before = db.total_changes
    tables = database.table_names(db)
    with suppress(sqlite3.Error), closing(database.open_reader(damaged)) as old:
        for table in tables:
            columns = [f'"{name}"' for _, name, *_ in db.execute(f'PRAGMA table_info("{table}")')]
            places = ", ".join("?" * len(columns))
            db.execute("BEGIN")
            for row in _readable_rows(old, table, ", ".join(columns)):
                with suppress(sqlite3.Error):  # a damaged value in an intact page
                    db.execute(f'INSERT OR IGNORE INTO "{table}" VALUES ({places})', row)  # noqa: S608 -- from the schema
            db.execute("COMMIT")
    return db.total_changes - before


def _readable_rows(
    db: sqlite3.Connection, table: str, columns: str
) -> Iterator[tuple[object, ...]]:
    """Yield the rows before and after the damage; some may come twice."""
    for order in ("ASC", "DESC"):
        first = columns.partition(",")[0]
        query, count = f'SELECT {columns} FROM "{table}" ORDER BY {first} {order}', 0  # noqa: S608 -- from the schema
        with suppress(sqlite3.Error):
            for row in db.execute(query):
                count += 1
                yield row
        with suppress(sqlite3.Error):  # Python reads ahead, and drops the row before the damage
            yield from db.execute(f"{query} LIMIT 1 OFFSET {count}")


class FileVersion(NamedTuple):
    """A file in its present state: nearly any change of the file changes one of the numbers.

    `edits`: the digest of what a copy of the file should have changed, or empty.
    """

    path: bytes
    edits: bytes
    size: int
    mtime_ns: int
    inode: int


class DigestCache:
    """Spares reading an artist's unchanged files again. Callers must check that blobs exist."""

    def __init__(self, path: Path, now_ms: int) -> None:
        def prepare(db: sqlite3.Connection) -> None:
            db.execute("PRAGMA wal_autocheckpoint = 1000")
            db.execute(DIGESTS["forget_old"], (now_ms - DIGESTS_KEPT_MS,))

        self._database = LocalDatabase(path, "digests", durable=False, prepare=prepare)

    def lookup(self, contents: Iterable[tuple[FileVersion, int]]) -> list[Blob | None]:
        """`contents`: each with its `st_ctime` in milliseconds, which `cp -p` cannot preserve."""
        asked = [(*file, changed_ms) for file, changed_ms in contents]
        rows = self._database.run(
            lambda db: [db.execute(DIGESTS["known"], one).fetchone() for one in asked]
        )
        return [None if row is None else Blob(*row) for row in rows]

    def store(self, contents: Iterable[tuple[FileVersion, Blob]], now_ms: int) -> None:
        rows = [(*file, *blob, now_ms) for file, blob in contents]

        def write(db: sqlite3.Connection) -> None:
            db.execute("BEGIN")
            db.executemany(DIGESTS["keep"], rows)
            db.execute("COMMIT")

        self._database.run(write)

    def close(self) -> None:
        self._database.close()


class OutputFolders:
    """The output folders of this machine's artists, and the files that this node delivered there.

    The farm knows a folder only by an id, so that nobody elsewhere can name a folder here. The id
    also contains the path, encrypted: a node that was restored from a backup finds the folders of
    later jobs by it. If damage loses a job's folder, its results are kept until downloaded.
    """

    def __init__(self, path: Path) -> None:
        self._database = LocalDatabase(path, "homes", durable=True, prepare=_prepare_folders)
        self._spellings: dict[str, str] = {}
        self.contents = Contents(self._database, self._text)

    def _text(self, folder: Path) -> str:
        """Return a folder as the records spell it; Windows ignores case."""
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
        """Return where the disk of a folder was mounted when it was added, if known."""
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
        """Record that a folder is gone for those of these jobs whose results were in it."""
        place, now_ms = self._text(folder), clock.now_ms()
        owners = {job.hex() for job in jobs}

        def lose(db: sqlite3.Connection) -> None:
            rows = db.execute(FOLDERS["jobs_below"], (place,)).fetchall()
            lost = [(job, place, now_ms) for (job,) in rows if job in owners]
            db.executemany(FOLDERS["lose_folder"], lost)

        self._database.run(lose)

    def lost_folders(self) -> dict[JobId, Path]:
        """Return the folders that jobs have lost of late, except forgotten ones."""
        rows = self._database.rows(FOLDERS["lost_folders"], clock.now_ms() - LOST_FOR_MS)
        return {JobId(bytes.fromhex(job)): Path(folder) for job, folder in rows}

    def forget_lost_folder(self, job: JobId) -> None:
        """Forget that a job has lost a folder: somebody has all its results."""
        self._database.rows(FOLDERS["forget_lost_folder"], job.hex())

    def unrecorded(self, folder: Path, paths: Iterable[str]) -> set[str]:
        """Return those of these paths in a folder to which this node has delivered nothing."""
        place, query = self._text(folder), FOLDERS["is_recorded"]
        return self._database.run(
            lambda db: {path for path in paths if not db.execute(query, (place, path)).fetchone()}
        )

    def delivered_as(self, folder: Path, name: str) -> dict[str, set[Blob]]:
        """Return what this node has put at a result's own name, and then at its other names."""
        found: dict[str, set[Blob]] = {name: set()}
        for path, *blob in self._database.rows(FOLDERS["at_names_of"], self._text(folder), name):
            found.setdefault(path, set()).add(Blob(*blob))
        return found

    def renamed(self) -> dict[JobId, Path]:
        """Return a result of each job whose name was taken, until people have dealt with it."""
        return {job: Path(*place) for job, *place in self._database.rows(FOLDERS["news"])}

    def dismiss_renamed(self, job: JobId) -> None:
        self._database.rows(FOLDERS["dismiss_news"], job)

    def withhold(self, job: JobId, paths: Set[str], among: Iterable[str]) -> bool:
        """Record which of some results are withheld; return whether that is a change."""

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
        """Rank a job above all present ones. No clock is asked: the manager's dates the jobs."""
        self._database.rows(FOLDERS["begin_revert"], job, newest_job_ms)

    def end_revert(self, job: JobId) -> None:
        self._database.rows(FOLDERS["end_revert"], job)

    def unfinished_reverts(self) -> list[JobId]:
        return [job for job, is_done in self._database.rows(FOLDERS["reverts"]) if not is_done]

    def revert_rank_ms(self, job: JobId) -> int:
        """Return the rank that going back to a job has given it; 0 if nobody has."""
        rows = self._database.rows(FOLDERS["revert_rank"], job)
        return int(rows[0][0]) if rows else 0

    def forget_old(self, jobs: Set[JobId]) -> list[tuple[Path, Path | None]]:
        """Forget outdated records; return the folders that none of these jobs uses, with disks."""
        self._database.rows(FOLDERS["forget_old_lost_folders"], clock.now_ms() - LOST_FOR_MS)
        for job in self.withheld().keys() - jobs:
            self.withhold(job, set(), self.withheld_paths(job))
        for job in {job for job, _ in self._database.rows(FOLDERS["reverts"])} - jobs:
            self._database.rows(FOLDERS["forget_revert"], job)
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
            self._database.rows(FOLDERS["forget_other_names"])

    def release(self, folder: Path, files: Mapping[str, Blob], of_jobs: Collection[str]) -> None:
        """Let any job take the names of these files, and those of jobs' results in `of_jobs`.

        Each gives up its name only while it is unchanged.
        """
        place, paths = self._text(folder), json.encode([*of_jobs]).decode()

        def release(db: sqlite3.Connection) -> None:
            db.execute(FOLDERS["release"], (ANY_JOB, place, paths))
            rows = [(place, path, ANY_JOB, *blob) for path, blob in files.items()]
            db.executemany(FOLDERS["begin_delivery"], rows)

        self._database.run(release)

    def add_retouches(self, folder: Path, retouches: Retouches) -> None:
        """Record people's changes to results of which a new job has taken notice."""
        self.contents.add_retouches(blob.sha for blob in retouches.blobs)
        self.release(folder, retouches.in_place, ())

    def close(self) -> None:
        self._database.close()


class Contents:
    """What this node knows of files' contents; implements `files.output_folder.ContentRecords`."""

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

    def add_retouches(self, digests: Iterable[str]) -> None:
        rows = [(_short_digest(digest), True) for digest in digests]
        self._database.run(lambda db: db.executemany(FOLDERS["add_content"], rows))

    def content_at(self, folder: Path, path: str, version: Version) -> Blob | None:
        state = version.size, version.mtime_ns, str(version.inode)
        rows = self._database.rows(FOLDERS["written"], self._text(folder), path, *state)
        return Blob(*rows[0]) if rows else None


class JobDeliveries:
    """What this node has delivered for one job; implements `files.output_folder.DeliveryRecords`.

    `owner`: the job's id as text. A power failure may lose the last records, as a restored backup
    does; the farm still knows these files by their content.
    """

    def __init__(self, db: LocalDatabase, job: JobId, text: Callable[[Path], str]) -> None:
        self._database = db
        self._text = text
        self._job, self.owner = job, job.hex()
        self.contents = Contents(db, text)

    def is_used(self, folder: Path, start: str = "") -> bool:
        """Return whether this node has delivered a file whose path in a folder starts like this."""
        rows = self._database.rows(FOLDERS["is_used"], self._text(folder), start, self.owner)
        return bool(rows[0][0])

    def is_of_others(self, folder: Path, path: str) -> bool:
        """Return whether this node has delivered something to a path for other jobs."""
        rows = self._database.rows(FOLDERS["is_of_others"], self._text(folder), path, self.owner)
        return bool(rows[0][0])

    def add_other_name(self, folder: Path, own_name: str, path: str, *, is_news: bool) -> None:
        """Record that a result was delivered to another path; see the table `other_names`."""
        row = (self._text(folder), own_name, path, self._job, is_news)
        self._database.run_without_flush(lambda db: db.execute(FOLDERS["add_other_name"], row))

    def other_jobs_at(self, folder: Path, path: str) -> list[JobId]:
        """Return the other jobs whose files this node may have left at a path."""
        rows = self._database.rows(FOLDERS["other_jobs_at"], self._text(folder), path, self.owner)
        return [JobId(bytes.fromhex(other)) for (other,) in rows]

    def take_over(self, folder: Path, path: str, is_earlier: Callable[[JobId], bool]) -> None:
        """Let this job replace what earlier ones have delivered to a path, if it is unchanged."""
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
        """Record that the file is there, and replaced earlier ones of the job."""
        row = (self._text(folder), path, self.owner, *blob)

        def end(db: sqlite3.Connection) -> None:
            db.execute(FOLDERS["share"], row)
            db.execute(FOLDERS["end_delivery"], row)
            if version is not None:
                state = version.mtime_ns, str(version.inode)
                db.execute(FOLDERS["add_written"], (*row[:2], *blob, *state))

        self._database.run_without_flush(end)

    def delivered(self, folder: Path, path: str) -> frozenset[Blob]:
        """Return the files that this node may have left at a path only for this job."""
        rows = self._database.rows(FOLDERS["delivered"], self._text(folder), path, self.owner)
        return frozenset(Blob(sha, size) for sha, size in rows)


def _short_digest(digest: str) -> bytes:
    return digest[:_DIGEST_DIGITS].encode()


def _seal(key: bytes, place: tuple[str, str]) -> str:
    text = "\0".join(place).encode()
    return urlsafe_b64encode(SecretBox(key).encrypt(text)).decode()


def _unseal(key: bytes, sealed: str) -> tuple[str, str] | None:
    """Return a folder and its disk; None if they were not encrypted with this key."""
    try:
        text = SecretBox(key).decrypt(urlsafe_b64decode(sealed))
    except (ValueError, CryptoError):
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
    if "contents" not in database.table_names(db):
        db.create_function("short_digest", 1, _short_digest)
        db.execute("BEGIN")
        db.execute(FOLDERS["contents_table"])
        db.execute(FOLDERS["contents_of_older_versions"])
        db.execute("COMMIT")
    db.execute(FOLDERS["written_table"])
    db.execute(FOLDERS["withheld_table"])
    db.execute(FOLDERS["reverts_table"])
    db.execute("PRAGMA wal_autocheckpoint = 100")


class Update(Struct, frozen=True):
    """A report about a task. `body` is JSON; `final`: it tells how the run ended."""

    task: str
    body: bytes
    final: bool


class StoredUpdate(Struct, frozen=True):
    """A stored update. `may_have_arrived`: it was sent before, but no answer came."""

    id: int
    update: Update
    may_have_arrived: bool


class OutboxStore:
    """The worker's undelivered updates, and the files that its present run has finished.

    For use from one event loop. What is added survives a power failure. What is removed may come
    back after one, so an update may be delivered twice.

    A damaged file is replaced: losing an old report is better than losing the worker.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._db: aiosqlite.Connection | None = None
        self._changes = 0
        # One statement at a time: each sets before whether it waits for the disk.
        self._lock = asyncio.Lock()
        self._durable: bool | None = None  # the present setting; None: unknown

    @classmethod
    async def open(cls, path: Path) -> Self:
        store = cls(path)
        store._db = await store._open_or_replace()
        return store

    async def _open_or_replace(self) -> aiosqlite.Connection:
        try:
            return await _connect_outbox(self._path)
        except sqlite3.DatabaseError as error:
            damage = database.require_damage(error)
        return await self._replace_damaged(damage)

    async def _replace_damaged(self, damage: str) -> aiosqlite.Connection:
        try:
            quarantined = await asyncio.to_thread(move_to_quarantine, self._path)
        except OSError as error:  # callers expect only SQLite's errors
            raise sqlite3.OperationalError(f"{damage}; {error}") from error
        log.error("%s is damaged and was moved to %s (%s)", self._path, quarantined, damage)
        return await _connect_outbox(self._path)

    async def append(self, update: Update, *, may_have_arrived: bool) -> int:
        """Store an update durably, after all others; return its id."""
        row = (update.task, update.body, update.final, may_have_arrived)
        added = await self._run(lambda db: db.execute_insert(OUTBOX["append"], row), durable=True)
        return int(added[0]) if added else 0

    async def first(self) -> StoredUpdate | None:
        for update_id, task, body, final, may_have_arrived in await self._execute("first"):
            return StoredUpdate(update_id, Update(task, body, bool(final)), bool(may_have_arrived))
        return None

    async def count(self) -> int:
        ((number,),) = await self._execute("count")
        return int(number)

    async def remove(self, update_id: int) -> None:
        await self._execute("forget", update_id, durable=False)

    async def move_to_end(self, update_id: int) -> None:
        await self._execute("put_last", update_id, durable=True)

    async def add_finished_file(self, run: str, path: str) -> None:
        await self._execute("add_finished_file", run, path, durable=False)

    async def begin_run(self, run: str) -> tuple[list[str], int]:
        """Return the files that a run has finished before, and how often it has begun by now.

        The files of all other runs are forgotten.
        """
        await self._execute("forget_other_runs", run, durable=False)
        await self._execute("add_begun_run", run, durable=False)
        await self._execute("forget_old_runs", durable=False)
        ((times,),) = await self._execute("count_begun", run)
        return [path for (path,) in await self._execute("finished_files", run)], int(times)

    async def close(self) -> None:
        if self._db is None:
            return
        with suppress(sqlite3.Error):  # the next start does it again
            await self._db.execute_fetchall("PRAGMA wal_checkpoint(TRUNCATE)")
        await self._db.close()

    async def _execute(
        self, query: str, *values: object, durable: bool | None = None
    ) -> Iterable[Any]:
        return await self._run(
            lambda db: db.execute_fetchall(OUTBOX[query], values), durable=durable
        )

    async def _run(self, act: _Act[T], *, durable: bool | None) -> T:
        """Run a statement. `durable`: whether a change waits for the disk; None: no change."""
        async with self._lock:
            if self._db is None:  # the disk was too full for a new file
                self._db, self._durable = await self._open_or_replace(), None
            try:
                return await self._run_once(self._db, act, durable=durable)
            except sqlite3.DatabaseError as error:
                damage = database.require_damage(error)
            await self._db.close()
            self._db = None
            self._db, self._durable = await self._replace_damaged(damage), None
            return await self._run_once(self._db, act, durable=durable)

    async def _run_once(self, db: aiosqlite.Connection, act: _Act[T], *, durable: bool | None) -> T:
        if durable is not None and self._durable is not durable:
            self._durable = None
            mode = "FULL" if durable else "NORMAL"
            await db.execute_fetchall(f"PRAGMA synchronous = {mode}")
            self._durable = durable
        result = await act(db)
        self._changes += durable is not None
        if self._changes >= _CHANGES_BEFORE_CHECKPOINT:
            self._changes = 0
            await db.execute_fetchall("PRAGMA wal_checkpoint(PASSIVE)")
        return result


async def _connect_outbox(path: Path) -> aiosqlite.Connection:
    """Open the file, and start the thread that runs its statements."""
    import aiosqlite  # commands use the other databases, and start without it

    # Not in aiosqlite's thread: after a failure nobody waits for that to end, and it may then
    # report to an event loop that has closed.
    db = await asyncio.to_thread(_open_outbox, path)
    return await aiosqlite.Connection(lambda: db, iter_chunk_size=64)


def _open_outbox(path: Path) -> sqlite3.Connection:
    db = database.open_database(path, "outbox", durable=True)
    with database.closed_on_error(db):
        # Nobody knows which of them the previous process has sent.
        db.execute(OUTBOX["all_may_have_arrived"])
    return db
