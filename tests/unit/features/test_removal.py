"""When a node that came with the add-on asks whether it stays."""

import asyncio
import math
import os
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from flamenco_p2p.common.machine import addon_notes
from flamenco_p2p.features.removal import service
from flamenco_p2p.features.removal.rules import Stage, after_search, may_open_page
from flamenco_p2p.features.removal.service import STAGE_NOTE, RemovalService
from flamenco_p2p.rules.workers.machine_use import Presence, UnknownUse
from flamenco_p2p.system.background import background

URL = "http://the.node"


@pytest.mark.parametrize(
    ("searches", "is_asking"),
    [
        ((False,), False),
        ((False, False), True),
        ((False, True, False), False),  # two updates
        ((False, None, False), False),
        ((None, None, None), False),
        ((False, False, None), True),
        ((False, False, True), False),
    ],
)
def test_the_addon_must_be_missing_twice_in_a_row(searches, is_asking: bool) -> None:
    stage = Stage.HAS_ADDON
    for has_addon in searches:
        stage = after_search(stage, has_addon=has_addon)
    assert stage.is_asking == is_asking


@pytest.mark.parametrize(
    ("presence", "may_open"),
    [
        (Presence(idle_s=3), True),
        (Presence(idle_s=3, occupied_by="a game"), False),
        (Presence(idle_s=3600), False),
        (Presence(idle_s=math.inf), False),
        (Presence(idle_s=None, unknown=UnknownUse.SERVICE), False),
        (Presence(idle_s=None, unknown=UnknownUse.OTHER_USER), False),
    ],
)
def test_the_page_opens_only_for_somebody_who_sees_it(presence: Presence, may_open: bool) -> None:
    assert may_open_page(presence) == may_open


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A user at a desktop whose browser lists its pages in a file, and a node in a time lapse."""
    for name in [*os.environ]:
        if name.startswith(("XDG_", "BLENDER_USER", "INVOCATION_ID", "DISPLAY")):
            monkeypatch.delenv(name)
    for name in ("HOME", "PATH", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(name, str(tmp_path))
    for bus in ("SYSTEM", "SESSION"):
        monkeypatch.setenv(f"DBUS_{bus}_BUS_ADDRESS", f"unix:path={tmp_path}/no-bus")
    monkeypatch.setenv("WAYLAND_DISPLAY", "silent")
    (tmp_path / "xdg-open").write_text('#!/bin/sh\necho "$1" >> "$HOME/pages"\n')
    (tmp_path / "xdg-open").chmod(0o755)
    monkeypatch.setattr(service, "SEARCH_EVERY_S", 0.01)
    monkeypatch.setattr(service, "WHILE_ASKING_EVERY_S", 0.01)
    return tmp_path


@asynccontextmanager
async def running(home: Path) -> AsyncIterator[RemovalService]:
    node = RemovalService(lambda: URL, pytest.fail)
    async with background(node.run()):
        yield node


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(60):
        while not await asyncio.to_thread(condition):  # noqa: ASYNC110 -- files tell nobody
            await asyncio.sleep(0.01)


async def note_origin(program: str) -> None:
    await asyncio.to_thread(addon_notes.write_note, os.environ, addon_notes.ORIGIN_NOTE, program)


def install_addon(home: Path) -> None:
    (addon := home / ".config/blender/5.2/extensions/mine/flamenco_p2p").mkdir(parents=True)
    (addon / "__init__.py").touch()


def stored_stage() -> str | None:
    return addon_notes.read_note(os.environ, STAGE_NOTE)


@pytest.mark.linux
async def test_the_page_opens_once_and_the_question_goes_when_the_addon_is_back(home) -> None:
    await note_origin(sys.prefix)
    async with running(home):
        await until(lambda: stored_stage() == Stage.SHOWN)
    async with running(home) as node:
        await until(lambda: node.is_asking)
        await asyncio.to_thread(install_addon, home)
        await until(lambda: not node.is_asking)
    assert (await asyncio.to_thread((home / "pages").read_text)).split() == [URL]


@pytest.mark.linux
async def test_a_node_that_is_kept_never_searches_again(home: Path) -> None:
    await note_origin(sys.prefix)
    async with running(home) as node:
        await until(lambda: stored_stage() == Stage.SHOWN)
        await node.keep()
        assert not node.is_asking
    await asyncio.wait_for(RemovalService(lambda: URL, pytest.fail).run(), 60)


@pytest.mark.linux
@pytest.mark.parametrize("origin", [None, "", "/another/program"])
async def test_a_program_that_came_another_way_never_searches(home: Path, origin) -> None:
    if origin is not None:
        await note_origin(origin)
    await asyncio.wait_for(RemovalService(lambda: URL, pytest.fail).run(), 60)
    assert await asyncio.to_thread(stored_stage) is None
