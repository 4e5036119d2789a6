"""Task logs: append, read, search and delete them.

While this node is the manager, one thread writes its part of each log in the order of the calls.
Reading joins it with the parts of earlier managers that are here. `manager/files/artifact_sync`
copies parts between nodes. A full or far too slow disk loses log lines, with one warning in the
node's log, but never a task.
"""

import asyncio
import logging
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm import ids
from flamenco_p2p.farm.events import TaskLogged
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, format_id
from flamenco_p2p.files.artifacts import store
from flamenco_p2p.files.artifacts.store import ArtifactFolder, PartWriter, last_bytes, size_of
from flamenco_p2p.system.disk import replace
from flamenco_p2p.wire.files.artifacts import SaidInLogs, StoredPart, TaskSaid, log_part

log = logging.getLogger(__name__)

TAIL_BYTES = 2048
UTF8_CONTINUED = bytes(range(0x80, 0xC0))  # These bytes never begin a character in UTF-8.
BUFFER_S = 0.1
MAX_BUFFERED_TASKS = 20_000  # Lines for further tasks are dropped until the disk catches up.
# This much of a log's end is searched to find out whether a chunk was sent twice.
DUPLICATE_SEARCH_BYTES = 256 * 1024

_MARK: Final = re.compile(
    rb"\d{4}-\d\d-\d\dT\S+ assigned to worker .* \[attempt ([0-9a-f-]{36})\]\r?\n?"
)
_MAX_LINE: Final = 64 * 1024

MAX_SEARCHED_BYTES: Final = 256 * 1024 * 1024
# Opening a file takes as long as reading this many bytes, so it counts as much towards a search's
# limit.
FILE_OPEN_COST_BYTES: Final = 16 * 1024

PIECE_BYTES: Final = 1024 * 1024
MAX_SHOWN: Final = 300


