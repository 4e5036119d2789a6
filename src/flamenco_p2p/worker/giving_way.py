"""Keep tasks out of the way of the person at this machine, and the machine awake while they run.

When somebody touches the machine, the next check suspends other people's tasks, or returns them to
the farm. They go on when `machine_use` says so. The farm learns for whom this machine renders.
"""

import asyncio
import logging
import os
import shutil
import signal
import sys
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Final

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.ids import parse_task_id
from flamenco_p2p.farm.workers import Availability, Takes, UseSetting
from flamenco_p2p.rules.workers.machine_use import Judgement, MachineUse, Presence, is_person_there
from flamenco_p2p.rules.workers.sleep import ALLOW_AWAKE, MAY_FALL_ASLEEP
from flamenco_p2p.system.power import private_bus
from flamenco_p2p.worker.blender.devices import uses_card
from flamenco_p2p.worker.capacity import has_roomy_memory
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.process import ProcessRegistry
from flamenco_p2p.worker.tasks.task_run import Stage, TaskRun

log = logging.getLogger(__name__)

LOOK_S: Final = 10.0
# With a check this often, other people's tasks stop within two seconds of any key or mouse input.
LOOK_WHILE_RENDERING_S: Final = 1.0


_RENDERS: Final = {
    Takes.EVERYTHING: "this machine renders for everybody",
    Takes.OWN: "this machine only renders its own person's jobs:",
    Takes.NOTHING: "this machine renders nothing:",
}

PAUSE_S: Final = 10.0
"""The machine stays awake this long after a task: usually another one follows."""

REFUSES_WITHIN_S: Final = 2.0
"""A program that is not permitted to keep the machine awake ends within this time."""

ENDS_WITHIN_S: Final = 1.0
"""An inhibitor program gets this long to end after its input is closed; then it is terminated."""

_WHY: Final = "Rendering for the farm"
_UNTIL_END_OF_INPUT: Final = "cat"
# Without this socket, the machine has no service that would put it to sleep.
_SYSTEM_BUS: Final = Path("/run/dbus/system_bus_socket")
# Desktops get their own programs: they ignore logind's inhibitors, or because of them ask for a
# password when people send the machine to sleep.
_GNOME_PROGRAM: Final = (
    *("gnome-session-inhibit", "--inhibit", "suspend", "--reason", _WHY, _UNTIL_END_OF_INPUT),
)
_DESKTOP_PROGRAMS: Final = {
    # kde-inhibit never closes its command's input, so `tail --pid` waits for this process to end.
    "KDE": ("kde-inhibit", "--power", "tail", "-f", "/dev/null", "--pid", str(os.getpid())),
    "GNOME": _GNOME_PROGRAM,
    "X-Cinnamon": _GNOME_PROGRAM,
    "MATE": ("mate-session-inhibit", *_GNOME_PROGRAM[1:]),
}
_LOGIND_PROGRAM: Final = ("systemd-inhibit", "--who=flamenco-p2p", f"--why={_WHY}", "--mode=block")
# Without a login at the machine itself, such as over SSH, only this inhibitor is allowed. It stops
# logind's own idle timer, but not the timer of a login screen.
_ONLY_IDLE: Final = "--what=idle"
# "sleep" is also tried alone, as "idle:sleep" needs a permission that `ALLOW_AWAKE` does not give.
_LOGIND_KINDS: Final = ("--what=idle:sleep", "--what=sleep", _ONLY_IDLE)
_CONTINUOUS, _SYSTEM_REQUIRED = 0x80000000, 0x1  # These are flags of SetThreadExecutionState.
# Windows has one execution state per thread, so it is only reset when the last holder is done.
_holders: set[KeepAwake] = set()


class UseSettings(Struct, frozen=True, kw_only=True):
    """This machine's settings `use`, `away_after` and `render_on_battery`."""

    use: UseSetting = UseSetting.AUTO
    away_after_s: float = 300.0
    on_battery_allowed: bool = False


