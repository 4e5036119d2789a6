"""Copy the Blender or FFmpeg that waiting jobs need, and this machine lacks, from a neighbour."""

import asyncio
import logging
import os
from collections.abc import Sequence
from contextlib import suppress
from random import random
from typing import TYPE_CHECKING, Final

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.client.errors import optional_request
from flamenco_p2p.client.peer_software import ask_for_programs
from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.common.machine.own_folders import make_folder
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.events import JobChanged, SettingsChanged, WorkerChanged
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.software import NOEXEC_REMEDY, MorePrograms, PortableProgram, is_inside
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import UseSetting, Worker
from flamenco_p2p.features.software import rules
from flamenco_p2p.features.software.context import SoftwareContext
from flamenco_p2p.features.software.embedded import Embedded
from flamenco_p2p.features.software.offers import FolderCopies, Offers
from flamenco_p2p.files.copy_folder import CopyFolder, LocalProgram, this_system
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.system.background import FailureLog
from flamenco_p2p.system.errors import forbids_programs

if TYPE_CHECKING:
    from flamenco_p2p.worker.service import WorkerService

log = logging.getLogger(__name__)

LOOK_EVERY_S: Final = 10.0
PAUSE_S: Final = 0.5  # jobs change with each frame
ASK_AGAIN_S: Final = 60.0
RETRY_S: Final = 60.0
RETRY_UNFIT_S: Final = 6 * 3600.0
NOTE_USE_EVERY_S: Final = 86_400.0
LOSS_EXCUSES_S: Final = 5.0  # for tasks that had begun with the copy
MAX_ASKED: Final = 32
MAX_FAILED_SOURCES: Final = 3  # then the cause is on this machine

Offered = dict[PortableProgram, NodeView]


class DoesNotRun(Conflict):
    """A copy is complete, but this machine lacks something that it needs."""