class TaskLogs(PartWriter):
    def __init__(self, files: ArtifactFolder, bus: EventBus) -> None:
        super().__init__("task-logs", files, bus)
        self._buffer: dict[TaskKey, bytearray] = {}
        self._flush_scheduled = False  # This stays True until the flush has ended.
        self._closed = False
        # For each job, this names the period as manager in which this node last created its log
        # folder.
        self._prepared_folders: dict[JobId, str] = {}
        self._write_failed = False

    async def append(self, task: TaskKey, text: str, *, skip_duplicate: bool = False) -> None:
        """Append lines to a task's log, and wait until they are written.

        With `skip_duplicate`, nothing is appended if the end of the log already has this text.
        """
        await self.append_each({task: text}, skip_duplicate=skip_duplicate)

    async def append_each(self, texts: Mapping[TaskKey, str], *, skip_duplicate: bool) -> None:
        buffered = {task: bytes(self._buffer.pop(task, b"")) for task in texts}

        def write(task: TaskKey, text: str) -> bool:
            data = (text if text.endswith("\n") else text + "\n").encode("utf-8", "replace")
            return self._write(task, buffered[task], data, skip_duplicate=skip_duplicate)

        written = await self._thread.run(lambda: [one for one in texts.items() if write(*one)])
        self._bus.publish([TaskLogged(key=task, text=text) for task, text in written])
        self._notify_listener(texts)

    def append_buffered(self, task: TaskKey, line: str) -> None:
        """Append a line to a task's log soon, without waiting for the disk.

        Lines keep their order. Buffering lets a short task cost one write instead of three.
        """
        if self._closed or (task not in self._buffer and len(self._buffer) >= MAX_BUFFERED_TASKS):
            self._warn_lines_lost("too many lines wait for the disk")
            return
        self._buffer.setdefault(task, bytearray()).extend(f"{line}\n".encode())
        self._bus.publish([TaskLogged(key=task, text=line)])
        self._schedule_flush()

    def _schedule_flush(self) -> None:
        def flush() -> None:
            if not self._closed:
                self._flush(finished)

        def finished() -> None:
            self._flush_scheduled = False
            self._schedule_flush()  # More lines may have arrived while the disk was busy.

        if self._buffer and not self._flush_scheduled:
            self._flush_scheduled = True
            asyncio.get_running_loop().call_later(BUFFER_S, flush)

    def _flush(self, then: Callable[[], None] = lambda: None) -> None:
        """Make the writing thread write all buffered lines before anything that is queued later."""
        buffered, self._buffer = self._buffer, {}

        def write() -> None:
            had_space = False
            for task, data in buffered.items():
                had_space = self._write(task, b"", bytes(data), had_space=had_space)

        def written(_: asyncio.Future[None]) -> None:
            self._notify_listener(buffered)
            then()

        self._thread.run(write).add_done_callback(written)

    def _notify_listener(self, tasks: Collection[TaskKey]) -> None:
        for task in tasks:
            self._listener(log_part(task, self._period))

    def _write(
        self,
        task: TaskKey,
        buffered: bytes,
        data: bytes,
        *,
        skip_duplicate: bool = False,
        had_space: bool = False,
    ) -> bool:
        period = self._period
        path = self._files.part(log_part(task, period))
        try:
            if self._prepared_folders.get(task.job) != period:
                path.parent.mkdir(parents=True, exist_ok=True)
                self._prepared_folders[task.job] = period
            searched_bytes = DUPLICATE_SEARCH_BYTES + len(data)
            if skip_duplicate and data in self._last_bytes(task, searched_bytes):
                data = b""
            store.append(path, buffered + data, had_space=had_space)
        except OSError as error:
            self._warn_lines_lost(error)
            self._prepared_folders.pop(task.job, None)
            return False
        self._write_failed = False
        return bool(data)

    def _last_bytes(self, task: TaskKey, count: int) -> bytes:
        return last_bytes(self._files.log_paths(task), count)

    def _warn_lines_lost(self, why: object) -> None:
        if not self._write_failed:
            log.warning("task logs lose lines: %s", why)
        self._write_failed = True

    async def tail(self, task: TaskKey) -> bytes | None:
        """Return the whole lines in the log's last 2048 bytes; None if there is no log."""
        self._flush()
        data = await self._thread.run(lambda: self._last_bytes(task, TAIL_BYTES + 1))
        if not data:
            return None
        if len(data) <= TAIL_BYTES:
            return data
        first_line, line_end, rest = data[1:].partition(b"\n")
        if line_end and rest:
            return rest
        return first_line.lstrip(UTF8_CONTINUED) + line_end

    async def size(self, task: TaskKey) -> int:
        self._flush()
        return await self._thread.run(lambda: sum(map(size_of, self._files.log_paths(task))))

    async def delete_job(self, job: JobId) -> None:
        """Delete all files of a job; warn about those that cannot be deleted."""
        self._flush()
        folder = self._files.folder(job)
        moved = folder.with_name(f"{folder.name}.deleted")
        await asyncio.to_thread(_delete, moved)  # A killed process may have left this folder.
        await self._thread.run(lambda: self._move_aside(job, folder, moved))
        # Deleting may take long, so it does not happen in the thread that writes the other logs.
        await asyncio.to_thread(_delete, moved)

    def _move_aside(self, job: JobId, folder: Path, moved: Path) -> None:
        self._prepared_folders.pop(job, None)
        try:
            replace(folder, moved)
        except FileNotFoundError:
            return
        except OSError:
            _delete(folder)

    async def close(self) -> None:
        self._flush()
        self._closed = True
        await super().close()


def _delete(folder: Path) -> None:
    try:
        # The folder needs no marker file to be deleted, as the farm's tables prove that it is a
        # job's.
        delete_tree(folder, has_other_record=True)
        folder.parent.rmdir()
    except FileNotFoundError:
        return
    except OSError as error:
        if folder.exists():
            log.warning("cannot delete all files of a deleted job in %s: %s", folder, error)


class LogRange(NamedTuple):
    """A range of bytes in a log, counted over all its parts."""

    start: int
    stop: int


def attempt_marker(attempt: AttemptId) -> str:
    """Return the end of the line that marks the start of an attempt."""
    return f"[attempt {format_id(attempt)}]"


