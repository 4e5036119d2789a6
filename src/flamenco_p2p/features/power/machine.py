"""Ask this machine's system who needs it, warn its people, and let it sleep or shut down."""

import asyncio
import ctypes
import logging
import math
import os
import re
import subprocess
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

import psutil
from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.farm.power import WhenDone
from flamenco_p2p.presence import linux, sensor
from flamenco_p2p.rules.workers.machine_use import Presence
from flamenco_p2p.system import hardware
from flamenco_p2p.system.power import private_bus
from flamenco_p2p.system.tools import NO_WINDOW, answer_of, output_of, runs_on, user_id
from flamenco_p2p.worker.giving_way import KeepAwake

log = logging.getLogger(__name__)

WORKING_CORES: Final = 0.5  # a bake on one core leaves room for the farm, but must not be cut off
_ANSWER_S: Final = 30.0
_PERMISSION_S: Final = 300.0  # for a person to answer
_TO_SYSTEM_EVENTS: Final = 'tell application "System Events" to'
_TITLE: Final = "Render farm"
_LOGIND: Final = ("org.freedesktop.login1", "/org/freedesktop/login1")
_MANAGER: Final = "org.freedesktop.login1.Manager"
_NOTIFICATIONS: Final = "org.freedesktop.Notifications"
_EXECUTION_STATE, _SYSTEM_REQUIRED, _THIS_SESSION = 16, 1, -1  # of Windows
_CAPABILITIES_BYTES, _MODERN_STANDBY = 76, 20  # SYSTEM_POWER_CAPABILITIES, and its field AoAc
_SCREEN_OFF: Final = (0xFFFF, 0x112, 0xF170, 2)  # to all windows: WM_SYSCOMMAND, SC_MONITORPOWER
_SHUTDOWN_PRIVILEGE: Final = 19
# macOS itself holds such an assertion while the screen is on.
_KEEPS_MAC_AWAKE: Final = r"pid \d+\((?!powerd\))(.*?)\): .*\bPrevent(?:UserIdle)?SystemSleep\b"


class Logind:
    def __init__(self) -> None:
        self._bus = linux.Bus(private_bus() or linux.system_bus_address())

    async def inhibitor(self, action: WhenDone) -> str:
        """Name a program that keeps the machine on. logind itself lets root ignore them."""
        kind = "sleep" if action is WhenDone.SLEEP else "shutdown"
        locks = await self._bus.call(*_LOGIND, f"{_MANAGER}.ListInhibitors") or ()
        for what, who, _, mode, *_ in locks:
            if mode.startswith("block") and {kind, "sleep"} & {*what.split(":")}:
                return f"“{who}”"
        return ""

    async def warn(self, text: str, seconds: int) -> None:
        desktop = linux.Bus(private_bus() or linux.session_bus_address())
        await desktop.call(
            _NOTIFICATIONS, "/org/freedesktop/Notifications", f"{_NOTIFICATIONS}.Notify",
            "susssasa{sv}i", "flamenco-p2p", 0, "", _TITLE, text, [], {}, seconds * 1000,
        )  # fmt: skip
        await desktop.close()

    async def turn_off(self, action: WhenDone) -> str:
        """Return why the system refuses, and the remedy; "" if it accepts."""
        sleeps, asks_password = action is WhenDone.SLEEP, False
        method, right = ("Suspend", "suspend") if sleeps else ("PowerOff", "power-off")
        answer = await self._bus.send(
            *_LOGIND, f"{_MANAGER}.{method}", "b", asks_password, within_s=_ANSWER_S
        )
        if answer is None:
            return "logind does not answer. This needs systemd or elogind, outside a container"
        if not answer.error_name:
            return ""
        remedy = f"Check that `systemctl {method.lower()}` works there"
        if answer.error_name.endswith(("AccessDenied", "AuthorizationRequired")):
            right = f"org.freedesktop.login1.{right}"  # the second if another user is logged in
            remedy = f"Allow {right} and {right}-multiple-sessions for the node's user in polkit"
        return _refusal(str(answer.body[0] if answer.body else answer.error_name), remedy)

    async def close(self) -> None:
        await self._bus.close()


