"""Run this machine's worker as a part of its node.

If the worker is asked to restart, it searches for programs again and restarts in the same process.
Only with the setting `restart_exit_code` does the whole node end, for its supervisor to restart it.
"""

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from flamenco_p2p import __version__
from flamenco_p2p.clock import aligned_sleep
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.common.protocol.scenes import AskBlender
from flamenco_p2p.common.units import parse_duration
from flamenco_p2p.config import Config, os_name
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.files import TaskFileProvider
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.software import NO_MORE_PROGRAMS, MorePrograms
from flamenco_p2p.farm.workers import TEMPORARY_MARK, UseSetting
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.rules.settings.variables import VariableTable
from flamenco_p2p.system.background import background
from flamenco_p2p.system.tools import user_and_host
from flamenco_p2p.worker import capacity
from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.blender.card_use import card_names, with_usable_cards
from flamenco_p2p.worker.commands import CommandFailed
from flamenco_p2p.worker.commands.blender import early_command_line
from flamenco_p2p.worker.commands.context import with_task_rights
from flamenco_p2p.worker.giving_way import UseSettings
from flamenco_p2p.worker.loop import WorkerLoop
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.programs import Programs, find_programs
from flamenco_p2p.worker.state_machine import State
from flamenco_p2p.worker.video.pool import SegmentEncoders

log = logging.getLogger(__name__)

# The shipped job types call Blender with these parameters.
BLENDER_COMMAND: Final = {"exe": "{blender}", "exeArgs": "{blenderArgs}"}
PREFERENCES_EVERY_S: Final = 15  # Somebody may choose another back end in Blender's preferences.

INTERNAL_ERROR_STATUS: Final = 70
"""The exit status (`EX_SOFTWARE`) of a node that ends after an internal error in its worker."""


