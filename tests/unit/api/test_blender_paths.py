"""Handlers that find and check Blender on this machine, on a real socket."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import aiohttp
import pytest
from aiohttp import web

from flamenco_p2p import routes
from flamenco_p2p.api import settings
from flamenco_p2p.api.app import load_handler
from flamenco_p2p.api.middleware import error_middleware
from flamenco_p2p.api.request_context import FARM, Farm
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.unit.loopback import served

TOKEN = "5" * 64
FOUND = Programs(
    (
        BlenderProgram((4, 2, 1), "configured", ("/opt/b/blender",), "/opt/b/blender"),
        BlenderProgram((3, 4, 1), "installed", ("/usr/bin/blender",), "/usr/bin/blender"),
        BlenderProgram((4, 5, 0), "installed", ("/home/a/blender",), "/home/a/blender"),
        BlenderProgram((5, 0, 1), "embedded", ("python", "x"), "embedded in this program"),
    )
)


class Node:
    """A node with these handlers."""

    def __init__(self) -> None:
        self.programs: asyncio.Future[Programs] = asyncio.get_running_loop().create_future()
        self.url = ""

    async def ask(self, path: str | None = None, *, token: str = "") -> Any:
        headers = {"Authorization": f"Bearer {token}"} if token else {}
        method, body = ("GET", None) if path is None else ("POST", {"path": path})
        async with (
            aiohttp.ClientSession() as session,
            session.request(method, self.url, headers=headers, json=body) as answer,
        ):
            assert answer.status == 200
            return await answer.json()


@pytest.fixture
async def node(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Node]:
    node = Node()
    app = web.Application(middlewares=[error_middleware])
    app[FARM] = cast(
        Farm,
        SimpleNamespace(
            token=TOKEN,
            worker=lambda: node,
            cluster=SimpleNamespace(is_member_address=lambda _: False),
        ),
    )
    app.router.add_get("/", load_handler(routes.FIND_BLENDER_EXE_PATH.handler))
    app.router.add_post("/", load_handler(routes.CHECK_BLENDER_EXE_PATH.handler))
    monkeypatch.setattr(shutil, "which", {"blender": "/usr/bin/blender", "b": "/usr/bin/true"}.get)
    async with served(app) as node.url:
        yield node


@pytest.fixture
def program(tmp_path: Path) -> str:
    """A program that reports to be Blender, in its own folder."""
    script = tmp_path / "blender"
    script.write_text("#!/bin/sh\necho Blender 4.3.2\ntouch $0.ran\n")
    script.chmod(0o755)
    return str(script)


def has_run(program: str) -> bool:
    return Path(f"{program}.ran").exists()


async def test_everybody_may_list_the_blenders_that_were_found(node: Node) -> None:
    node.programs.set_result(FOUND)
    blenders = [
        (blender["source"], blender["path"], blender["cause"]) for blender in await node.ask()
    ]
    assert blenders == [
        ("input_path", "/opt/b/blender", "Blender 4.2.1"),
        ("path_envvar", "/usr/bin/blender", "Blender 3.4.1"),
        ("system_location", "/home/a/blender", "Blender 4.5.0"),
        ("default", "blender", "Blender 5.0.1, embedded"),
    ]


@pytest.mark.parametrize(
    ("requested", "path"),
    [
        ("", "/opt/b/blender"),
        ("blender", "/usr/bin/blender"),
        ("/home/a/blender", "/home/a/blender"),
    ],
)
async def test_the_blenders_that_were_found_are_usable(
    node: Node, requested: str, path: str
) -> None:
    node.programs.set_result(FOUND)
    checked = await node.ask(requested)
    assert (checked["input"], checked["path"], checked["is_usable"]) == (requested, path, True)


async def test_no_program_is_run_for_other_users(node: Node, program: str) -> None:
    node.programs.set_result(FOUND)
    for token in ("", "6" * 64):
        checked = await node.ask(program, token=token)
        assert (checked["path"], checked["source"]) == ("", "input_path")
        assert not checked["is_usable"]
        assert "this machine's user" in checked["cause"]
    assert not has_run(program)


@pytest.mark.posix
async def test_this_machines_user_may_check_any_program(node: Node, program: str) -> None:
    node.programs.set_result(FOUND)
    for requested in (program, program.rpartition("/")[0]):
        checked = await node.ask(requested, token=TOKEN)
        assert (checked["input"], checked["path"]) == (requested, program)
        assert checked["is_usable"]
        assert checked["cause"] == "Blender 4.3.2"
    assert has_run(program)


@pytest.mark.parametrize(
    ("requested", "source", "reason"),
    [
        ("/no/such/blender", "input_path", "There is no such program"),
        ("./blender", "input_path", "There is no such program"),
        ("gimp", "path_envvar", "There is no such program"),
        pytest.param("b", "path_envvar", "is not a working Blender", marks=pytest.mark.posix),
    ],
)
async def test_a_program_that_is_not_blender_is_refused_with_a_reason(
    node: Node, requested: str, source: str, reason: str
) -> None:
    node.programs.set_result(FOUND)
    checked = await node.ask(requested, token=TOKEN)
    assert not checked["is_usable"]
    assert checked["source"] == source
    assert reason in checked["cause"]


async def test_a_node_without_blender_finds_none(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def none() -> Programs:
        return Programs()

    monkeypatch.setattr(settings, "find_programs", none)
    node.programs.cancel()  # its worker has ended
    for token in ("", TOKEN):
        assert await node.ask(token=token) == []
        checked = await node.ask("", token=token)
        assert (checked["is_usable"], checked["source"]) == (False, "default")
        assert "No Blender was found" in checked["cause"]