class Windows:
    def __init__(self) -> None:
        self._dlls: Any = getattr(ctypes, "windll")  # noqa: B009 -- the type checker runs on Linux

    async def inhibitor(self, _: WhenDone) -> str:
        state = ctypes.c_uint32()
        ask = self._dlls.powrprof.CallNtPowerInformation
        ask(_EXECUTION_STATE, None, 0, ctypes.byref(state), ctypes.sizeof(state))
        return "a program (see `powercfg /requests`)" if state.value & _SYSTEM_REQUIRED else ""

    async def warn(self, text: str, seconds: int) -> None:
        """The time limit is for a call that waits. Without it, the box is there in the morning."""
        show, answer = self._dlls.wtsapi32.WTSSendMessageW, ctypes.byref(ctypes.c_uint32())
        box = None, _THIS_SESSION, _TITLE, 2 * len(_TITLE), text, 2 * len(text), 0, seconds
        _in_background(partial(show, *box, answer, True))

    def has_modern_standby(self) -> bool:
        capabilities = (ctypes.c_ubyte * _CAPABILITIES_BYTES)()
        self._dlls.powrprof.GetPwrCapabilities(capabilities)
        return bool(capabilities[_MODERN_STANDBY])

    async def turn_off(self, action: WhenDone) -> str:
        remedy = "The node's user needs the right “Shut down the system”"
        if action is WhenDone.SHUT_DOWN:  # any delay would imply /f, which discards unsaved work
            program = os.environ.get("SYSTEMROOT", r"C:\Windows") + r"\System32\shutdown.exe"
            return await asyncio.to_thread(_run, (program, "/s", "/t", "0"), remedy)
        if self.has_modern_standby():  # there, SetSuspendState fails or hibernates
            self._dlls.user32.PostMessageW(*map(ctypes.c_size_t, _SCREEN_OFF))
            return ""
        self._dlls.ntdll.RtlAdjustPrivilege(_SHUTDOWN_PRIVILEGE, 1, 0, ctypes.byref(ctypes.c_int()))
        suspend = self._dlls.powrprof.SetSuspendState  # returns when the machine has woken
        suspend.restype = ctypes.c_bool
        if await asyncio.to_thread(suspend, 0, 0, 0):
            return ""
        return f"Windows refuses to sleep. {remedy}, and `powercfg /a` must list “Standby”"


class Mac:
    async def inhibitor(self, _: WhenDone) -> str:
        assertions = await asyncio.to_thread(answer_of, "/usr/bin/pmset", "-g", "assertions")
        return f"“{found[1]}”" if (found := re.search(_KEEPS_MAC_AWAKE, assertions)) else ""

    async def warn(self, text: str, seconds: int) -> None:
        """macOS shows a notification only if Script Editor may send them, and does not ask."""
        script = f'display alert "{_TITLE}" message (item 1 of argv) giving up after {seconds}'
        command = ("/usr/bin/osascript", "-e", f"on run argv\n{script}\nend run", text)
        _in_background(partial(output_of, *command, limit_s=seconds + _ANSWER_S))

    async def turn_off(self, action: WhenDone) -> str:
        remedy = "Start the node as the user who is logged in"
        if action is WhenDone.SHUT_DOWN:
            by_event = ("/usr/bin/osascript", "-e", f"{_TO_SYSTEM_EVENTS} shut down")
            command = ("/sbin/shutdown", "-h", "now") if user_id() == 0 else by_event
            more = ", and let it control System Events (Privacy & Security, Automation)"
            if not (refusal := await asyncio.to_thread(_run, command, remedy + more)):
                return ""
            log.warning("This machine sleeps instead of shutting down: %s.", refusal)
        return await asyncio.to_thread(_run, ("/usr/bin/pmset", "sleepnow"), remedy)


