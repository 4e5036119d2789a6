"""Collect a run's log lines and progress, and send them to the farm in order, many at a time.

Writing a line does not wait for the farm, unless a million characters are waiting. Then the program
is slowed down, so that the memory does not fill up. If the farm cannot be reached, the outbox takes
everything at the speed of the disk.

Of a log that becomes too long, only the beginning, the end and some lines of each minute are sent,
so that no program can fill the disks of the farm.
"""

import asyncio
import logging
import math
import sqlite3
from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from itertools import groupby
from operator import itemgetter
from pathlib import Path
from typing import Any, Final, Self

import msgspec
from msgspec import UNSET

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.clock import now_ms, steady_s, wait_for
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import OutputFile, ReturnCause
from flamenco_p2p.farm.holds import HoldReport
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.kept_scenes import SceneReport
from flamenco_p2p.rules.activities import completed_activity, error_text, failed_activity
from flamenco_p2p.store.local.outbox import OutboxStore, StoredUpdate, Update
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE
from flamenco_p2p.wire.tasks import BatchTask

log = logging.getLogger(__name__)

_LOG_DELAY_S: Final = 2.0  # A task that ends sooner sends its log lines with its final report.
_STEP_DELAY_S: Final = 1.0
_FRAME_DELAY_S: Final = 3.0  # No progress is reported for frames that render faster than this.

# The following sizes are in characters.
_SEND_AT_SIZE: Final = 10 * 1024  # If more of the log is waiting, it is sent at once.
_LARGEST_CHUNK: Final = 32 * 1024  # In JSON, a character may take six bytes of a limited request.
_MAX_WAITING: Final = 1024 * 1024
_LONG_LOG: Final = 4 * 1024 * 1024  # A log is sent in full up to this size.
_LONG_LOG_END: Final = 256 * 1024
_SAMPLE: Final = 8 * 1024

_SAMPLE_EVERY_S: Final = 60.0

_FIRST_PAUSE_S: Final = 0.5
_MAX_PAUSE_S: Final = 10.0
_MAX_SERVER_ERRORS: Final = 5
"""After a report has caused this many server errors, later reports no longer wait behind it."""

_MAX_KEPT: Final = 10_000
"""With more reports than this on disk, log lines are dropped, so that the disk does not fill up."""


class TaskReassigned(Exception):
    """The farm does not accept this run's reports: another worker has the task."""