class Copies:
    def __init__(self, context: SoftwareContext, folder: CopyFolder, offers: Offers) -> None:
        self._context = context
        self._folder = folder
        self._offers = offers
        self._copies: list[LocalProgram] = []
        self.embedded = Embedded(context.config.name)
        # Blenders that were put on this machine after the worker had searched.
        self._found_later: dict[str, LocalProgram] = {}
        self._wake = asyncio.Event()
        self._last_query: object = None
        self._first_asked_s = self._next_query_s = 0.0
        self._failures: dict[tuple[str, NodeId], tuple[float, str]] = {}  # until when, and why
        self._checked_s = self._lost_s = float("-inf")
        self._lacking: list[Job] = []
        self._used_s: dict[str, float] = {}
        self._activity = ""

    async def load(self) -> MorePrograms:
        """Return the copies of earlier runs, after deleting the unused ones."""
        await asyncio.to_thread(self._folder.delete_unused)
        self._copies = await asyncio.to_thread(self._folder.programs)
        self._wake.set()  # to check them
        return self._more_programs()

    @property
    def titles(self) -> tuple[str, ...]:
        return tuple(one.program.title for one in self._copies)

    @property
    def notes(self) -> tuple[str, ...]:
        """What is being copied, what could not be, and which Blenders do not start."""
        problems = (why for until_s, why in self._failures.values() if until_s > clock.steady_s())
        service, name = self._context.worker(), self._context.config.name
        known = service.found_programs if service and self._lacking else None
        broken = dict.fromkeys((*self._offers.problems, *(known.missing if known else ())))
        own = (self._activity, self.embedded.note, *problems)
        notes = (*own, *(f"On {name}: {one}" for one in broken))
        return tuple(filter(None, notes))

    async def excuse(self, why: str) -> str:
        """Return why a task that has failed for this reason is not to blame; or ""."""
        if await self._damaged() or clock.steady_s() - self._lost_s < LOSS_EXCUSES_S:
            self._checked_s = float("-inf")
            self._wake.set()
            return "A program that this machine had copied was damaged or deleted."
        path = self._context.named_blender()
        if not (path and path in why and self._context.settings.now.copy_programs):
            return ""
        if await asyncio.to_thread(os.path.exists, path):
            return ""
        programs = [one.program for one in self._copies] + [*await self._ask_neighbours()]
        if all(one.origin != path for one in programs):
            return ""
        self._last_query = None
        self._wake.set()
        return f"This machine copies {path} first."

    def on_event(self, event: JobChanged | SettingsChanged | WorkerChanged) -> None:
        self._wake.set()

    async def run(self) -> None:
        failures = FailureLog("looking for programs on other machines")
        rested_s = clock.steady_s()
        while True:
            await clock.aligned_wait(self._wake, LOOK_EVERY_S)
            await clock.sleep_until(rested_s)
            self._wake.clear()
            with failures:
                await self._copy_missing()
                await self._provide_embedded()
            rested_s = clock.steady_s() + PAUSE_S

    async def _copy_missing(self) -> None:
        context = self._context
        if (service := context.worker()) is None or service.config.use == UseSetting.NEVER:
            return
        awake = [one for one in context.own_workers() if one.status is WorkerStatus.AWAKE]
        jobs = rules.jobs_for(awake[0], context.live_state.jobs.values()) if awake else []
        await self._discard_damaged(service, is_needed=bool(jobs))
        await self._note_use(jobs)
        task_types, known = service.config.task_types, service.found_programs
        renders = BLENDER_TASK_TYPE in task_types
        copied = [one.program for one in self._copies]  # the farm learns of them between two tasks
        named = context.named_blender() if renders else ""  # copied before any job fails
        is_copied = any(one.origin == named for one in copied)
        if named and (is_copied or await asyncio.to_thread(os.path.exists, named)):
            named = ""
        lacking = [job for job in jobs if renders and rules.lacks_blender(job, awake[0])]
        lacking = [job for job in lacking if not any(rules.fits(job, one) for one in copied)]
        self._lacking = lacking
        if not context.settings.now.copy_programs:
            return
        lacks_ffmpeg = bool(jobs and known and known.ffmpeg is None and "ffmpeg" in task_types)
        if await self._use_own_blender(service, lacking):
            return
        needs = (named, [(one.id, one.spec.blender) for one in lacking], lacks_ffmpeg)
        if not any(needs) or not self._may_ask(needs):
            return
        offered = await self._ask_neighbours()
        wanted = [
            *(one for one in offered if one.origin == named and one.kind == "blender"),
            *filter(None, (rules.best_offer(job, self._new(offered)) for job in lacking)),
            *(one for one in self._new(offered) if one.kind == "ffmpeg" and lacks_ffmpeg),
        ]
        if wanted:
            await self._copy(service, wanted[0], offered[wanted[0]], named=named)
            self._last_query = None
            self._wake.set()

    def fetch_embedded(self) -> None:
        """Begin to fetch the embedded Blender, as a person has asked for it."""
        self.embedded.is_clicked = True
        self._wake.set()

    async def _provide_embedded(self) -> None:
        """Turn to the embedded Blender where neither this machine nor a neighbour has helped."""
        service = self._context.worker()
        if service is None or (known := service.found_programs) is None:
            return
        renders = BLENDER_TASK_TYPE in service.config.task_types
        renders &= service.config.use != UseSetting.NEVER and not self._context.named_blender()
        added = [one.program for one in (*self._copies, *self._found_later.values())]
        has_none = not known.blenders and all(one.kind != "blender" for one in added)
        unserved = (job for job in self._lacking if not any(rules.fits(job, one) for one in added))
        blender = known.fetchable
        helps = blender and any(rules.version_fits(job, blender.version) for job in unserved)
        await self.embedded.provide(blender, is_needed=renders and bool(has_none or helps))
        if self.embedded.has_arrived:
            await service.use_programs(self._more_programs())

    async def _damaged(self) -> list[LocalProgram]:
        copies, is_whole = self._copies, self._folder.is_whole
        return await asyncio.to_thread(lambda: [one for one in copies if not is_whole(one)])

    async def _discard_damaged(self, service: WorkerService, *, is_needed: bool) -> None:
        """Delete the copies that have changed or do not start, so that they are copied again."""
        if not self._copies:
            return
        damaged = []
        is_due = clock.steady_s() - self._checked_s > (LOOK_EVERY_S if is_needed else RETRY_UNFIT_S)
        if is_due or self._copies != await asyncio.to_thread(self._folder.programs):
            self._checked_s = clock.steady_s()
            damaged = await self._damaged()
        if (known := service.found_programs) is not None:
            silent = known.more.copied_blenders.keys() - {one.path for one in known.blenders}
            damaged += [one for one in self._copies if one.path in silent and one not in damaged]
        if not damaged:
            return
        self._lost_s, self._last_query = clock.steady_s(), None
        self._copies = [one for one in self._copies if one not in damaged]
        for copy in damaged:
            log.warning("the copy of %s is damaged; it is copied again", copy.program.title)
            await asyncio.to_thread(self._folder.delete, copy)
        await service.use_programs(self._more_programs())

    def _has_failed(self, program: str, source: NodeId) -> bool:
        """Return whether it is too early to try a program from this machine again."""
        now_s, failures = clock.steady_s(), self._failures.items()
        failed = [
            node for (of, node), (until_s, _) in failures if of == program and until_s > now_s
        ]
        return source in failed or len(failed) >= MAX_FAILED_SOURCES

    def _may_ask(self, needs: object) -> bool:
        """Return whether to ask the neighbours: after a change, else more and more rarely."""
        context, now_s = self._context, clock.steady_s()
        blenders = {one for each in context.live_state.workers.values() for one in _series(each)}
        query = (needs, blenders, min(len(context.neighbours()), MAX_ASKED))
        if query != self._last_query:
            self._last_query, self._first_asked_s = query, now_s
        elif now_s < self._next_query_s:
            return False
        self._next_query_s = now_s + min(now_s - self._first_asked_s, ASK_AGAIN_S)
        return True

    def _new(self, offered: Offered) -> list[PortableProgram]:
        known = {*self._found_later, *(one.program.id for one in self._copies)}
        return [one for one in offered if one.id not in known]

    async def _use_own_blender(self, service: WorkerService, jobs: Sequence[Job]) -> bool:
        """Give the worker a Blender that was put on this machine while it ran, if one helps."""
        for one in await self._offers.own_programs() if jobs else ():
            is_new = one.program.id not in self._found_later
            if is_new and any(rules.fits(job, one.program) for job in jobs):
                self._found_later[one.program.id] = one
                await service.use_programs(self._more_programs())
                return True
        return False

    async def _ask_neighbours(self) -> Offered:
        """Return the programs that may run here, each with a machine that has it."""
        offered: Offered = {}

        async def ask(node: NodeView) -> None:
            with optional_request(f"{node.name} has not listed its programs.", log.info):
                for one in await ask_for_programs(self._context.transfers.peers, node.url):
                    has_failed = self._has_failed(one.id, node.id)
                    if one.system == this_system() and is_inside(one.start) and not has_failed:
                        offered.setdefault(one, node)

        own = {one for each in self._context.own_workers() for one in _series(each)}
        workers = self._context.live_state.workers.values()
        alike = {one.node for one in workers if _series(one) <= own}
        neighbours = self._context.neighbours()
        neighbours.sort(key=lambda one: (one.id in alike, random()))  # noqa: S311 -- no secret
        await asyncio.gather(*map(ask, neighbours[:MAX_ASKED]))
        return offered

    async def _copy(
        self, service: WorkerService, program: PortableProgram, source: NodeView, *, named: str
    ) -> None:
        copy, name = self._folder.place_of(program), self._context.config.name
        if program.origin == named:  # frames would fail until it is here
            await service.use_programs(structs.replace(self._more_programs(), awaits_blender=True))
        try:
            if all(one.program.id != program.id for one in self._copies):
                await self._fetch(copy, source)
            await asyncio.to_thread(self._folder.keep, copy)
            self._failures = {k: v for k, v in self._failures.items() if k[0] != program.id}
        except (FarmError, OSError) as error:
            why = f"{name} could not copy {program.title} from {source.name}. {error}"
            log.warning("%s", why)
            pause_s = RETRY_UNFIT_S if isinstance(error, DoesNotRun) else RETRY_S
            self._failures[program.id, source.id] = clock.steady_s() + pause_s, why
            await asyncio.to_thread(self._folder.delete, copy)
        finally:
            self._activity = ""
        self._copies = await asyncio.to_thread(self._folder.programs)
        await service.use_programs(self._more_programs())

    async def _fetch(self, copy: LocalProgram, source: NodeView) -> None:
        """Copy a program, and start it once. Raises `FarmError`, `OSError`."""
        from flamenco_p2p.worker.programs import why_not_working  # only nodes that render need it

        context, title, name = self._context, copy.program.title, self._context.config.name

        def show(share: float) -> None:
            self._activity = f"{name} copies {title} from {source.name}: {share:.0%}."

        if await asyncio.to_thread(forbids_programs, context.data_dir):
            raise DoesNotRun(
                f"No program can run in its data folder {context.data_dir}, as that disk is "
                "mounted with noexec.",
                remedy=NOEXEC_REMEDY,
            )
        log.info("copying %s from %s", title, source.name)
        show(0)
        await asyncio.to_thread(make_folder, copy.folder.parent)
        listing = await FolderCopies(context).fetch(
            source, copy.program.id, copy.folder, as_links=True, on_progress=show
        )
        await asyncio.to_thread(self._folder.save_listing, copy, listing)
        if why := await why_not_working(copy.program.kind, copy.path):
            raise DoesNotRun(
                f"It does not run there (its output: {why}).",
                remedy=f"Install what is missing, or {title} itself, and restart the node.",
            )
        log.info("%s has arrived in %s", title, copy.folder)

    async def _note_use(self, jobs: Sequence[Job]) -> None:
        for copy in self._copies:
            program, now_s = copy.program, clock.steady_s()
            is_due = now_s - self._used_s.get(program.id, float("-inf")) > NOTE_USE_EVERY_S
            fitting = (rules.fits(job, program) for job in jobs)
            if is_due and (program.kind == "ffmpeg" or any(fitting)):
                self._used_s[program.id] = now_s
                with suppress(OSError):
                    await asyncio.to_thread(self._folder.keep, copy)

    def _more_programs(self) -> MorePrograms:
        blenders = [one for one in self._copies if one.program.kind == "blender"]
        return MorePrograms(
            own_blenders=tuple(one.path for one in self._found_later.values()),
            copied_blenders={one.path: one.program.origin for one in blenders},
            copied_ffmpegs=tuple(one.path for one in self._copies if one not in blenders),
            has_fetched=self.embedded.has_arrived,
            excuse=self.excuse,
        )


def _series(worker: Worker) -> set[tuple[int, int]]:
    return {(one.major, one.minor) for one in worker.blenders}
