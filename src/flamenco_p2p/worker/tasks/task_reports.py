"""Collect a run's log lines and progress, and send them to the farm in order and in batches.

Writing a line does not wait for the farm, unless a million characters are waiting. Then the program
is slowed down, so that the memory does not fill up. If the farm cannot be reached, the outbox takes
everything at the speed of the disk.

Of a log that becomes too long, only the beginning, the end and some lines of each minute are sent,
so that no program can fill the disks of the farm.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from itertools import groupby
from operator import itemgetter
from typing import Any, Final

import msgspec

from flamenco_p2p.clock import steady_s, wait_for
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import OutputFile, StorageUnfit
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.rules.units import describe_duration
from flamenco_p2p.store.local import Update
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE
from flamenco_p2p.wire.jobs.tasks import BatchTask, completion_message
from flamenco_p2p.worker.outbox import DeliveryResult

_LOG_DELAY_S: Final = 2.0  # a task that ends before sends its lines with its end
_STEP_DELAY_S: Final = 1.0
_FRAME_DELAY_S: Final = 3.0  # frames that render faster have no progress

# In characters.
_SEND_AT_SIZE: Final = 10 * 1024  # with more than this, send at once
_LARGEST_CHUNK: Final = 32 * 1024  # each may take six bytes in JSON, and bodies are limited
_MAX_WAITING: Final = 1024 * 1024
_LONG_LOG: Final = 4 * 1024 * 1024  # this much is sent in full
_LONG_LOG_END: Final = 256 * 1024
_SAMPLE: Final = 8 * 1024

_SAMPLE_EVERY_S: Final = 60.0


class TaskReassigned(Exception):
    """The farm does not accept this run's reports: another worker has the task."""


class TaskReports:
    """The reports of one run. `send_pending` must run beside the calls, and ends after `close`."""

    def __init__(
        self,
        task: str,
        attempt: str | None,
        send: Callable[[Update], Awaitable[DeliveryResult]],
        send_or_drop: Callable[[Update], Awaitable[None]],
    ) -> None:
        """`send_or_drop`: for reports that are worthless later."""
        self._task = task
        self._attempt = attempt
        self._send = send
        self._send_or_drop = send_or_drop
        self._files: Sequence[OutputFile] = ()
        self._lines: list[tuple[BatchTask | None, str]] = []  # None: of this task
        self._log_of: BatchTask | None = None
        self._begun_logs: set[int] = set()
        self._size = 0  # of the lines, in characters
        self._size_sent = 0
        self._left_out = 0  # lines since the last one that was sent
        self._lines_due = 0.0
        self._steps = 0
        self._steps_sent = 0
        self._steps_due = 0.0
        self._frame: FrameProgress | None = None
        self._frame_due = steady_s() + _FRAME_DELAY_S
        self._closed = False
        self._changed = asyncio.Event()
        self._has_room = asyncio.Event()
        self._has_room.set()

    async def started(self) -> None:
        """Report the start. Raises `TaskReassigned`."""
        body = {"activity": "Started", "taskStatus": "active"}
        if await self._report(body) is DeliveryResult.REFUSED:
            raise TaskReassigned

    async def completed(self, result: Mapping[str, object], **more: object) -> None:
        """Report that the task is completed. Raises `TaskReassigned`.

        `result`: see `completion_fields`. `more`: other fields of the report, unless empty.
        """
        body = {name: value for name, value in more.items() if value}
        await self._report_end({**result, **body, "taskStatus": "completed"})

    async def compared(self, sentence: str, gain: float | None) -> None:
        """Report the end of a comparison. Raises `TaskReassigned`.

        With this status, a manager that has forgotten the comparison changes nothing.
        """
        body = {"activity": sentence, "taskStatus": "queued"}
        await self._report_end(body if gain is None else body | {"gain": gain})

    async def report_files(self, files: Sequence[OutputFile]) -> None:
        """Report the results of a job whose files the farm copies. Raises `TaskReassigned`.

        The last ones are sent with the end of the task.
        """
        while len(files) > MAX_AT_ONCE:
            await self._report({"files": files[:MAX_AT_ONCE]})
            files = files[MAX_AT_ONCE:]
        self._files = files

    async def report_requeued(self, why: BaseException) -> None:
        """Report that this machine cannot run the task now, although the task is fine."""
        body = {"activity": str(why), "log": str(why), "taskStatus": "queued"}
        if isinstance(why.__cause__, StorageUnfit):
            body["cause"] = why.__cause__.cause
        await self._report_end(body)

    async def report_activity(self, activity: str) -> None:
        """Report the present activity in a sentence, also in the log. Raises `TaskReassigned`."""
        await self._report({"activity": activity, "log": f"{activity}\n"})

    async def failed(self, why: str, needs: DeviceNeed | None = None) -> None:
        """Report that the task has failed. Raises `TaskReassigned`.

        `needs`: the devices that are missing on this machine, if that is the reason.
        """
        text = f"Failed: {why}"
        body: dict[str, Any] = {"activity": text, "log": text, "taskStatus": "failed"}
        if needs is not None:
            body["needs"] = needs
        await self._report_end(body)

    def log_into(self, task: BatchTask | None) -> None:
        """Let the following lines belong to another task of the batch; None: to this one."""
        self._log_of = task

    async def log(self, line: str) -> None:
        """Add a line to the task's log."""
        await self._has_room.wait()
        if not self._lines:
            self._lines_due = steady_s() + (_SAMPLE_EVERY_S if self._is_long else _LOG_DELAY_S)
            self._changed.set()
        self._lines.append((self._log_of, line))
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
        """Add a unit of progress. It is not sent alone if the task ends soon."""
        if self._steps == self._steps_sent:
            self._steps_due = max(self._steps_due, steady_s() + _STEP_DELAY_S)
        self._steps += 1
        self._frame, self._frame_due = None, steady_s() + _FRAME_DELAY_S
        self._changed.set()

    def frame_progress(self, progress: FrameProgress) -> None:
        """Note how far the present frame is."""
        self._frame = progress
        if steady_s() >= self._frame_due:
            self._changed.set()

    def close(self) -> None:
        """Stop `send_pending`. The end of the task is sent with what is left then."""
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
        await wait_for(self._changed, min(due) - now if due else None)
        self._changed.clear()

    async def _report_frame(self, frame: FrameProgress) -> None:
        self._frame, self._frame_due = None, steady_s() + _FRAME_DELAY_S
        left = "" if frame.left_s is None else f", {describe_duration(1000 * frame.left_s)} left"
        body = {"activity": f"{frame.done:.0%} of a frame{left}", "frame": frame}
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
                fields.setdefault("batch_logs", []).append(self._batch_log(task, text))
        return fields

    def _batch_log(self, task: BatchTask, text: str) -> dict[str, Any]:
        attempt = "" if task.task in self._begun_logs else task.attempt
        self._begun_logs.add(task.task)
        return {"task": task.task, "attempt": attempt, "log": text}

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
    peak_bytes: int, remarks: Sequence[str], times: TaskTimes | None
) -> dict[str, object]:
    """Return the facts of a completed task as fields of a report. `times`: None if unknown."""
    message = completion_message(peak_bytes, remarks)
    fields: dict[str, object] = {"activity": message, "memory_bytes": peak_bytes}
    return fields | ({"remarks": remarks} if remarks else {}) | ({"times": times} if times else {})


def _json(body: dict[str, Any]) -> bytes:
    try:
        return msgspec.json.encode(body)
    except UnicodeEncodeError:  # half a character, for example from an unusual file name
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