class GivingWay:
    """Suspends or returns the tasks in `runs` while a person needs the machine.

    It also keeps the machine awake while tasks are running.
    """

    def __init__(
        self,
        farm: WorkerClient,
        registry: ProcessRegistry,
        keep_awake: KeepAwake,
        options: WorkerOptions,
        close_idle: Callable[[], object],
    ) -> None:
        """`close_idle` is called to free memory: it ends idle Blenders and the reserved task."""
        self._farm = farm
        self._registry = registry
        self._keep_awake = keep_awake
        self._sensor = options.sensor
        self._person = options.person
        self._close_idle = close_idle
        self._rule = MachineUse(started_by_hand=options.started_by_hand, now_s=clock.steady_s())
        self._wake = asyncio.Event()
        self._looking = asyncio.Lock()
        self._has_looked = asyncio.Event()
        self._is_signed_on = False
        self._reported: Availability | None = None
        self.settings = UseSettings()
        self.judgement = Judgement()
        self.is_person_there = False
        self.runs: set[TaskRun] = set()

    def look_soon(self) -> None:
        """Check the machine's use at once, as a task has begun or the settings have changed."""
        self._wake.set()

    def report_again(self) -> None:
        """Tell a new manager for whom this machine renders; after a split, it may not know."""
        self._reported = None
        self._has_looked.set()

    def has_to_wait(self, *, is_own: bool) -> bool:
        takes = self.judgement.takes
        return takes is Takes.NOTHING or (takes is Takes.OWN and not is_own)

    @contextmanager
    def watch(self, run: TaskRun) -> Iterator[None]:
        """Let a task give way to people while it runs."""
        self.runs.add(run)
        self._update_keep_awake()
        self.look_soon()
        try:
            yield
        finally:
            self.runs.discard(run)
            self._update_keep_awake()

    async def introduce(self) -> None:
        """Report for whom this machine renders after each sign-on, which may be to a new farm."""
        if self._sensor is not None:
            self._is_signed_on, self._reported = True, None
            await self.look()
            await self._report()

    async def run(self) -> None:
        if self._sensor is not None:
            async with asyncio.TaskGroup() as together:
                together.create_task(self._look_regularly())
                together.create_task(self._report_changes())

    async def _look_regularly(self) -> None:
        while True:
            self._wake.clear()
            await self.look()
            may_disturb = any(not run.is_own for run in self.runs)
            pause_s = LOOK_WHILE_RENDERING_S if may_disturb else LOOK_S
            await clock.aligned_wait(self._wake, pause_s)

    async def look(self) -> None:
        """Check once whether a person needs the machine, and suspend or resume tasks."""
        if self._sensor is not None:
            async with self._looking:
                self._judge(await self._sensor.look(self._registry.pids()))
                for run in tuple(self.runs):
                    if self.has_to_wait(is_own=run.is_own) and not run.is_suspended:
                        await self._stop(run)
                self._update_keep_awake()
                self._has_looked.set()

    def _judge(self, presence: Presence) -> None:
        settings = self.settings
        judgement = self._rule.judge(
            presence,
            now_s=clock.steady_s(),
            use=settings.use,
            away_after_s=settings.away_after_s,
            on_battery_allowed=settings.on_battery_allowed,
        )
        if judgement != self.judgement:
            log.info("%s %s", _RENDERS[judgement.takes], judgement.reason)
        is_needed = judgement.takes not in (Takes.EVERYTHING, self.judgement.takes)
        self.judgement = judgement
        self.is_person_there = is_person_there(presence, settings.away_after_s)
        if is_needed:
            self._close_idle()
        for run in self.runs:
            if not self.has_to_wait(is_own=run.is_own):
                run.resume()
                run.slot.set_gentle(is_gentle=judgement.is_gentle)

    def _update_keep_awake(self) -> None:
        """Keep the machine awake as long as any task runs that is not suspended."""
        self._keep_awake.set_needed(is_needed=any(not run.is_suspended for run in self.runs))

    async def _stop(self, run: TaskRun) -> None:
        """Suspend a task, or return it if its memory or graphics card is needed."""
        if self.judgement.may_hold and not uses_card(run.programs, run.commands.device_need):
            run.suspend()  # Suspend first, as measuring the memory takes a while.
            if await asyncio.to_thread(has_roomy_memory):
                return
        run.hand_back(f"Its machine is {self.judgement.reason}")

    async def _report_changes(self) -> None:
        """Report changes to the farm in a loop of its own, so people never wait for its answer."""
        while True:
            await self._has_looked.wait()
            self._has_looked.clear()
            await self._report()

    async def _report(self) -> None:
        assigned = (run for run in self.runs if run.stage is Stage.CONFIRMED)
        held = [parse_task_id(run.task.uuid) for run in assigned if run.is_suspended]
        availability = Availability(
            takes=self.judgement.takes,
            reason=self.judgement.reason,
            person=self._person,
            held=tuple(sorted(filter(None, held))),
        )
        if self._is_signed_on and availability != self._reported:
            # Set this before the request, during which `report_again` may reset it.
            self._reported = availability
            try:
                await self._farm.report_availability(availability)
            except FarmError as error:
                self._reported = None
                log.info("the farm does not know yet who uses this machine: %s", error)