def _in_background(call: Callable[[], object]) -> None:
    threading.Thread(target=call, daemon=True).start()


def _run(command: tuple[str, ...], remedy: str) -> str:
    try:
        done = subprocess.run(  # noqa: S603 -- programs of the system
            command, stdin=subprocess.DEVNULL, capture_output=True, check=False, timeout=_ANSWER_S,
            encoding="oem" if NO_WINDOW else "utf-8", errors="replace", creationflags=NO_WINDOW,
        )  # fmt: skip
    except (OSError, subprocess.TimeoutExpired) as error:
        return _refusal(str(error), remedy)
    return _refusal(done.stderr or done.stdout, remedy) if done.returncode else ""


def _refusal(said: str, remedy: str) -> str:
    return f"the system refuses ({' '.join(said.split()).rstrip('.')[:200]}). {remedy}"


def own_system() -> Logind | Windows | Mac:
    if private_bus():
        return Logind()
    return Windows() if runs_on("win32") else Mac() if runs_on("darwin") else Logind()


def prepare_shutdown() -> None:
    """Let macOS ask now, and not at night, whether this program may shut it down."""
    if isinstance(own_system(), Mac) and user_id() != 0:
        command = ("/usr/bin/osascript", "-e", f"{_TO_SYSTEM_EVENTS} count processes")
        _in_background(partial(output_of, *command, limit_s=_PERMISSION_S))


class Machine:
    """Looks more closely than the worker does: also at terminals, and with nobody logged in."""

    def __init__(self) -> None:
        self.system = own_system()
        self._sensor = sensor.PresenceSensor()
        self._sample: sensor.Sample | None = None
        self._program_reason = ""
        self.keep_awake = KeepAwake()

    async def stay_awake(self) -> None:
        """Stop the system's own timer: Windows sleeps two minutes after a wake-up call."""
        self.keep_awake.set_needed(is_needed=not (await self.presence()).on_battery)

    async def presence(self) -> Presence:
        found = await self._sensor.look(())
        if found.idle_s is None:
            return found
        return replace(found, idle_s=min(found.idle_s, await asyncio.to_thread(_terminal_idle_s)))

    async def program_reason(self, action: WhenDone) -> str:
        if self._sample is None or clock.steady_s() - self._sample.at_s >= sensor.PERIOD_S:
            self._program_reason = await asyncio.to_thread(self._measure)
            if inhibitor := await self.system.inhibitor(action):
                self._program_reason = f"{inhibitor} keeps it awake"
        return self._program_reason

    @staticmethod
    def has_open_blender() -> bool:
        """On Windows and Linux, Blender lets a shutdown discard unsaved work."""
        for process in psutil.process_iter():
            with suppress(psutil.Error, OSError):
                words = process.cmdline() if process.name().lower().startswith("blender") else ()
                if words and {"-b", "--background"}.isdisjoint(words):
                    return True
        return False

    def _measure(self) -> str:
        before, self._sample = self._sample, sensor.sample()
        if before is None or self._sample.at_s - before.at_s > sensor.REMEMBERED_S:
            return "it checks whether other programs work"
        cores = sensor.cores_by_program(before, self._sample, {os.getpid()}).values()
        works = max(cores, default=0) >= WORKING_CORES or sum(cores) >= sensor.BUSY_CORES
        works = works or sensor.is_graphics_card_busy()
        works = works or hardware.any_graphics_load() >= sensor.GRAPHICS_PERCENT
        return "another program works" if works else ""

    async def close(self) -> None:
        await self._sensor.close()
        if isinstance(self.system, Logind):
            await self.system.close()


def _terminal_idle_s() -> float:
    """Return the time since the last input at a login's terminal, as over SSH."""
    read_s = -math.inf
    for terminal in filter(None, (user.terminal for user in psutil.users())):
        with suppress(OSError):
            read_s = max(read_s, Path("/dev", terminal).stat().st_atime)
    return clock.now_ms() / 1000 - read_s