@dataclass(eq=False)
class TaskReports:
    """Collects the log, the progress and the result of one run, and sends them to the farm.

    `send_pending` must run concurrently with the other calls, and ends after `close`.
    """

    _task: str
    _attempt: str | None
    _send: Callable[[Update], Awaitable[DeliveryResult]]
    _send_or_drop: Callable[[Update], Awaitable[None]]  # This sends short-lived progress reports.
    # The next lines go to the log of this task of the batch; with None, to the first task's.
    log_of: BatchTask | None = None

    def __post_init__(self) -> None:
        self._files: Sequence[OutputFile] = ()
        self._lines: list[tuple[BatchTask | None, str]] = []
        self._begun_logs: set[int] = set()
        self._size = self._size_sent = 0  # These count characters of log lines.
        self._left_out = 0  # This counts the lines dropped since the last line that was sent.
        self._steps = self._steps_sent = 0
        self._lines_due = self._steps_due = 0.0
        self._frame: FrameProgress | None = None
        self._frame_due = steady_s() + _FRAME_DELAY_S
        self._closed = False
        self._changed = asyncio.Event()
        self._has_room = asyncio.Event()
        self._has_room.set()

    async def started(self) -> None:
        body = {"activity": "Started", "taskStatus": "active"}
        if await self._report(body) is DeliveryResult.REFUSED:
            raise TaskReassigned

    async def completed(self, result: Mapping[str, object], **more: object) -> None:
        """Report that the task is completed. Raises `TaskReassigned`.

        `result` comes from `completion_fields`. `more` adds further fields, unless they are empty.
        """
        body = {name: value for name, value in more.items() if value}
        await self._report_end({**result, **body, "taskStatus": "completed"})

    async def report_files(self, files: Sequence[OutputFile]) -> None:
        """Report the results of a job whose files the farm copies. Raises `TaskReassigned`.

        The last of the files are held back, and sent with the end of the task.
        """
        while len(files) > MAX_AT_ONCE:
            await self._report({"files": files[:MAX_AT_ONCE]})
            files = files[MAX_AT_ONCE:]
        self._files = files

    async def report_requeued(self, why: str, cause: ReturnCause | None) -> None:
        """Report that this machine cannot run the task now, although the task is fine."""
        body = {"activity": why, "log": why, "taskStatus": "queued"}
        await self._report_end(body | ({"cause": cause} if cause else {}))

    async def report_activity(self, activity: str) -> None:
        """Report the present activity in a sentence, also in the log. Raises `TaskReassigned`."""
        await self._report({"activity": activity, "log": f"{activity}\n"})

    async def failed(self, error: Notice, needs: DeviceNeed | None = None) -> None:
        """Report that the task has failed. Raises `TaskReassigned`.

        `needs` names the devices that this machine lacks, if that is the reason.
        """
        text = failed_activity(error_text(error))
        body: dict[str, Any] = {"activity": text, "log": text, "taskStatus": "failed"}
        await self._report_end(body | {"error": error} | ({"needs": needs} if needs else {}))

    async def log(self, line: str) -> None:
        await self._has_room.wait()
        if not self._lines:
            self._lines_due = steady_s() + (_SAMPLE_EVERY_S if self._is_long else _LOG_DELAY_S)
            self._changed.set()
        self._lines.append((self.log_of, line))
        self._size += len(line) + 1
        if self._is_long:
            if self._size > 2 * _LONG_LOG_END:
                self._leave_out_all_but(_LONG_LOG_END)
            return
        if self._size > _SEND_AT_SIZE:
            self._changed.set()
        if self._size > _MAX_WAITING:
            self._has_room.clear()

    @property
    def _is_long(self) -> bool:
        return self._size_sent > _LONG_LOG

    def _leave_out_all_but(self, size: int) -> None:
        """Leave out the oldest lines until no more than `size` characters wait."""
        first = 0
        while self._size > size and first < len(self._lines):
            self._size -= len(self._lines[first][1]) + 1
            first += 1
        del self._lines[:first]
        self._left_out += first

    def step(self) -> None:
        """Add a unit of progress. If the task ends soon, the final report includes it."""
        if self._steps == self._steps_sent:
            self._steps_due = max(self._steps_due, steady_s() + _STEP_DELAY_S)
        self._steps += 1
        self._frame, self._frame_due = None, steady_s() + _FRAME_DELAY_S
        self._changed.set()

    def frame_progress(self, progress: FrameProgress) -> None:
        if progress.compiles:  # With filled caches, this is over before it is due.
            self._frame_due = steady_s() + _FRAME_DELAY_S
        if self._frame is None:  # Otherwise the sender already waits until a report is due.
            self._changed.set()
        self._frame = progress

    def close(self) -> None:
        """Stop `send_pending`. What is still unsent goes out with the task's final report."""
        self._closed = True
        self._changed.set()

    async def send_pending(self) -> None:
        """Send reports when they are due, until closed. Raises `TaskReassigned`."""
        while True:
            unsent_steps = self._steps > self._steps_sent
            if self._closed and not self._full():
                return
            now = steady_s()
            if self._lines and (self._full() or now >= self._lines_due):
                if self._is_long:
                    self._leave_out_all_but(_LONG_LOG_END if self._closed else _SAMPLE)
                await self._report(self._next_chunk())
            elif unsent_steps and now >= self._steps_due:
                self._steps_sent = self._steps
                self._steps_due = now + _STEP_DELAY_S
                await self._report({"activity": "Progress", "steps_completed": self._steps})
            elif self._frame is not None and now >= self._frame_due:
                await self._report_frame(self._frame)
            else:
                await self._wait(now)

    async def _wait(self, now: float) -> None:
        """Wait until a report is due or there is something new."""
        due = [self._lines_due] if self._lines else []
        if self._steps > self._steps_sent:
            due.append(self._steps_due)
        if self._frame is not None:
            due.append(self._frame_due)
        await wait_for(self._changed, min(due) - now if due else None)
        self._changed.clear()

    async def _report_frame(self, frame: FrameProgress) -> None:
        self._frame, self._frame_due = None, steady_s() + _FRAME_DELAY_S
        left = "" if frame.left_s is None else f", {describe_duration(1000 * frame.left_s)} left"
        activity = f"{frame.done:.0%} of a frame{left}"
        if frame.is_evaluating is not UNSET:
            activity = "Evaluating earlier frames" if frame.is_evaluating else "Rendering a frame"
        body: dict[str, object] = {"activity": activity, "frame": frame}
        if frame.compiles:
            activity = f"Compiling {frame.compiles}"
            body |= {"activity": activity, "log": f"{activity}, which can take minutes.\n"}
        # Repeat the number of completed steps: after a split of the farm, the manager may be new.
        if self._steps_sent:
            body["steps_completed"] = self._steps_sent
        await self._send_or_drop(self._update(body, final=False))

    def _full(self) -> bool:
        return self._size > _SEND_AT_SIZE and (self._closed or not self._is_long)

    def _next_chunk(self) -> dict[str, Any]:
        """Return the oldest lines as fields of a report."""
        taken, size = 0, 0
        while taken < len(self._lines) and size < _LARGEST_CHUNK:
            size += len(self._lines[taken][1]) + 1
            taken += 1
        chunk = self._lines[:taken]
        if self._left_out:
            note = f"({self._left_out:,} lines are left out: the log is too long.)"
            chunk.insert(0, (chunk[0][0] if chunk else None, note))
            self._left_out = 0
        del self._lines[:taken]
        self._size -= size
        self._size_sent += size
        if self._size <= _MAX_WAITING:
            self._has_room.set()
        fields: dict[str, Any] = {}
        for task, lines in groupby(chunk, key=itemgetter(0)):
            text = "".join(f"{line}\n" for _, line in lines)
            if task is None:
                fields["log"] = fields.get("log", "") + text
            else:
                attempt = "" if task.task in self._begun_logs else task.attempt
                self._begun_logs.add(task.task)
                part = {"task": task.task, "attempt": attempt, "log": text}
                fields.setdefault("batch_logs", []).append(part)
        return fields

    async def _report_end(self, body: dict[str, Any]) -> None:
        """Report the end of the task, together with the last lines, steps and files."""
        if self._steps > self._steps_sent:
            body["steps_completed"] = self._steps
        if self._lines:
            chunk = self._next_chunk()
            body = body | chunk | {"log": chunk.get("log", "") + body.get("log", "")}
        if self._files:
            body["files"] = self._files
        await self._report(body, final=True)

    async def _report(self, body: dict[str, Any], *, final: bool = False) -> DeliveryResult:
        result = await self._send(self._update(body, final=final))
        if result is DeliveryResult.REASSIGNED:
            raise TaskReassigned
        return result

    def _update(self, body: dict[str, Any], *, final: bool) -> Update:
        if self._attempt is not None:
            body["attempt"] = self._attempt
        return Update(self._task, _json(body), final=final)


