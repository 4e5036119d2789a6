"""Whether somebody uses this machine, asked of a real X server and a real D-Bus."""

import asyncio
import math
import os
import time
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest
from dbus_fast import Variant
from Xlib import X, Xatom
from Xlib.display import Display
from Xlib.ext import xtest

from flamenco_p2p.presence import display_servers, linux
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.rules.workers.machine_use import SCREEN_KEPT_ON, Presence, UnknownUse
from tests.integration.farm.desktops import (
    Service,
    WaylandServer,
    dbus_daemon,
    on_bus,
    write_authority,
    x_server,
)
from tests.support.idle_stopwatch import IdleStopwatch
from tests.unit.worker.fake_manager import serve_fake_manager
from tests.unit.worker.test_giving_way import spin, wait_until_it_runs, worker
from tests.unit.worker.test_loop import at_work

LOGIND = "/org/freedesktop/login1"
SESSION = f"{LOGIND}/session/_32"
SHIFT = 50
needs_bus = getattr(pytest.mark, "dbus-daemon")


@pytest.fixture(autouse=True)
def _no_desktop(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Hide this machine's own desktop, and search for a lost one at once."""
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "XAUTHORITY"):
        monkeypatch.delenv(name, raising=False)
    for name in ("DBUS_SYSTEM_BUS_ADDRESS", "DBUS_SESSION_BUS_ADDRESS"):
        monkeypatch.setenv(name, f"unix:path={tmp_path / 'no bus'}")
    monkeypatch.setattr(linux, "_RETRY_S", 0.0)
    monkeypatch.setattr(linux, "_RETRY_S", 0.0)
    monkeypatch.setattr(linux, "_LOGINS_S", 0.0)


@pytest.fixture
async def sensor() -> AsyncIterator[PresenceSensor]:
    sensor = PresenceSensor()
    yield sensor
    await sensor.close()


