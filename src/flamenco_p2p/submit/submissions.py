"""Run and track the submissions of this node.

A restart forgets all submissions. If a client then repeats its request with the same key,
the submission continues: stored files stay stored, and the farm makes no second job for a key.
"""

import asyncio
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, cast

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, FarmError, TemporarilyUnavailable, Unknown
from flamenco_p2p.common.protocol.scenes import SceneQuestion
from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.preflight import checked_blend
from flamenco_p2p.submit.shot_submissions import ShotsOrder, ShotsRun
from flamenco_p2p.submit.submission_run import EarlyScan, SubmissionRun, prepare
from flamenco_p2p.wire import submissions as wire

MAX_AT_ONCE: Final = 20
MAX_KEPT: Final = 200
UPDATE_EVERY_S: Final = 0.25


@dataclass(eq=False)
class _Entry:
    run: SubmissionRun
    task: asyncio.Task[None]
    last_sent: wire.Submission | None = None  # The client was last told this state.
    last_sent_s: float = -math.inf


class Submissions:
    """Starts and tracks submissions. It accepts them only while its method `run` is running."""

    def __init__(self, context: SubmissionContext) -> None:
        self.context = context
        self._entries: dict[str, _Entry] = {}
        self._shots: dict[str, ShotsRun] = {}
        # The Blender that was started in advance can read only one file at a time.
        self._reading = asyncio.Lock()
        self._group: asyncio.TaskGroup | None = None
        # This is the scan that was begun for the newest announced submission, with its .blend.
        self._prepared: tuple[str, asyncio.Task[EarlyScan | None]] | None = None
        # This prepares the search for changed frames. A submission may be announced twice.
        self._searching: asyncio.Task[None] | None = None

    async def run(self) -> None:
        """Host the tasks of all submissions. Cancelling this call cancels them, too."""
        async with asyncio.TaskGroup() as self._group:
            try:
                await asyncio.Event().wait()
            finally:
                self._group = None
                for entry in self._entries.values():
                    entry.task.cancel()

    @property
    def is_busy(self) -> bool:
        is_over = all(entry.run.is_over for entry in self._entries.values())
        return not (is_over and all(run.task.done() for run in self._shots.values()))

    def begin_shots(self, order: ShotsOrder) -> ShotsRun:
        """Start to submit an order's .blend files, or return the running submission of its id."""
        if order.id not in self._shots:
            group = self._accept(sum(not run.task.done() for run in self._shots.values()))
            for old in [key for key, run in self._shots.items() if run.task.done()][:-MAX_KEPT]:
                del self._shots[old]
            self._shots[order.id] = ShotsRun(order, group)
        return self._shots[order.id]

    def shots(self, key: str) -> ShotsRun:
        if key not in self._shots:
            raise Unknown(
                "This node does not know this submission.",
                remedy="It may have been restarted. Submit again, only the changed files.",
            )
        return self._shots[key]

    def _accept(self, under_way: int) -> asyncio.TaskGroup:
        """Return the task group if another submission may start; else `TemporarilyUnavailable`."""
        if self._group is None:
            raise TemporarilyUnavailable(
                "This node is shutting down.", remedy="Try again when it is running."
            )
        if under_way >= MAX_AT_ONCE:
            raise TemporarilyUnavailable(
                f"{under_way} files are being submitted already.",
                remedy="Wait until some are finished.",
            )
        return self._group

    async def expect(self, request: wire.ExpectedSubmission) -> bool:
        """Prepare a submission that will begin soon.

        Return whether the node has a running Blender that `read_scene` can ask about the scene.
        """
        if self._group is not None:
            preparation = self._group.create_task(prepare(request, self.context))
            self._prepared = None if request.saved_by else (request.blendfile, preparation)
            if request.changed_frames and (self._searching is None or self._searching.done()):
                from flamenco_p2p.submit.keys.ahead import prepare_search

                self._searching = self._group.create_task(prepare_search(request, self.context))
        if not request.blender:
            return False
        try:
            _, saved_by = await checked_blend(request.blendfile)
            await self.context.start_blender(saved_by, NO_DEVICE_NEED)
        except FarmError:
            return False
        return self._reading.locked() or self.context.waiting_blender(request.blender) is not None

    async def read_scene(self, question: wire.SceneQuestion) -> wire.SceneReply:
        """Ask the waiting Blender about a scene; the reply is empty if anything goes wrong."""
        async with self._reading, temporary_folder(self.context.folder) as folder:
            if (ask := self.context.waiting_blender(question.blender)) is not None:
                file = folder / "answer.json"
                await ask(cast(SceneQuestion, question.request), question.folder, str(file))
                with suppress(OSError):
                    return wire.SceneReply(answer=await asyncio.to_thread(file.read_text, "utf-8"))
        return wire.SceneReply()

    def begin(self, request: wire.SubmissionWanted, key: str) -> wire.Submission:
        """Start to submit a .blend, or continue the submission with this key; return its progress.

        A failed or cancelled submission is tried again.
        """
        entry = self._entries.get(key)
        if entry is None or entry.run.state in ("failed", "aborted"):
            group = self._accept(sum(not entry.run.is_over for entry in self._entries.values()))
            for old in [key for key, one in self._entries.items() if one.run.is_over][:-MAX_KEPT]:
                del self._entries[old]
            preparation = None
            if self._prepared is not None and self._prepared[0] == request.blendfile:
                preparation, self._prepared = self._prepared[1], None
            run = SubmissionRun(request, key, self.context, preparation)
            entry = self._entries[key] = _Entry(run, group.create_task(run.run()))
        return entry.run.view()

    async def wait_for_change(
        self, key: str, wait_s: float, gone: Callable[[], bool]
    ) -> wire.Submission:
        """Wait until a submission differs from what its client was last told; return its state.

        Returns at most four times a second. Raises `Unknown`.
        """
        entry = self._entry(key)
        until_s = clock.steady_s() + wait_s
        while True:
            run, now_s = entry.run, clock.steady_s()
            state = run.view()
            is_new = state != entry.last_sent and now_s - entry.last_sent_s >= UPDATE_EVERY_S
            if run.is_over or is_new or now_s >= until_s or gone():
                entry.last_sent, entry.last_sent_s = state, now_s
                return state
            run.changed.clear()
            await clock.wait_for(run.changed, min(UPDATE_EVERY_S, until_s - now_s))

    def abort(self, key: str) -> None:
        """Cancel a submission. Raises `Unknown`, and `Conflict` once the job exists."""
        entry = self._entry(key)
        if entry.run.state == "done":
            raise Conflict("The job is submitted already.", remedy="Cancel the job instead.")
        if entry.run.cancel():
            entry.task.cancel()

    def _entry(self, key: str) -> _Entry:
        if (entry := self._entries.get(key)) is None:
            raise Unknown(
                "This node does not know this submission.",
                remedy="It may have been restarted. Submit again with the same Idempotency-Key.",
            )
        return entry