def completion_fields(
    peak_bytes: int,
    remarks: Sequence[Notice],
    times: TaskTimes | None,
    holds: HoldReport,
    kept_scene: SceneReport | None = None,
) -> dict[str, object]:
    """Return the facts of a completed task as fields of a report. `times` is None if unknown."""
    message = completed_activity(peak_bytes, times, remarks)
    optional = {"notices": [one.worded() for one in remarks], "times": times}
    shortcuts = {"holds": holds, "kept_scene": kept_scene}
    given = {name: value for name, value in (optional | shortcuts).items() if value}
    return {"activity": message, "memory_bytes": peak_bytes, **given}


def _json(body: dict[str, Any]) -> bytes:
    try:
        return msgspec.json.encode(body)
    except UnicodeEncodeError:  # An unusual file name, for example, may contain a lone surrogate.
        return msgspec.json.encode(_replace_surrogates(body))


def _replace_surrogates(value: Any) -> Any:
    match value:
        case str():
            return value.encode("utf-8", "replace").decode()
        case list() | tuple():
            return [_replace_surrogates(one) for one in value]
        case dict():
            return {name: _replace_surrogates(one) for name, one in value.items()}
        case _:
            return value


class DeliveryResult(Enum):
    DELIVERED = "delivered"
    KEPT = "kept"  # The report is on disk, and will be sent later.
    REASSIGNED = "reassigned"  # The task is no longer this worker's.
    REFUSED = "refused"  # The farm will never accept the report.
    LOST = "lost"  # The report is neither sent nor on disk. A final report is never lost.