def find_attempt(paths: Sequence[Path], sizes: Sequence[int], attempt: AttemptId) -> list[LogRange]:
    """Return the byte ranges of a task's log that belong to one attempt.

    After a split of the farm, another attempt may lie between these ranges. Each file of `paths` is
    read only up to its size in `sizes`, as text may be added meanwhile.
    """
    wanted = format_id(attempt).encode()
    sections, start, at = [], None, 0
    for path, size in zip(paths, sizes, strict=True):
        end = at + size
        with path.open("rb") as file:
            while at < end and (line := file.readline(min(_MAX_LINE, end - at))):
                if b"[attempt " in line and (marker := _MARK.fullmatch(line)):
                    if marker[1] == wanted:
                        start = at if start is None else start
                    elif start is not None:
                        sections.append(LogRange(start, at))
                        start = None
                at += len(line)
        at = end
    return sections if start is None else [*sections, LogRange(start, at)]


def search_logs(
    files: ArtifactFolder,
    job: JobId,
    text: str,
    after: int = 0,
    most_bytes: int = MAX_SEARCHED_BYTES,
) -> SaidInLogs:
    """Search this disk's logs of a job, starting after the task with number `after`. Blocks.

    Only plain text is supported: a bad pattern could keep a node busy for hours.
    """
    wanted = text.encode().lower()
    result = SaidInLogs(job_id=format_id(job), tasks=[], logs=0, size_bytes=0)
    budget = most_bytes
    for no, parts in sorted(_logs(files, job).items()):
        if no <= after:
            continue
        if budget <= 0:
            result.next = str(after)
            break
        if (match := _search_log(files, TaskKey(job, no), parts, wanted)) is not None:
            result.tasks.append(match)
        size = sum(stored.size for stored in parts)
        result.logs += 1
        result.size_bytes += size
        budget -= size + FILE_OPEN_COST_BYTES
        after = no
    return result


def _logs(files: ArtifactFolder, job: JobId) -> dict[int, list[StoredPart]]:
    """Return the parts of all logs that exist here, in order, by task number."""
    logs: dict[int, list[StoredPart]] = {}
    for stored in files.all_parts(job):
        name = stored.part.name.rpartition("/")[2]
        task = ids.parse_task_id(name.removeprefix("task-").removesuffix(".txt"))
        if task is not None:
            logs.setdefault(task.no, []).append(stored)
    return logs


def _search_log(
    files: ArtifactFolder, task: TaskKey, parts: list[StoredPart], wanted: bytes
) -> TaskSaid | None:
    count = first_match = part_start = 0
    line = b""
    for stored in parts:
        for piece_start, piece in _pieces(files.part(stored.part), stored.size):
            for start, end in _lines_with(wanted, piece):
                if not count:
                    first_match = part_start + piece_start + start
                    line = piece[start : min(end, start + MAX_SHOWN)]
                count += 1
        part_start += stored.size
    if not count:
        return None
    shown = line.decode("utf-8", "replace").rstrip("\r")
    return TaskSaid(
        task_id=ids.format_task_id(task), no=task.no, count=count, at=first_match, line=shown
    )


def _pieces(path: Path, size: int) -> Iterator[tuple[int, bytes]]:
    """Yield a file's first `size` bytes in pieces of whole lines, each with its offset."""
    at, tail = 0, b""
    # The file is missing if its job was deleted meanwhile.
    with suppress(FileNotFoundError), path.open("rb") as file:
        while data := file.read(min(PIECE_BYTES, size - at - len(tail))):
            complete, end, tail = (tail + data).rpartition(b"\n")
            if end:
                yield at, complete
                at += len(complete) + 1
    if tail:
        yield at, tail


def _lines_with(wanted: bytes, piece: bytes) -> Iterator[tuple[int, int]]:
    """Yield the start and end of each line that contains the text, ignoring case."""
    lowered = piece.lower()
    match = lowered.find(wanted)
    while match >= 0:
        end = lowered.find(b"\n", match)
        end = len(lowered) if end < 0 else end
        yield lowered.rfind(b"\n", 0, match) + 1, end
        match = lowered.find(wanted, end)