@dataclass(eq=False)
class WorkerService:
    """Runs the worker until it leaves. An error here ends the worker, not the node.

    `programs` yields the programs found at the worker's last start. `node_exit_status` yields the
    status with which the node should end; it is only set if the worker's end ends the node.
    """

    config: Config
    _folder: Path
    _node: NodeId
    _url: str
    file_provider: TaskFileProvider | None = None
    more_programs: MorePrograms = NO_MORE_PROGRAMS
    segment_encoders: SegmentEncoders | None = None

    def __post_init__(self) -> None:
        self._worker: WorkerLoop | None = None
        self._ended = asyncio.Event()
        self._stopping = False
        self.has_failed = False
        self._search: asyncio.Task[Programs] | None = None
        loop = asyncio.get_running_loop()
        self.programs: asyncio.Future[Programs] = loop.create_future()
        self.node_exit_status: asyncio.Future[int] = loop.create_future()

    async def run(self) -> None:
        if self.config.oom_score_adjust >= 0 and not capacity.IS_SUPPORTED:
            log.warning("oom_score_adjust has no effect here: it is a setting for Linux")
        try:
            while (why := await self._run_worker()) is State.RESTART:
                if self.config.restart_exit_code:
                    self.node_exit_status.set_result(self.config.restart_exit_code)
                    return
                log.info("this machine's worker restarts, as requested")
            if self.config.once or self.config.temporary:
                self.node_exit_status.set_result(0)
            elif why is State.OFFLINE and not self._stopping:
                log.warning(
                    "this machine's worker was told to stop; to start it again, restart the node"
                )
        except Exception:
            log.exception("this machine's worker has failed; to start it again, restart the node")
            self.has_failed = True
            if self.config.once or self.config.temporary:
                self.node_exit_status.set_result(INTERNAL_ERROR_STATUS)
        finally:
            self.programs.cancel()
            self._ended.set()

    def unreported_since_s(self) -> float:
        """Return since when task reports wait for delivery, in Unix time; 0 if that is unknown."""
        return 0.0 if self._worker is None else self._worker.outbox.waiting_since_s

    async def start_blender_early(
        self, version: tuple[int, int], need: DeviceNeed, variables: VariableTable, *, is_own: bool
    ) -> None:
        """Start Blender for a job that is still being submitted, unless the worker is busy.

        `version` is that of the Blender that saved the scene, and `need` the scene's devices as far
        as they are known. `is_own` says that the job is being submitted on this machine.
        """
        if self._worker is None or self._stopping:
            return
        provider, score = self.file_provider, self.config.oom_score_adjust
        try:
            command = variables.expand_parameters(BLENDER_COMMAND, platform=os_name())
            argv = early_command_line(command, self._worker.programs, version, need)
            begin = () if provider is None else await provider.programs_begin()
            argv = await with_task_rights(argv, begin, None if score < 0 else score)
        except (CommandFailed, FarmError, OSError) as error:  # The job's tasks will report this.
            log.info("Blender is not started early: %s", error)
        else:
            await self._worker.start_blender_early(argv, is_own=is_own)

    def runs_scripts(self, variables: VariableTable) -> bool:
        """Return whether the farm's `variables` let Blender run the scripts in .blend files."""
        command = variables.expand_parameters(BLENDER_COMMAND, platform=os_name())
        return not {"-y", "--enable-autoexec"}.isdisjoint(str(command["exeArgs"]).split())

    def waiting_blender(self, program: Sequence[str]) -> AskBlender | None:
        """Return a function to ask `program` about a scene, if that Blender waits for a job."""
        blender = None if self._worker is None else self._worker.early_blender.waiting(program)
        return None if blender is None else blender.ask

    def apply_settings(self) -> None:
        """Follow a change of `config`: the name, the cards, and when it renders for others."""
        if self._worker is not None:
            self._worker.rename(self.config.name)
            if (programs := self._as_set(self._worker.programs)) != self._worker.programs:
                self._worker.update_programs(programs)
            self._worker.giving_way.settings = use_settings(self.config)
            self._worker.giving_way.look_soon()

    def _as_set(self, programs: Programs) -> Programs:
        return with_usable_cards(programs, self.config.unused_cards)

    def meet_new_manager(self) -> None:
        if self._worker is not None:
            self._worker.giving_way.report_again()

    @property
    def found_programs(self) -> Programs | None:
        """The programs for the next task; None before the worker has started."""
        return None if self._worker is None else self._worker.programs

    @property
    def card_names(self) -> list[str]:
        """The graphics cards that people can keep out of the farm, as far as they are known."""
        return [] if self._worker is None else card_names(self._worker.programs)

    @property
    def has_ended(self) -> bool:
        """Whether the worker has stopped or failed, and will not start again in this process."""
        return self._ended.is_set()

    @property
    def has_signed_on(self) -> bool:
        """Whether the farm has accepted the worker since its start."""
        return self._worker is not None and self._worker.requests.has_signed_on

    async def use_programs(self, more: MorePrograms) -> None:
        """Search for programs again, adding those in `more`, and use them from the next task on."""
        if more == self.more_programs:
            return
        self.more_programs = more
        if self._worker is None:  # The worker is starting, and will pick up the new programs.
            return
        # The Blender that jobs name is still being copied. Skip the slow search for programs, as
        # the worker would take frames meanwhile, and fail them.
        if more.awaits_blender:
            programs = replace(self._worker.programs, more=more)
        else:
            programs = await find_programs(self.config.blenders, more)
            programs = self._as_set(await devices.ask_for_devices(programs))
        if self.programs.done():
            self.programs = asyncio.get_running_loop().create_future()
            self.programs.set_result(programs)
            self._worker.requests.task_types = programs.runnable_task_types(self.config.task_types)
            self._worker.update_programs(programs)

    def end_node_if_failed(self) -> None:
        if self.has_failed and not self.node_exit_status.done():
            self.node_exit_status.set_result(INTERNAL_ERROR_STATUS)

    async def finish(self) -> None:
        """Let the worker complete its present tasks, and wait until it has signed off."""
        self._stopping = True
        if self._worker is not None:
            await self._worker.finish()

    async def stop(self) -> None:
        """Stop the worker and wait until it has signed off."""
        self._stopping = True
        # The search for installed programs can take long, for example after an update of Blender.
        if self._search is not None:
            self._search.cancel()
        if self._worker is not None:
            await self._worker.stop()
        await self._ended.wait()

    async def _find_programs(self, more: MorePrograms) -> Programs:
        programs = await find_programs(self.config.blenders, more)
        # A Blender that renders before its cards are known takes all of them.
        return await devices.ask_for_devices(programs) if self.config.unused_cards else programs

    async def _run_worker(self) -> State:
        more = self.more_programs
        async with asyncio.TaskGroup() as searching:
            self._search = search = searching.create_task(self._find_programs(more))
            if self._stopping:  # `stop` was called before there was a search to cancel.
                search.cancel()
        if search.cancelled():
            return State.OFFLINE
        programs = search.result()
        if self.programs.done():  # After a restart, the future still holds the old programs.
            self.programs = asyncio.get_running_loop().create_future()
        self.programs.set_result(programs)
        programs = await devices.with_known_devices(programs)
        person = await asyncio.to_thread(user_and_host)
        if self._stopping:  # No await follows until the worker exists, so no `stop` is missed.
            return State.OFFLINE
        if more != self.more_programs:
            return await self._run_worker()
        programs, score = self._as_set(programs), self.config.oom_score_adjust
        sensor = PresenceSensor()
        options = WorkerOptions(
            client_url=self._url,
            folder=self._folder,
            name=self.config.name,
            software=f"flamenco-p2p {__version__}{TEMPORARY_MARK * self.config.temporary}",
            is_temporary=self.config.temporary,
            programs=programs,
            task_types=programs.runnable_task_types(self.config.task_types),
            node_id=self._node,
            can_restart=True,
            once=self.config.once,
            oom_score_adjust=None if score < 0 else score,
            file_provider=self.file_provider,
            segment_encoders=self.segment_encoders,
            sensor=sensor,
            person=person,
            started_by_hand=self.config.started_by_hand,
        )
        self._worker = worker = WorkerLoop(options)
        worker.giving_way.settings = use_settings(self.config)
        async with background(_ask_for_devices(programs, worker)):
            try:
                return await worker.run()
            finally:
                await sensor.close()


def use_settings(config: Config) -> UseSettings:
    return UseSettings(
        use=UseSetting(config.use),
        away_after_s=parse_duration(config.away_after) / 1000,
        on_battery_allowed=config.render_on_battery,
    )


async def _ask_for_devices(programs: Programs, worker: WorkerLoop) -> None:
    """Ask the Blenders what they can render with, and follow their preferences from then on."""

    def tell_worker(asked: Programs, answered: Programs) -> None:
        unused = worker.programs.unused_cards
        # If the worker's programs were replaced meanwhile, this answer is outdated.
        if answered != asked and worker.programs == with_usable_cards(asked, unused):
            worker.update_programs(with_usable_cards(answered, unused))

    if not all(one.devices is not None and one.devices.eevee for one in programs.blenders):
        tell_worker(programs, await devices.ask_for_devices(programs))
    while True:
        programs = worker.programs
        tell_worker(programs, await devices.with_drawing_setups(programs))
        await aligned_sleep(PREFERENCES_EVERY_S)