class _RetryReason(Enum):
    NO_ANSWER = "no answer"
    FAULT = "fault"  # The farm had an error, and the same report may fail again.


class Outbox:
    """Delivers reports to the farm in order, and loses no important one. Use it with `async with`.

    A report is sent at once. If the farm does not answer, or fails itself, the report is kept on
    disk and sent again later, and newer ones wait behind it. The end of a run is on disk before it
    is first sent, and stays there until the farm has accepted or refused it.
    """

    def __init__(self, path: Path, post: Callable[[str, bytes], Awaitable[None]]) -> None:
        """`post` sends one report (task, JSON body) and raises what a `WorkerClient` raises."""
        self._path = path
        self._post = post
        self._lock = asyncio.Lock()
        self._tasks = asyncio.TaskGroup()
        self._running: set[asyncio.Task[Any]] = set()
        self._waiting = 0  # This counts the reports on disk.
        self.waiting_since_s = 0.0
        """The Unix time since which reports have waited on disk.

        It is 0 if they are left from before this program started, and `inf` if none are waiting.
        """
        # These are the id of the first report on disk, and the number of its server errors.
        self._tried, self._faults = 0, 0
        self._has_waiting = asyncio.Event()
        self._flush_requested = asyncio.Event()
        self._empty = asyncio.Event()

    async def __aenter__(self) -> Self:
        self._store = await OutboxStore.open(self._path)
        try:
            self._add_waiting(await self._store.count())
        except BaseException:
            await self._store.close()
            raise
        await self._tasks.__aenter__()
        _ = self._run(self._delivery_loop())
        return self

    async def __aexit__(self, *error: Any) -> None:
        try:
            for task in self._running:
                task.cancel()
            await self._tasks.__aexit__(*error)
        finally:
            await self._store.close()

    async def send(self, update: Update) -> DeliveryResult:
        """Deliver a report, or keep it for later. Continues even if the caller is cancelled."""
        return await asyncio.shield(self._run(self._send(update)))

    async def send_or_drop(self, update: Update) -> None:
        """Try once to send a report that is worthless later; drop it if others are waiting."""
        if not self._waiting:
            _ = await asyncio.shield(self._run(self._try(update, again=False)))

    async def flush(self) -> None:
        """Try to deliver everything now; return when nothing is left."""
        async with self._lock:
            self._flush_requested.set()
        await self._empty.wait()

    async def begin_run(self, run: str) -> tuple[frozenset[str], int]:
        """Record that an attempt at a task begins, perhaps again after a crash.

        Returns the files that it had finished before, and how often it has begun.
        """
        try:
            files, times = await self._store.begin_run(run)
        except sqlite3.Error as error:
            log.warning("cannot read which files run %s had finished: %s", run, error)
            return frozenset(), 1
        return frozenset(files), times

    async def add_finished_file(self, run: str, path: str) -> None:
        """Remember a finished file for `begin_run`."""
        try:
            await self._store.add_finished_file(run, path)
        except sqlite3.Error as error:
            log.warning("cannot remember that %s is finished: %s", path, error)

    def _run[T](self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        task = self._tasks.create_task(work)
        self._running.add(task)
        task.add_done_callback(self._running.discard)
        return task

    async def _send(self, update: Update) -> DeliveryResult:
        async with self._lock:
            while True:
                result = await self._send_or_keep(update)
                if result is not DeliveryResult.LOST or not update.final:
                    return result
                # Neither the farm nor the disk took the final report, so the next task must wait.
                await asyncio.sleep(_MAX_PAUSE_S)

    async def _send_or_keep(self, update: Update) -> DeliveryResult:
        if self._waiting:
            return self._queued(await self._keep(update))
        # Store the end of a run before sending it; if the disk is full, only send it.
        kept_id = await self._keep(update, may_have_arrived=True) if update.final else None
        try:
            outcome = await self._try(update, again=False)
        except asyncio.CancelledError:
            # This program is ending, so store the report to be sent after its next start.
            if kept_id is None:
                await self._keep(update, may_have_arrived=True)
            raise
        if isinstance(outcome, DeliveryResult):
            if kept_id is not None:
                with suppress(sqlite3.Error):  # At worst, the farm gets the report twice.
                    await self._store.remove(kept_id)
            return outcome
        if kept_id is None:
            kept_id = await self._keep(update, may_have_arrived=True)
        return self._queued(kept_id)

    async def _keep(self, update: Update, *, may_have_arrived: bool = False) -> int | None:
        if self._waiting >= _MAX_KEPT and not update.final:
            log.debug("too many reports are waiting: one about task %s is lost", update.task)
            return None
        try:
            return await self._store.append(update, may_have_arrived=may_have_arrived)
        except sqlite3.Error as error:
            log.error("a report about task %s cannot be stored: %s", update.task, error)
            return None

    def _queued(self, kept_id: int | None) -> DeliveryResult:
        if kept_id is None:
            return DeliveryResult.LOST
        self._add_waiting(1)
        return DeliveryResult.KEPT

    def _add_waiting(self, more: int) -> None:
        self._waiting += more
        if not self._waiting:
            self.waiting_since_s = math.inf
        elif self.waiting_since_s == math.inf:
            self.waiting_since_s = now_ms() / 1000
        (self._has_waiting if self._waiting else self._empty).set()
        (self._empty if self._waiting else self._has_waiting).clear()

    async def _delivery_loop(self) -> None:
        pause_s = _FIRST_PAUSE_S
        while True:
            await self._has_waiting.wait()
            try:
                delivered = await self._deliver_first()
            except sqlite3.Error as error:
                log.error("%s cannot be read at present: %s", self._path, error)
                delivered = False
            if delivered:
                pause_s = _FIRST_PAUSE_S
            elif await wait_for(self._flush_requested, pause_s):
                self._flush_requested.clear()
                pause_s = _FIRST_PAUSE_S
            else:
                pause_s = min(pause_s * 2, _MAX_PAUSE_S)

    async def _deliver_first(self) -> bool:
        """Send the first report on disk; return whether it is done."""
        kept = await self._store.first()
        if kept is None:
            self._add_waiting(-self._waiting)
            return True
        again = kept.may_have_arrived or kept.id == self._tried
        if kept.id != self._tried:
            self._tried, self._faults = kept.id, 0
        outcome = await self._try(kept.update, again=again)
        if outcome is _RetryReason.FAULT:
            self._faults += 1
            if self._faults >= _MAX_SERVER_ERRORS:
                return await self._postpone_or_drop(kept)
        if not isinstance(outcome, DeliveryResult):
            return False
        await self._forget(kept)
        return True

    async def _postpone_or_drop(self, kept: StoredUpdate) -> bool:
        """Unblock the queue: move a failing final report to its end, or drop any other report."""
        if kept.update.final:
            await self._store.move_to_end(kept.id)
            return False
        log.warning(
            "a report about task %s was dropped, as the farm cannot process it", kept.update.task
        )
        await self._forget(kept)
        return True

    async def _forget(self, kept: StoredUpdate) -> None:
        await self._store.remove(kept.id)
        self._add_waiting(-1)

    async def _try(self, update: Update, *, again: bool) -> DeliveryResult | _RetryReason:
        body = _mark_redelivered(update.body) if again else update.body
        try:
            await self._post(update.task, body)
        except FarmSaid as error:
            return self._refusal(update, error)
        except FarmError as error:
            log.debug("a report about task %s has to wait: %s", update.task, error)
            return _RetryReason.NO_ANSWER
        return DeliveryResult.DELIVERED

    def _refusal(self, update: Update, error: FarmSaid) -> DeliveryResult | _RetryReason:
        status = error.answered
        if status == 409:
            log.info("task %s is no longer this worker's: %s", update.task, error.message)
            return DeliveryResult.REASSIGNED
        if status == 503:
            return _RetryReason.NO_ANSWER
        is_final = status in (400, 404) if update.final else 400 <= status < 500
        log.warning(
            "a report about task %s was refused (%d): %s", update.task, status, error.message
        )
        return DeliveryResult.REFUSED if is_final else _RetryReason.FAULT


def _mark_redelivered(body: bytes) -> bytes:
    """Mark a report whose log lines the farm may already have. Other fields are safe to repeat."""
    update = msgspec.json.decode(body, type=dict[str, Any])
    if update.keys().isdisjoint(("log", "batch_logs")):
        return body
    return msgspec.json.encode({**update, "redelivered": True})
