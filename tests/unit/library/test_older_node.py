"""The command and the add-on keep people's files, even if this machine's node would drop them."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path

import msgspec
import pytest
from aiohttp import web

from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from blender_addon.core.submission import JobRequest, request_for_missing
from flamenco_p2p.in_blender.submission.scene_output import SceneOutput
from flamenco_p2p.library import node_submission
from flamenco_p2p.library.scene_output import OldFiles
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.wire.submissions import SubmissionWanted
from tests.unit.loopback import served

pytestmark = pytest.mark.on_windows

Agree = Callable[[str, SceneOutput], Awaitable[None]]


async def in_the_command(url: str, output: SceneOutput) -> None:
    wanted = SubmissionWanted(blendfile="/shot.blend", job=msgspec.Raw(b"{}"))
    settings = output.settings | {"frames": "1-2", "image_file_extension": ".png"}
    old = await asyncio.to_thread(OldFiles, wanted, settings)
    await old.release(TargetNode(Path(output.folder), url), is_agreed=True)


async def in_the_addon(url: str, output: SceneOutput) -> None:
    request = JobRequest(
        blendfile="/shot.blend", saved_by=(3, 4), name="shot", job_type="", etag="",
        settings=output.settings | {"frames": "1-2"}, output=output, replace=True,
    )  # fmt: skip
    await asyncio.to_thread(request_for_missing, FarmClient(Node(url, "token")), request)


@pytest.fixture
def answer() -> dict[str, object]:
    """That of 0.4.0, which does not look at passes in a shared folder."""
    return {"existing": ["0001.png", "0002.png"], "others": ["0002.png"]}


@pytest.fixture
async def url(answer: dict[str, object], monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[str]:
    async def look(_: web.Request) -> web.Response:
        if answer:
            return web.json_response(answer)
        return web.json_response({"code": 404, "message": "No such route."}, status=404)

    monkeypatch.setattr(node_submission, "local_node_token", lambda _: "token")
    app = web.Application()
    app.router.add_post("/api/p2p/v1/existing-output", look)
    async with served(app) as served_at:
        yield served_at


@pytest.fixture
def output(tmp_path: Path) -> SceneOutput:
    for name in ("0001.png", "0002.png", "matte_0001.png"):
        (tmp_path / name).write_text(name)
    return SceneOutput(str(tmp_path), f"{tmp_path}/####", ".png", passes=("matte_####.png",))


def names_in(output: SceneOutput, pattern: str) -> list[str]:
    return sorted(path.name for path in Path(output.folder).glob(pattern))


@pytest.mark.parametrize("agree", [in_the_command, in_the_addon])
async def test_files_that_the_node_would_drop_are_copied(url, output, agree: Agree) -> None:
    await agree(url, output)
    assert names_in(output, "*.old") == ["0002.png.old", "matte_0001.png.old"]
    assert names_in(output, "*.png") == ["0001.png", "0002.png", "matte_0001.png"]


@pytest.mark.parametrize("agree", [in_the_command, in_the_addon])
async def test_a_node_that_keeps_them_needs_no_copies(url, output, answer, agree: Agree) -> None:
    answer["keeps_others"] = True
    await agree(url, output)
    assert names_in(output, "*.old") == []


async def test_the_command_frees_the_names_for_a_node_that_cannot(url, output, answer) -> None:
    answer.clear()
    await in_the_command(url, output)
    assert names_in(output, "*.png*") == ["0001.png.old", "0002.png.old", "matte_0001.png.old"]