class KeepAwake:
    """Keeps this machine from falling asleep by itself while needed, and for `pause_s` afterwards.

    `commands` are programs that keep it awake while they run, best first; None chooses those of
    this system. On desktops, people can still send the machine to sleep. If the system refuses, a
    warning says what to set.
    """

    def __init__(
        self, commands: Sequence[Sequence[str]] | None = None, *, pause_s: float = PAUSE_S
    ) -> None:
        self._commands = commands
        self._has_warned = False
        self._pause_s = pause_s
        self._needed, self._unneeded = asyncio.Event(), asyncio.Event()

    def set_needed(self, *, is_needed: bool) -> None:
        (self._needed if is_needed else self._unneeded).set()
        (self._unneeded if is_needed else self._needed).clear()

    async def run(self) -> None:
        while await self._needed.wait():
            async with self._awake():
                while await clock.wait_for(self._needed, self._pause_s):
                    await self._unneeded.wait()

    @asynccontextmanager
    async def _awake(self) -> AsyncIterator[None]:
        commands = self._commands
        if commands is None and private_bus():
            commands = ()
        elif commands is None:
            desktop = os.environ.get("XDG_CURRENT_DESKTOP", "")
            commands = await asyncio.to_thread(inhibitors, sys.platform, desktop, shutil.which)
        child = await self._start_first(commands)
        _holders.add(self)
        _set_windows_state(_CONTINUOUS | _SYSTEM_REQUIRED)
        try:
            yield
        finally:
            _holders.remove(self)
            _set_windows_state(_CONTINUOUS | (_SYSTEM_REQUIRED if _holders else 0))
            if child is not None:
                await _end(child)

    async def _start_first(
        self, commands: Sequence[Sequence[str]]
    ) -> asyncio.subprocess.Process | None:
        """Start the first command that does not end at once; None if all do."""
        for command in commands:
            if (child := await _start(command)) is None:
                continue
            try:
                async with asyncio.timeout(REFUSES_WITHIN_S):
                    await child.wait()
            except TimeoutError:
                if _ONLY_IDLE in command:
                    self._warn()
                return child
            except asyncio.CancelledError:
                await _end(child)
                raise
        has_bus = await asyncio.to_thread(_SYSTEM_BUS.exists)
        if commands and has_bus:
            self._warn()
        return None

    def _warn(self) -> None:
        if not self._has_warned:
            self._has_warned = True
            log.warning(
                "%s `flamenco-p2p doctor` says what to set.\n%s", MAY_FALL_ASLEEP, ALLOW_AWAKE
            )


def inhibitors(
    platform: str, desktop: str, exists: Callable[[str], object]
) -> Sequence[Sequence[str]]:
    """Return the commands that keep a machine awake while their input is open, best first.

    `desktop` is the value of XDG_CURRENT_DESKTOP: names, separated by colons.
    """
    if platform == "darwin":
        return (("caffeinate", "-i", _UNTIL_END_OF_INPUT),)
    if platform != "linux":
        return ()
    names = (name for name in desktop.split(":") if name in _DESKTOP_PROGRAMS)
    commands = (
        *(_DESKTOP_PROGRAMS[name] for name in names),
        *((*_LOGIND_PROGRAM, what, _UNTIL_END_OF_INPUT) for what in _LOGIND_KINDS),
    )
    return [command for command in commands if exists(command[0])]


async def _start(command: Sequence[str]) -> asyncio.subprocess.Process | None:
    """Start an inhibitor program. It ends with this process, because that closes its input."""
    try:
        return await asyncio.create_subprocess_exec(
            *command,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            stderr=asyncio.subprocess.DEVNULL,
            start_new_session=True,
        )
    except OSError as error:
        log.info("%s cannot keep this machine awake: %s", command[0], error)
        return None


async def _end(child: asyncio.subprocess.Process) -> None:
    """End the program and those that it has started."""
    if child.stdin is not None:
        child.stdin.close()
    try:
        async with asyncio.timeout(ENDS_WITHIN_S):
            await child.wait()
    except (TimeoutError, asyncio.CancelledError) as reason:
        if sys.platform != "win32":  # Windows has no `killpg`, and uses no inhibitor program.
            with suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGTERM)
        await child.wait()
        if isinstance(reason, asyncio.CancelledError):
            raise


def _set_windows_state(state: int) -> None:
    if sys.platform == "win32" and not private_bus():
        import ctypes

        ctypes.windll.kernel32.SetThreadExecutionState(state)
