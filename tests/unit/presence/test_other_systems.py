"""Windows and macOS, by recorded answers of their calls."""

import pytest

from flamenco_p2p.presence import macos, windows
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.presence.windows import WindowsPresence, WindowsState
from flamenco_p2p.rules.workers.machine_use import SCREEN_KEPT_ON, Presence, UnknownUse

AT_WORK = WindowsState(
    tick=600_000, last_input_tick=597_500, notifications=5, session=1, console=1, is_remote=False
)


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ({}, Presence(idle_s=2.5)),
        ({"tick": 400, "last_input_tick": 2**32 - 600}, Presence(idle_s=1.0)),  # after 49.7 days
        ({"notifications": 3}, Presence(idle_s=2.5, occupied_by="a full-screen program")),
        ({"notifications": 2}, Presence(idle_s=2.5)),  # NVIDIA's overlay
        (
            {"notifications": 2, "fills_screen": True},
            Presence(idle_s=2.5, occupied_by="a full-screen program"),
        ),
        ({"notifications": 1}, Presence(idle_s=2.5)),  # locked
        ({"session": 0}, Presence(idle_s=None, unknown=UnknownUse.SERVICE)),
        ({"console": 2}, Presence(idle_s=None, unknown=UnknownUse.OTHER_USER)),
        ({"console": 2, "is_remote": True}, Presence(idle_s=2.5)),
    ],
)
async def test_windows_tells_who_uses_it(
    changes: dict[str, int], expected: Presence, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(windows, "ask_windows", lambda: AT_WORK._replace(**changes))
    assert await WindowsPresence().look(()) == expected


# The beginning of each line, as macOS 14 prints it.
ASSERTIONS = """\
2024-05-02 10:11:12 +0200
Assertion status system-wide:
   BackgroundTask                 0
   PreventUserIdleDisplaySleep    {kept_on}
   PreventUserIdleSystemSleep     1
Listed by owning process:
   pid 356(powerd): [0x0000000100088a9c] 00:12:55 PreventUserIdleSystemSleep named: "display on"
{film}
"""
FILM = (
    '   pid 812(QuickTime Player): [0x0001a] 00:03:07 PreventUserIdleDisplaySleep named: "Playing"'
)


@pytest.mark.parametrize(
    ("output", "own_pids", "occupied_by"),
    [
        (ASSERTIONS.format(kept_on=0, film=""), (), ""),
        (ASSERTIONS.format(kept_on=1, film=FILM), (), SCREEN_KEPT_ON),
        (ASSERTIONS.format(kept_on=1, film=FILM), (812,), ""),
        ("", (), ""),
    ],
)
async def test_a_film_keeps_a_mac_in_use(
    output: str, own_pids: tuple[int, ...], occupied_by: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(macos, "seconds_since_input", lambda: 42.0)
    monkeypatch.setattr(macos, "answer_of", lambda *_: output)
    found = await macos.MacPresence().look(own_pids)
    assert found == Presence(idle_s=42.0, occupied_by=occupied_by)


async def test_a_system_that_fails_is_unknown(caplog: pytest.LogCaptureFixture) -> None:
    class Broken:
        async def look(self, _: object) -> Presence:
            raise RuntimeError("as never before")

        async def close(self) -> None:
            pass

    sensor = PresenceSensor(Broken())
    for _ in range(2):
        assert (await sensor.look(())).unknown == UnknownUse.SYSTEM
    assert len(caplog.records) == 1
