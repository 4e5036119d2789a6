"""Sleep, shutdown and waking of this machine, and Wake on LAN for others.

On Linux with logind, one child process announces sleep and shutdown. `systemd-inhibit` delays them
for up to five seconds, and `gdbus` under it prints logind's signals. Ending the two lets the
machine go on; they also end when nobody reads their output. This needs no D-Bus library. There is
no warning where logind or one of the programs is missing, as in a container, nor on other systems.
Waking is noticed everywhere, by the clocks.
"""

import asyncio
import logging
import os
import re
import shutil
import socket
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import psutil

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.rules.cluster.network_interfaces import Interface, select_interfaces
from flamenco_p2p.system import networks
from flamenco_p2p.system.tools import runs_on

log = logging.getLogger(__name__)

CLOCK_POLL_S: Final = 1.0
MIN_SLEEP_S: Final = 1.0  # less may be a clock that is being corrected
RETRY_S: Final = 30.0
MAX_FAILED_WARNINGS: Final = 3
_TERMINATE_S: Final = 2.0

PowerCallback = Callable[[], Awaitable[None]]
WakeCallback = Callable[[float], Awaitable[None]]

WAKE_PORT: Final = 9
# Since version 27, macOS shows 02:00:00:00:00:00 in place of each address.
_ETHERNET: Final = re.compile(r"(?!0[02](?::00){5})(?:[0-9a-f]{2}:){5}[0-9a-f]{2}")


def private_bus() -> str:
    """Return the address of a bus whose logind replaces the system's power management, or ""."""
    return os.environ.get("RENDER_FARM_POWER_BUS", "")


async def watch_power(
    on_sleep: PowerCallback, on_wake: WakeCallback, on_shutdown: PowerCallback
) -> None:
    """Call the callbacks until cancelled. They must not raise.

    The machine waits for `on_sleep` and `on_shutdown`, a few seconds at most. `on_wake` gets
    the seconds that it slept. Where no warning exists, only `on_wake` is called.
    """
    async with asyncio.TaskGroup() as group:
        woken = asyncio.Event()
        group.create_task(_watch_clocks(on_wake, woken))
        group.create_task(_watch_warnings({"sleep": on_sleep, "shutdown": on_shutdown}, woken))


async def _watch_clocks(on_wake: WakeCallback, woken: asyncio.Event) -> None:
    before_s = clock.suspended_s()
    while True:
        await clock.aligned_sleep(CLOCK_POLL_S)
        now_s = clock.suspended_s()
        if now_s - before_s > MIN_SLEEP_S:
            log.info("this machine slept for %.0f s", now_s - before_s)
            woken.set()
            await on_wake(now_s - before_s)
        before_s = now_s


async def _watch_warnings(callbacks: dict[str, PowerCallback], woken: asyncio.Event) -> None:
    warning_command = await asyncio.to_thread(_warning_command)
    failures = 0
    while warning_command and failures < MAX_FAILED_WARNINGS:
        woken.clear()
        warning = await _wait_for_warning(warning_command, callbacks)
        failures = 0 if warning else failures + 1
        # The machine goes now, or the sleep or shutdown was cancelled.
        await clock.wait_for(woken, RETRY_S)
    log.info("this system does not warn before it sleeps")


async def _wait_for_warning(
    warning_command: Sequence[str], callbacks: dict[str, PowerCallback]
) -> str | None:
    """Delay sleep and shutdown until the next warning was handled; return the warning, if any."""
    try:
        child = await asyncio.create_subprocess_exec(
            *warning_command,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.DEVNULL,
            start_new_session=True,
        )
    except OSError as error:
        log.info("%s cannot be started: %s", warning_command[0], error)
        return None
    assert child.stdout is not None  # noqa: S101 -- it is a pipe
    try:
        async for line in child.stdout:
            if (warning := parse_warning(line.decode(errors="replace"))) is not None:
                await callbacks[warning]()
                return warning
        return None
    finally:
        await _terminate(child)


async def _terminate(child: asyncio.subprocess.Process) -> None:
    with suppress(ProcessLookupError):
        child.terminate()
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(_TERMINATE_S):
                await child.wait()
    finally:
        if child.returncode is None:  # it ignores the signal, or this task is cancelled
            with suppress(ProcessLookupError):
                child.kill()
            await child.wait()


def parse_warning(line: str) -> str | None:
    """Return the warning in a line of `gdbus monitor`: "sleep", "shutdown", or None."""
    for signal, warning in (("PrepareForSleep", "sleep"), ("PrepareForShutdown", "shutdown")):
        if f".Manager.{signal} (true" in line:
            return warning
    return None


def _warning_command() -> Sequence[str]:
    has_logind = runs_on("linux") and not private_bus() and Path("/run/systemd/inhibit").is_dir()
    if not (has_logind and shutil.which("systemd-inhibit") and shutil.which("gdbus")):
        return ()
    return (
        "systemd-inhibit", "--what=sleep:shutdown", "--mode=delay", "--who=flamenco-p2p",
        "--why=Telling the render farm that this machine leaves",
        "gdbus", "monitor", "--system", "--dest", "org.freedesktop.login1",
        "--object-path", "/org/freedesktop/login1",
    )  # fmt: skip


def own_cards(host: str) -> tuple[NetworkCard, ...]:
    """Return the cards of a node that serves on `host`. Blocks."""
    try:
        found = psutil.net_if_addrs()
    except OSError:
        return ()
    return tuple(
        NetworkCard(mac, str(interface.network))
        for interface in _interfaces(host)
        for address in found.get(interface.name, ())
        if address.family == psutil.AF_LINK
        and _ETHERNET.fullmatch(mac := address.address.replace("-", ":").lower())
    )


def send_magic_packets(cards: Iterable[NetworkCard], host: str) -> None:
    """Wake the machines with these cards on the networks of `host`. Blocks briefly."""
    valid = [card for card in cards if _ETHERNET.fullmatch(card.mac)]
    for interface in _interfaces(host):
        here = {card.mac for card in valid if card.network == str(interface.network)}
        if interface.broadcast is None or not here:
            continue
        with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
            out.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            out.bind((interface.address, 0))
            for mac in here:
                out.sendto(magic_packet(mac), (interface.broadcast, WAKE_PORT))


def magic_packet(mac: str) -> bytes:
    return b"\xff" * 6 + bytes.fromhex(mac.replace(":", "")) * 16


def _interfaces(host: str) -> list[Interface]:
    """Return those that lead to other machines; none if a node serves only its own."""
    try:
        return [one for one in select_interfaces(networks.interfaces(), host) if not one.loopback]
    except OSError:
        return []
