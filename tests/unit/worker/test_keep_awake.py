"""The machine stays awake while tasks run, and no longer."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import psutil
import pytest

from flamenco_p2p.worker.giving_way import KeepAwake, inhibitors

LIMIT_S = 30.0


async def until(path: Path, *, exists: bool) -> None:
    async with asyncio.timeout(LIMIT_S):
        while path.exists() is not exists:  # noqa: ASYNC110, ASYNC240 -- a file has no event
            await asyncio.sleep(0.01)


@pytest.mark.posix
async def test_a_program_keeps_the_machine_awake_until_the_last_task_ends(tmp_path: Path) -> None:
    mark = tmp_path / "awake"
    script = f'[ -e "{mark}" ] && exit; touch "{mark}"; cat; rm "{mark}"'
    keep_awake = KeepAwake([("sh", "-c", script)], pause_s=0.01)
    async with asyncio.TaskGroup() as group:
        running = group.create_task(keep_awake.run())
        for _ in range(2):
            assert not mark.exists()
            keep_awake.set_needed(is_needed=True)
            await until(mark, exists=True)
            keep_awake.set_needed(is_needed=True)
            await asyncio.sleep(0.1)
            assert mark.exists()
            keep_awake.set_needed(is_needed=False)
            await until(mark, exists=False)
        running.cancel()


@pytest.mark.posix
async def test_a_task_that_follows_soon_keeps_the_same_program(tmp_path: Path) -> None:
    starts = tmp_path / "starts"
    keep_awake = KeepAwake([("sh", "-c", f'echo >> "{starts}"; cat')], pause_s=LIMIT_S)
    async with asyncio.TaskGroup() as group:
        running = group.create_task(keep_awake.run())
        for _ in range(3):
            keep_awake.set_needed(is_needed=True)
            await until(starts, exists=True)
            keep_awake.set_needed(is_needed=False)
            await asyncio.sleep(0.01)
        running.cancel()
    assert len(starts.read_text()) == 1


@pytest.mark.parametrize("command", [(), ("/no/such/program",), ("false",)])
async def test_nothing_fails_where_nothing_keeps_the_machine_awake(command: Sequence[str]) -> None:
    keep_awake = KeepAwake([command] if command else [], pause_s=0)
    async with asyncio.TaskGroup() as group:
        running = group.create_task(keep_awake.run())
        for _ in range(2):
            keep_awake.set_needed(is_needed=True)
            await asyncio.sleep(0.05)
            keep_awake.set_needed(is_needed=False)
            await asyncio.sleep(0.05)
        assert not running.done()
        running.cancel()


@pytest.mark.posix
async def test_a_program_that_is_refused_is_followed_by_the_next_one(tmp_path: Path) -> None:
    mark = tmp_path / "awake"
    second = ("sh", "-c", f'touch "{mark}"; cat; rm "{mark}"')
    keep_awake = KeepAwake([("false",), second], pause_s=0)
    async with asyncio.TaskGroup() as group:
        running = group.create_task(keep_awake.run())
        keep_awake.set_needed(is_needed=True)
        await until(mark, exists=True)
        keep_awake.set_needed(is_needed=False)
        await until(mark, exists=False)
        running.cancel()


@pytest.mark.posix
async def test_a_machine_that_may_only_stop_loginds_timer_says_what_to_set(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.worker.giving_way.REFUSES_WITHIN_S", 0.05)
    keep_awake = KeepAwake([("sh", "-c", "cat", "--what=idle")])
    async with asyncio.TaskGroup() as group, asyncio.timeout(LIMIT_S):
        running = group.create_task(keep_awake.run())
        keep_awake.set_needed(is_needed=True)
        while "/etc/polkit-1/rules.d" not in caplog.text:  # noqa: ASYNC110 -- a log has no event
            await asyncio.sleep(0.01)
        running.cancel()


@pytest.mark.posix
async def test_a_program_whose_child_never_ends_is_ended_with_it(tmp_path: Path) -> None:
    """`kde-inhibit` waits for its child, which has another input."""
    numbers = tmp_path / "pids"
    new = f"{numbers}.new"
    script = f'sleep 600 < /dev/null & echo $$ $! > "{new}"; mv "{new}" "{numbers}"; wait'
    keep_awake = KeepAwake([("sh", "-c", script)], pause_s=0)
    async with asyncio.TaskGroup() as group:
        running = group.create_task(keep_awake.run())
        keep_awake.set_needed(is_needed=True)
        await until(numbers, exists=True)
        keep_awake.set_needed(is_needed=False)
        async with asyncio.timeout(LIMIT_S):
            while any(map(is_running, map(int, numbers.read_text().split()))):  # noqa: ASYNC110 -- other processes
                await asyncio.sleep(0.01)
        running.cancel()


def is_running(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.parametrize(
    ("platform", "desktop", "program"),
    [
        ("linux", "", "systemd-inhibit"),
        ("linux", "ubuntu:GNOME", "gnome-session-inhibit"),
        ("linux", "KDE", "kde-inhibit"),
        ("linux", "XFCE", "systemd-inhibit"),
        ("darwin", "", "caffeinate"),
    ],
)
def test_each_system_has_its_own_program(platform: str, desktop: str, program: str) -> None:
    assert inhibitors(platform, desktop, lambda _: True)[0][0] == program


def test_a_desktop_without_such_a_program_leaves_it_to_logind() -> None:
    found = inhibitors("linux", "KDE", lambda name: name == "systemd-inhibit")
    assert {command[0] for command in found} == {"systemd-inhibit"}
    assert not inhibitors("linux", "", lambda _: False)
    assert not inhibitors("win32", "", lambda _: True)


def test_logind_is_asked_for_what_the_suggested_rule_allows_before_the_weakest_kind() -> None:
    kinds = [command[-2] for command in inhibitors("linux", "", lambda _: True)]
    assert kinds[-2:] == ["--what=sleep", "--what=idle"]