@pytest.fixture
def display(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    with x_server(tmp_path) as number:
        write_authority(tmp_path / "authority", number)
        monkeypatch.setenv("XAUTHORITY", str(tmp_path / "authority"))
        monkeypatch.setenv("DISPLAY", f":{number}.0")
        yield number


@pytest.fixture
def bus(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    with dbus_daemon(tmp_path) as address:
        monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", address)
        monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", address)
        yield address


def press_key() -> None:
    display = Display()
    for kind in (X.KeyPress, X.KeyRelease):
        xtest.fake_input(display, kind, SHIFT)
    display.sync()
    display.close()


@pytest.mark.Xvfb
async def test_a_key_press_ends_the_idle_time(display: str, sensor: PresenceSensor) -> None:
    first = (await sensor.look(())).idle_s
    await asyncio.sleep(0.3)
    later = (await sensor.look(())).idle_s
    await asyncio.to_thread(press_key)
    after = (await sensor.look(())).idle_s
    assert first is not None
    assert later is not None
    assert after is not None
    assert later >= first + 0.25
    assert after < later


@pytest.mark.Xvfb
async def test_a_look_at_an_x_server_is_cheap(display: str, sensor: PresenceSensor) -> None:
    await sensor.look(())
    began_s = time.process_time()
    for _ in range(100):
        await sensor.look(())
    assert (time.process_time() - began_s) / 100 < 0.005  # usually 0.2 ms


@pytest.mark.Xvfb
async def test_the_program_survives_its_x_server_and_finds_the_next(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sensor: PresenceSensor
) -> None:
    monkeypatch.setenv("XAUTHORITY", str(tmp_path / "authority"))
    with x_server(tmp_path) as number:
        write_authority(tmp_path / "authority", number)
        monkeypatch.setenv("DISPLAY", f":{number}")
        assert (await sensor.look(())).idle_s is not None
    for _ in range(3):
        assert await sensor.look(()) == Presence(idle_s=None, unknown=UnknownUse.DISPLAY)
    with x_server(tmp_path):
        assert (await sensor.look(())).idle_s is not None


@pytest.mark.Xvfb
async def test_a_display_with_another_password_is_unknown(
    display: str, sensor: PresenceSensor, tmp_path: Path
) -> None:
    write_authority(tmp_path / "authority", display, cookie=bytes(16))
    assert (await sensor.look(())).unknown == UnknownUse.DISPLAY


@pytest.mark.Xvfb
async def test_a_full_screen_program_needs_the_machine_until_the_screen_is_dark(
    display: str, sensor: PresenceSensor
) -> None:
    def act_as_window_manager() -> Display:
        connection = Display()
        root = connection.screen().root
        window = root.create_window(0, 0, 640, 480, 0, X.CopyFromParent)
        window.map()
        names = ("_NET_WM_STATE", "_NET_WM_STATE_FULLSCREEN", "_NET_ACTIVE_WINDOW")
        state, full, active = map(connection.intern_atom, names)
        window.change_property(state, Xatom.ATOM, 32, [full])
        root.change_property(active, Xatom.WINDOW, 32, [window.id])
        connection.sync()
        return connection

    assert not (await sensor.look(())).occupied_by
    connection = await asyncio.to_thread(act_as_window_manager)
    assert (await sensor.look(())).occupied_by == display_servers.FULL_SCREEN
    connection.force_screen_saver(X.ScreenSaverActive)
    connection.sync()
    assert not (await sensor.look(())).occupied_by
    connection.force_screen_saver(X.ScreenSaverReset)
    connection.close()  # the window goes, but stays noted as the active one
    assert not (await sensor.look(())).occupied_by


def logind(*, inhibitors: tuple[Any, ...] = (), **properties: Any) -> Service:
    """Stand in for logind, with one person at the screen unless `properties` say otherwise."""
    session = {
        "Active": Variant("b", True),
        "Class": Variant("s", "user"),
        "Type": Variant("s", "wayland"),
        "User": Variant("(uo)", [os.getuid() + 1, f"{LOGIND}/user/_1000"]),
        "IdleHint": Variant("b", False),
        "IdleSinceHint": Variant("t", 0),
        "LockedHint": Variant("b", False),
    }
    person = ("2", os.getuid() + 1, "anna", "seat0", SESSION)
    return Service(
        {
            (LOGIND, "ListSessions"): ("a(susso)", [person]),
            (LOGIND, "ListInhibitors"): ("a(ssssuu)", list(inhibitors)),
            (SESSION, "org.freedesktop.login1.Session"): ("a{sv}", session | properties),
        }
    )


@pytest.mark.parametrize(
    ("properties", "is_expected"),
    [
        ({}, lambda found: found.unknown == UnknownUse.OTHER_USER),
        ({"Class": Variant("s", "greeter")}, lambda found: found.idle_s == math.inf),
        ({"Active": Variant("b", False)}, lambda found: found.idle_s == math.inf),
        (
            {"IdleHint": Variant("b", True), "IdleSinceHint": Variant("t", 10**15)},
            lambda found: found.idle_s > 10**6,
        ),
        ({"IdleSinceHint": Variant("t", 10**15)}, lambda found: found.idle_s == 0),
        ({"LockedHint": Variant("b", True)}, lambda found: found.idle_s < 60),
    ],
)
@needs_bus
async def test_logind_tells_who_is_at_the_screen(
    bus: str,
    sensor: PresenceSensor,
    properties: dict[str, Variant],
    is_expected: Callable[[Presence], bool],
) -> None:
    async with on_bus(bus, "org.freedesktop.login1", logind(**properties)):
        found = await sensor.look(())
    assert is_expected(found), found


@needs_bus
async def test_a_program_that_keeps_the_screen_on_needs_the_machine(
    bus: str, sensor: PresenceSensor
) -> None:
    film = ("idle:sleep", "VLC", "Playing", "block", 1000, 1)
    own = ("idle", "flamenco-p2p", "Rendering", "block", 1000, 1)
    for inhibitors, occupied_by in (((own, film), SCREEN_KEPT_ON), ((own,), "")):
        async with on_bus(bus, "org.freedesktop.login1", logind(inhibitors=inhibitors)):
            assert (await sensor.look(())).occupied_by == occupied_by


@needs_bus
async def test_gnome_tells_its_idle_time_until_it_ends(bus: str, sensor: PresenceSensor) -> None:
    monitor, manager = "/org/gnome/Mutter/IdleMonitor/Core", "/org/gnome/SessionManager"
    gnome = Service(
        {
            (monitor, "GetIdletime"): ("t", 90_500),
            (manager, "InhibitedActions"): ("u", 4),
        }
    )
    async with (
        on_bus(bus, "org.gnome.Mutter.IdleMonitor", gnome),
        on_bus(bus, "org.gnome.SessionManager", gnome),
    ):
        assert await sensor.look(()) == Presence(idle_s=90.5)
        gnome.answers[manager, "InhibitedActions"] = ("u", 12)
        assert (await sensor.look(())).occupied_by == SCREEN_KEPT_ON
    assert await sensor.look(()) == Presence(idle_s=math.inf)


@needs_bus
async def test_the_person_at_the_screen_counts_more_than_a_desktop_in_the_background(
    bus: str, sensor: PresenceSensor
) -> None:
    background = Service({("/org/gnome/Mutter/IdleMonitor/Core", "GetIdletime"): ("t", 3_600_000)})
    other = logind(IdleSinceHint=Variant("t", 10**15))
    async with (
        on_bus(bus, "org.gnome.Mutter.IdleMonitor", background),
        on_bus(bus, "org.freedesktop.login1", other),
    ):
        assert (await sensor.look(())).idle_s == 0


@needs_bus
@pytest.mark.Xvfb
async def test_a_service_finds_the_desktop_that_began_after_it(
    bus: str, sensor: PresenceSensor, display: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    names = ("DISPLAY", "XAUTHORITY")
    lines = [f"{name}={os.environ[name]}" for name in names]
    for name in names:
        monkeypatch.delenv(name)
    systemd = Service({("/org/freedesktop/systemd1", "Environment"): ("as", lines)})
    assert (await sensor.look(())).idle_s == math.inf
    async with on_bus(bus, "org.freedesktop.systemd1", systemd):
        found = await sensor.look(())
    assert found.idle_s is not None
    assert found.idle_s < 60


@needs_bus
async def test_the_program_survives_its_bus(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sensor: PresenceSensor
) -> None:
    for _ in range(2):
        with dbus_daemon(tmp_path) as address:
            monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", address)
            async with on_bus(address, "org.freedesktop.login1", logind()):
                assert (await sensor.look(())).idle_s is None
        (tmp_path / "bus").unlink(missing_ok=True)
        assert (await sensor.look(())).idle_s == math.inf


async def until(sensor: PresenceSensor, is_so: Callable[[float | None], bool]) -> Presence:
    """Look until the idle time is as expected."""
    async with asyncio.timeout(30):
        while not is_so((found := await sensor.look(())).idle_s):  # noqa: ASYNC110
            await asyncio.sleep(0)
    return found


async def test_a_wayland_desktop_reports_when_it_becomes_idle(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sensor: PresenceSensor
) -> None:
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.setenv("WAYLAND_DISPLAY", "wayland-0")
    desktop = WaylandServer("wl_compositor", "wl_seat", "ext_idle_notifier_v1")
    async with desktop.serving(tmp_path / "wayland-0"):
        assert await sensor.look(()) == Presence(idle_s=0.0)
        await desktop.report(is_idle=True)
        await until(sensor, lambda idle_s: idle_s is not None and idle_s >= 5)
        await desktop.report(is_idle=False)
        await until(sensor, lambda idle_s: idle_s == 0)
    found = await until(sensor, lambda idle_s: idle_s is None)
    assert found.unknown == UnknownUse.WAYLAND


async def test_some_wayland_desktops_tell_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, sensor: PresenceSensor
) -> None:
    monkeypatch.setenv("WAYLAND_DISPLAY", str(tmp_path / "wayland"))
    async with WaylandServer("wl_compositor", "wl_seat").serving(tmp_path / "wayland"):
        assert await sensor.look(()) == Presence(idle_s=None, unknown=UnknownUse.WAYLAND)


async def test_a_machine_without_display_and_logins_is_free(sensor: PresenceSensor) -> None:
    assert (await sensor.look(())).idle_s == math.inf


@needs_bus
async def test_a_program_of_the_farm_stops_when_logind_says_that_somebody_is_back(
    bus: str, tmp_path: Path, sensor: PresenceSensor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(linux, "_LOGINS_S", 3600.0)  # only an idle machine may ask so rarely
    away = {"IdleHint": Variant("b", True), "IdleSinceHint": Variant("t", 10**15)}
    screen, back = logind(**away), logind(LockedHint=Variant("b", True))
    async with (
        on_bus(bus, "org.freedesktop.login1", screen),
        serve_fake_manager() as farm,
        at_work(loop := worker(farm, tmp_path / "worker", sensor)),
    ):
        farm.assign_task(spin(tmp_path / "count"), is_own=False)
        program = await wait_until_it_runs(loop)
        await loop.giving_way.look()
        assert program.status() != psutil.STATUS_STOPPED
        stopwatch = IdleStopwatch()
        screen.answers.update(back.answers)
        async with asyncio.timeout(60):
            while program.status() != psutil.STATUS_STOPPED:  # noqa: ASYNC110 -- another process
                await asyncio.sleep(0.01)
        assert stopwatch.read_s() < 2
