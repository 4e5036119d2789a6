"""Start, track and cancel the tasks that this worker holds.

The state machine starts and ends the *present* task. The *reserved* one follows it in the same
slot. On a machine that one task does not fill, more tasks of the job run *beside* it, in
`further_slots`.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.clock import steady_s
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.devices import CardLoad
from flamenco_p2p.rules.frames.image_slices import image_part
from flamenco_p2p.rules.jobs.worker_commands import PROBE_PARAMETER
from flamenco_p2p.system import hardware, resources
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.tasks import MayKeepRunning
from flamenco_p2p.worker import state_machine
from flamenco_p2p.worker.blender.devices import uses_card
from flamenco_p2p.worker.blender.shared_card import SharedCard
from flamenco_p2p.worker.frames_at_once import FULL_CARD_SHARE, LONGEST_PAUSE_S, FramesAtOnce, Room
from flamenco_p2p.worker.giving_way import GivingWay, KeepAwake
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.process import ProcessRegistry
from flamenco_p2p.worker.state_machine import Event
from flamenco_p2p.worker.tasks.further_slots import FurtherSlots
from flamenco_p2p.worker.tasks.purposes import Batch, Range
from flamenco_p2p.worker.tasks.reports import Outbox
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_files import PreviewUploader
from flamenco_p2p.worker.tasks.task_run import Purpose, ReservedRun, Stage, TaskRun

log = logging.getLogger(__name__)

RENEW_S: Final = 4.0
"""How often the worker tells the farm that it still counts on its next task."""

_WATCH_S: Final = 30
_PAUSE_S: Final = 3.0  # A worker waits this long between requests if long polling does not work.


class TaskRunner:
    """Runs the worker's tasks while `running` is entered. The next task will use `programs`."""

    def __init__(
        self, farm: WorkerClient, options: WorkerOptions, post: Callable[[Event], None]
    ) -> None:
        """`post` takes events for the state machine."""
        self._farm = farm
        self._options = options
        self._post = post
        self.programs = options.programs
        self.outbox = Outbox(options.folder / "outbox.sqlite", farm.task_update)
        self._previews = PreviewUploader(farm.output_produced, farm.keep_thumbnails)
        self._children = ProcessRegistry(options.folder)
        self._keep_awake = KeepAwake()
        self.giving_way = GivingWay(
            farm, self._children, self._keep_awake, options, self._close_idle
        )
        self.slot = Slot(self._children)
        self.frames_at_once = FramesAtOnce(resources.CORES)
        self._card = SharedCard(self.frames_at_once.step_back)
        self._watches_card = asyncio.Event()
        self._runs: dict[TaskRun, asyncio.Task[bool]] = {}
        self._present: TaskRun | None = None  # The present task stays here after it has ended.
        self.further = FurtherSlots(
            farm, self._children, self.frames_at_once, self._begin_beside, self._cancel
        )
        self._spare: asyncio.Task[None] | None = None

    @asynccontextmanager
    async def running(self) -> AsyncIterator[asyncio.TaskGroup]:
        """Run the background services, and yield the task group in which the tasks run.

        Programs that a crashed worker has left are ended first. All Blenders are closed at the end.
        """
        await self._children.kill_orphans()
        async with (
            self.outbox,
            background(
                self._previews.run(),
                self._children.save_changes(),
                self.giving_way.run(),
                self._keep_awake.run(),
                self._watch_cards(),
            ) as self._group,
        ):
            try:
                yield self._group
            finally:
                self.cancel_spare_blender()
                await self.further.abort()
                await self.slot.resident_blender.close()

    @property
    def is_rendering(self) -> bool:
        return self._present is not None and not self._present.programs_have_ended

    async def ask_may_run(self, task: str, wait_s: int) -> tuple[MayKeepRunning, bool]:
        runs = (run for run in self._runs if run.task.uuid == task and run.is_nonstop)
        nonstop_s = next((round(steady_s() - run.began_s) for run in runs), None)
        return await self._farm.may_i_run(task, wait_s=wait_s, nonstop_s=nonstop_s)

    def _new_run[Run: TaskRun](self, kind: type[Run], task: AssignedTask, slot: Slot) -> Run:
        if slot is self.slot:
            self._begin_series(task)
        slot.card = self.frames_at_once.card_of(slot.number)
        return kind(
            task, self.programs, self.outbox, slot, self._previews,
            self._options.file_provider, self._options.oom_score_adjust,
            _purpose_of, self._programs_ended, self._commands_ended, self._card,
            self._options.segment_encoders,
        )  # fmt: skip

    def _begin_series(self, task: AssignedTask) -> None:
        if (series := _series_of(task)) == self.frames_at_once.series:
            return
        self.frames_at_once.begin(series, _shot_of(task))
        self._group.create_task(self.further.close_idle())
        if not self._card.users() and uses_card(self.programs, task.device):
            self._group.create_task(self._read_idle_cards())

    async def _card_loads(self) -> list[CardLoad]:
        return await asyncio.to_thread(hardware.card_loads, self.programs.unused_cards)

    async def _read_idle_cards(self) -> None:
        self.frames_at_once.add_idle_reading(await self._card_loads())

    def _track(self, run: TaskRun, running: asyncio.Task[bool]) -> None:
        self._runs[run] = running
        running.add_done_callback(lambda _: self._runs.pop(run))

    def _cancel(self, run: TaskRun) -> None:
        """End a task. It still reports what is finished."""
        if run in self._runs and not run.end_early():
            self._runs[run].cancel()

    def _programs_ended(self, run: TaskRun) -> None:
        if _series_of(run.task) == self.frames_at_once.series:
            self._measure(run)
        self.further.programs_ended(run)
        if self._reading_pause_s() is not None:
            self._watches_card.set()
        if run.slot is self.slot:
            # If a batch has ended early, give up the reserved task. Otherwise Blender would render
            # its later frames first, and then have to jump back for the rest of the batch.
            if run.purpose.has_left_frames:
                self.drop_reserved()
            if reserved := self._reserved():
                reserved.has_turn.set()
            self._post(state_machine.ProgramsEnded(run.task.uuid))

    def _measure(self, run: TaskRun) -> None:
        rule, blender = self.frames_at_once, run.slot.resident_blender
        count, rule.is_in_use = rule.count, self.giving_way.is_person_there
        if run.cost is not None:
            room = Room(blender.room_for_more, blender.idle_cores)
            warm = 1 + self.further.count_warm()
            rule.add(run.slot.number, run.cost, run.purpose.tasks_done, warm=warm, room=room)
        elif not run.purpose.has_copies:
            rule.add_unsteady(blender.estimate)
        if rule.count != count:
            log.info("Blenders at once, from now on: %d", rule.count)

    def _reading_pause_s(self) -> float | None:
        kept_s = LONGEST_PAUSE_S if self._jobs_kept_on_card() else None
        return self.frames_at_once.reading_pause_s or kept_s

    async def _watch_cards(self) -> None:
        """Tell `frames_at_once` regularly how busy and how full the cards are.

        A timer does this, because a card is emptiest at the end of a frame.
        """
        while True:
            self._watches_card.clear()
            if not self._runs or (pause_s := self._reading_pause_s()) is None:
                await self._watches_card.wait()
                continue
            await asyncio.sleep(pause_s)
            blenders = len(self._card.users())
            cards = await self._card_loads()
            if blenders <= 1 and any(card.memory > FULL_CARD_SHARE for card in cards):
                self.programs.keeps_scene.update(dict.fromkeys(self._jobs_kept_on_card(), False))
            self.frames_at_once.add_reading(cards, blenders)

    def _jobs_kept_on_card(self) -> list[str]:
        """Return the running jobs whose kept scene takes memory of the graphics card."""
        jobs = (run.task.job for run in self._runs if run.slot.resident_blender.uses_card)
        return [job for job in jobs if self.programs.keeps_scene.get(job)]

    def _commands_ended(self, run: TaskRun) -> None:
        if run is self._present:
            self._post(state_machine.CommandsEnded())

    def start_spare_blender(self) -> None:
        """Start a Blender for the next job after a while, if one is wanted."""
        self._spare = self._group.create_task(self.slot.resident_blender.early.start_spare())

    def cancel_spare_blender(self) -> None:
        if self._spare is not None:
            self._spare.cancel()

    async def _run_and_report(self, run: TaskRun) -> bool:
        """Run a task; return whether the farm knows its result, or will."""
        try:
            with self.giving_way.watch(run):
                reported = await run.run()
        except Exception:  # The worker goes on, as the next task may succeed.
            log.exception("task %s failed with an internal error", run.task.uuid)
            return False
        if run.lacks_device:  # The farm may not know yet which devices this machine has.
            self._post(state_machine.ProgramsChanged())
        return reported

    def _close_idle(self) -> None:
        """Free the memory that no running task needs."""
        self.drop_reserved()
        self.cancel_spare_blender()
        self.slot.resident_blender.early.want_spare(())
        self._group.create_task(self.slot.resident_blender.close())
        self._group.create_task(self.further.close_idle())

    # --- The present task, which the state machine starts and ends.

    def run(self, task: AssignedTask) -> None:
        """Start an assigned task, or continue it if it was reserved."""
        reserved = self._reserved()
        if reserved and reserved.matches(task):
            log.info("task %s (%s), prepared before", task.name, task.uuid)
            self._present = reserved
            reserved.confirm(task)
            if reserved.programs_have_ended:
                # The state machine has ignored this event while the task was only reserved.
                self._post(state_machine.ProgramsEnded(task.uuid))
        else:
            log.info("task %s (%s)", task.name, task.uuid)
            # If the farm assigns the reserved attempt with other commands, the frames rendered for
            # the reservation must not be reported.
            self.drop_reserved(keeps_results=not reserved or reserved.task.attempt != task.attempt)
            self._present = run = self._new_run(TaskRun, task, self.slot)
            self._track(run, self._group.create_task(self._run_in_first_slot(run)))
        self.further.fill_beside(task.uuid)

    def cancel(self) -> None:
        if self._present is not None:
            # This is deferred: a run that is cancelled before its first step never posts its end.
            asyncio.get_running_loop().call_soon(self._cancel, self._present)

    async def _run_in_first_slot(self, run: TaskRun) -> bool:
        reported = False
        try:
            await self.until_dropped()
            reported = await self._run_and_report(run)
        finally:
            if run.stage is Stage.CONFIRMED:
                self._post(state_machine.TaskEnded(reported, steady_s() - run.began_s))
        return reported

    # --- The reserved task, which begins before the farm has assigned it.

    def _reserved(self) -> ReservedRun | None:
        for run, running in self._runs.items():
            if isinstance(run, ReservedRun) and run.stage is Stage.RESERVED and not running.done():
                return run
        return None

    def prepare(self, task: AssignedTask) -> None:
        """Begin a reserved task, if it changes nothing outside its own folders."""
        if (reserved := self._reserved()) and reserved.matches(task):
            return
        self.drop_reserved()
        is_copied = task.checkout is not None and self._options.file_provider is not None
        only_renders = all(one.name == "blender-render" for one in task.commands)
        before = self._present
        if is_copied and only_renders and before and not before.purpose.has_left_frames:
            run = self._new_run(ReservedRun, task, self.slot)
            self._track(run, self._group.create_task(self._run_reserved(run, before)))

    async def _run_reserved(self, run: ReservedRun, before: TaskRun) -> bool:
        if before.programs_have_ended:
            run.has_turn.set()
        renewing = self._group.create_task(self._renew(run, before.task.uuid))
        try:
            reported = await self._run_in_first_slot(run)
        finally:
            renewing.cancel()  # Otherwise a worker that stops would wait for the renewal.
        if run.stage is not Stage.CONFIRMED:
            # The reserved task was never assigned, so let the worker ask for a next task again.
            self._post(state_machine.NothingReserved(before.task.uuid))
        return reported

    async def _renew(self, run: ReservedRun, after: str) -> None:
        """Keep renewing a task's reservation; drop the task if the farm has given it to another."""
        await asyncio.sleep(RENEW_S)
        while run is self._reserved():
            with suppress(FarmError):
                if await self._farm.next_task(after) != run.task and run is self._reserved():
                    self.drop_reserved()
            await asyncio.sleep(RENEW_S)

    def drop_reserved(self, *, keeps_results: bool = True) -> None:
        """End the reserved task, if any. With `keeps_results`, its finished frames are reported."""
        if run := self._reserved():
            run.stage = Stage.DROPPED
            if keeps_results and run.end_early():
                run.may_report.set()
            else:
                self._runs[run].cancel()

    async def until_dropped(self) -> None:
        """Return once dropped tasks have reported, and deleted their folders for a new attempt."""
        dropped = {running for run, running in self._runs.items() if run.stage is Stage.DROPPED}
        if others := dropped - {asyncio.current_task()}:
            await asyncio.wait(others)

    # --- Tasks that run in further slots, beside the present task.

    def _begin_beside(self, task: AssignedTask, slot: Slot) -> tuple[TaskRun, asyncio.Task[bool]]:
        log.info("task %s (%s), beside others", task.name, task.uuid)
        run = self._new_run(TaskRun, task, slot)
        self._track(run, running := self._group.create_task(self._run_and_report(run)))
        watching = self._group.create_task(self._watch(run))
        running.add_done_callback(lambda _: watching.cancel())
        return run, running

    async def _watch(self, run: TaskRun) -> None:
        """Cancel a task when the farm says so, unless its own last report is the reason."""
        while True:
            held = False
            with suppress(FarmError):
                answer, held = await self.ask_may_run(run.task.uuid, _WATCH_S)
                if not answer.may_keep_running:
                    break
            if not held:
                await asyncio.sleep(_PAUSE_S)
        if not run.is_reporting:
            self._cancel(run)


def _series_of(task: AssignedTask) -> str:
    """Return a name that tasks with comparable frame times share.

    That is the job, except that quick test frames for meeting a deadline get names of their own.
    """
    return f"{task.job} {[one.parameters.get(PROBE_PARAMETER) for one in task.commands[:1]]}"


def _shot_of(task: AssignedTask) -> str:
    """Return a name that a task shares with those of the shot's other versions."""
    values = task.commands[0].parameters if task.commands else {}
    return f"{values.get('shownFile') or values.get('blendfile')} {values.get(PROBE_PARAMETER)}"


def _purpose_of(run: TaskRun) -> Purpose:
    if run.task.batch and any(image_part(one.parameters) for one in run.task.commands):
        return Range(run)
    return Batch(run, run.files) if run.task.batch and run.files else Purpose(run)
