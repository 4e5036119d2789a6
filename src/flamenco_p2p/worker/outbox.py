"""Deliver the worker's reports to the farm, in order and without losing important ones.

A report is sent at once. If the farm does not answer, or fails itself, the report is kept on disk
and sent again later, and newer ones wait behind it. The farm's answer 409 means that the task is no
longer this worker's.

The end of a run is on disk before it is first sent, and stays there until the farm has accepted or
refused it.
"""

from __future__ import annotations

import asyncio
import logging
import math
import sqlite3
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from enum import Enum
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self, TypeVar

import msgspec

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.clock import now_ms, wait_for
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.store.local import OutboxStore, StoredUpdate, Update

log = logging.getLogger(__name__)

_FIRST_PAUSE_S: Final = 0.5
_MAX_PAUSE_S: Final = 10.0
_MAX_SERVER_ERRORS: Final = 5
"""After so many errors of the farm (500) for one report, the next reports no longer wait for it."""

_MAX_KEPT: Final = 10_000
"""With more reports than this on disk, log lines are dropped, so that the disk does not fill up."""

T = TypeVar("T")


class DeliveryResult(Enum):
    """The result of sending a report."""

    DELIVERED = "delivered"
    KEPT = "kept"  # on disk, to be sent later
    REASSIGNED = "reassigned"  # the task is no longer this worker's
    REFUSED = "refused"  # the farm will never accept it
    LOST = "lost"  # neither sent nor on disk; never the end of a run


class _RetryReason(Enum):
    NO_ANSWER = "no answer"
    FAULT = "fault"  # an error of the farm; the same report may fail again


class Outbox:
    """Delivers reports in the background, inside `async with`."""

    def __init__(self, path: Path, post: Callable[[str, bytes], Awaitable[None]]) -> None:
        """`post` sends one report (task, JSON body) and raises what a `WorkerClient` raises."""
        self._path = path
        self._post = post
        self._lock = asyncio.Lock()
        self._tasks = asyncio.TaskGroup()
        self._running: set[asyncio.Task[Any]] = set()
        self._waiting = 0  # reports on disk
        self.waiting_since_s = 0.0
        """Since when reports wait, in seconds since 1970. 0: since an earlier run. `inf`: none."""
        self._tried, self._faults = 0, 0  # id of the first report on disk, and its server errors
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

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        try:
            for task in self._running:
                task.cancel()
            await self._tasks.__aexit__(kind, error, trace)
        finally:
            await self._store.close()

    async def send(self, update: Update) -> DeliveryResult:
        """Deliver a report, or keep it for later. Continues even if the caller is cancelled."""
        return await asyncio.shield(self._run(self._send(update)))

    async def send_or_drop(self, update: Update) -> None:
        """Send a report that is worthless later, if no other ones wait."""
        if not self._waiting:
            _ = await asyncio.shield(self._run(self._try(update, again=False)))

    async def flush(self) -> None:
        """Try to deliver everything now; return when nothing is left."""
        async with self._lock:
            self._flush_requested.set()
        await self._empty.wait()

    async def begin_run(self, run: str) -> tuple[frozenset[str], int]:
        """Return the files that this run had finished before the worker crashed.

        Also return how often it has begun by now.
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

    def _run(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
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
                # Neither the farm nor the disk took the end of this run: the next task must wait.
                await asyncio.sleep(_MAX_PAUSE_S)

    async def _send_or_keep(self, update: Update) -> DeliveryResult:
        if self._waiting:
            return DeliveryResult.LOST if await self._keep(update) is None else self._kept()
        # Store the end of a run before sending it; if the disk is full, only send it.
        kept_id = await self._keep(update, may_have_arrived=True) if update.final else None
        try:
            outcome = await self._try(update, again=False)
        except asyncio.CancelledError:  # this program is ending
            if kept_id is None:
                await self._keep(update, may_have_arrived=True)
            raise
        if isinstance(outcome, DeliveryResult):
            if kept_id is not None:
                with suppress(sqlite3.Error):  # then the farm gets it twice
                    await self._store.remove(kept_id)
            return outcome
        if kept_id is None:
            kept_id = await self._keep(update, may_have_arrived=True)
        return DeliveryResult.LOST if kept_id is None else self._kept()

    async def _keep(self, update: Update, *, may_have_arrived: bool = False) -> int | None:
        if self._waiting >= _MAX_KEPT and not update.final:
            log.debug("too many reports are waiting: one about task %s is lost", update.task)
            return None
        try:
            return await self._store.append(update, may_have_arrived=may_have_arrived)
        except sqlite3.Error as error:
            log.error("a report about task %s cannot be stored: %s", update.task, error)
            return None

    def _kept(self) -> DeliveryResult:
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
            if delivered or await self._wait_for_flush(pause_s):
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
        """Let the next reports pass one that the farm cannot process; drop a mere log."""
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

    async def _wait_for_flush(self, seconds: float) -> bool:
        requested = await wait_for(self._flush_requested, seconds)
        self._flush_requested.clear()
        return requested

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
        if error.answered == 409:
            log.info("task %s is no longer this worker's: %s", update.task, error.message)
            return DeliveryResult.REASSIGNED
        if error.answered == 503:
            return _RetryReason.NO_ANSWER
        is_final = error.answered in (400, 404) if update.final else 400 <= error.answered < 500
        log.warning(
            "a report about task %s was refused (%d): %s",
            update.task,
            error.answered,
            error.message,
        )
        return DeliveryResult.REFUSED if is_final else _RetryReason.FAULT


def _mark_redelivered(body: bytes) -> bytes:
    """Tell the farm that it may already have these log lines; other fields may be repeated."""
    update = msgspec.json.decode(body, type=dict[str, Any])
    if update.keys().isdisjoint(("log", "batch_logs")):
        return body
    return msgspec.json.encode({**update, "redelivered": True})
