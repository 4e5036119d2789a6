"""Submit a .blend file from the artist's own machine."""

import asyncio
import shutil
import time
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Answer, Farm

P2P = "/api/p2p/v1"
ORRERY = Path(__file__).parents[5] / "examples" / "orrery.blend"


class Artist:
    """A program of the node's user."""

    def __init__(self, node: NodeInAThread, farm: Farm) -> None:
        self._farm = farm
        self._token = node.farm.token

    def ask(self, method: str, path: str, body: object = None, **headers: str) -> Answer:
        known = {"Authorization": f"Bearer {self._token}"}
        return self._farm.ask(method, P2P + path, body, headers=known | headers)

    def submit(self, key: str = "", **fields: Any) -> Any:
        """Start a submission and return it."""
        settings = {
            "blendfile": str(ORRERY), "frames": "1", "chunk_size": 1, "scene": "Scene",
            "format": "PNG",
            "render_output_root": "/out", "render_output_path": "/out/x/######",
        }  # fmt: skip
        job = self._farm.submission(type="simple-blender-render", settings=settings)
        headers = {"Idempotency-Key": key or str(uuid4())}
        body = {"blendfile": str(ORRERY), "job": job, "way": "shared"} | fields
        answer = self.ask("POST", "/submissions", body, **headers)
        assert answer.status == 202, answer.body
        return answer.json()

    def end_of(self, submission: Any) -> Any:
        """Follow a submission to its end."""
        until = time.monotonic() + 60
        while submission["state"] not in ("done", "failed", "aborted"):
            assert time.monotonic() < until
            path = f"/submissions/{submission['id']}"
            submission = self.ask("GET", path, Prefer="wait=10").says(200).json()
        return submission


@pytest.fixture
def artist(node: NodeInAThread, own_farm: Farm) -> Artist:
    return Artist(node, own_farm)


def test_only_this_machines_user_may_check_and_submit_files(farm: Farm) -> None:
    for headers in ({}, {"Authorization": "Bearer guessed"}):
        for method, path in (
            ("POST", "/preflight"),
            ("POST", "/expected-submissions"),
            ("POST", "/scene-questions"),
            ("POST", "/submissions"),
            ("GET", f"/submissions/{uuid4()}"),
            ("DELETE", f"/submissions/{uuid4()}"),
        ):
            farm.ask(method, P2P + path, {"blendfile": "/etc/passwd"}, headers=headers).says(403)


def test_a_file_is_checked_before_the_submission(artist: Artist, tmp_path: Path) -> None:
    found = artist.ask("POST", "/preflight", {"blendfile": str(ORRERY)}).says(200).json()
    assert (found["files"], found["size_bytes"]) == (1, ORRERY.stat().st_size)
    assert found["problems"] == []
    (tmp_path / "notes.blend").write_text("not a scene")
    for bad in ("orrery.blend", "/nowhere.blend", str(tmp_path), str(tmp_path / "notes.blend")):
        assert artist.ask("POST", "/preflight", {"blendfile": bad}).says(400).message


def test_an_announced_file_is_submitted_as_any_other(artist: Artist, own_farm: Farm) -> None:
    for announced in (str(ORRERY), "/nowhere.blend"):
        artist.ask("POST", "/expected-submissions", {"blendfile": announced}).says(204)
    done = artist.end_of(artist.submit())
    assert done["state"] == "done", done.get("error")
    assert [job["id"] for job in own_farm.get("/jobs")["jobs"]] == [done["job_id"]]


def test_files_are_copied_unless_they_are_on_the_shared_storage(
    artist: Artist, own_farm: Farm, tmp_path: Path
) -> None:
    scene = {"blendfile": str(shutil.copy(ORRERY, tmp_path))}
    assert artist.ask("POST", "/preflight", scene).says(200).json()["way"] == "peer"
    storage = {"shared_storage_path": str(tmp_path)}
    own_farm.ask("PATCH", f"{P2P}/settings", storage).says(204)
    found = artist.ask("POST", "/preflight", scene).says(200).json()
    assert found["way"] == "shared"
    assert found["why"].startswith(
        f"The file is in the shared folder {tmp_path}. Nothing is copied"
    )


def test_a_retried_submission_creates_no_second_job(artist: Artist, own_farm: Farm) -> None:
    key = str(uuid4())
    first = artist.end_of(artist.submit(key))
    assert first["state"] == "done", first.get("error")
    again = artist.end_of(artist.submit(key))
    assert again["job_id"] == first["job_id"]
    assert [job["id"] for job in own_farm.get("/jobs")["jobs"]] == [first["job_id"]]
    artist.ask("DELETE", f"/submissions/{key}").says(409)


def test_a_refused_submission_fails_with_the_farms_message(artist: Artist) -> None:
    failed = artist.end_of(artist.submit(job={"name": "x", "type": "dance"}))
    assert failed["state"] == "failed"
    assert failed["error"]["message"]
    assert artist.ask("GET", f"/submissions/{uuid4()}").says(404).message


def test_a_submission_that_is_aborted_leaves_no_job(
    artist: Artist, own_farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def look_at(*_: object, **__: object) -> None:
        await asyncio.Event().wait()  # never ends

    monkeypatch.setattr("flamenco_p2p.submit.submission_run.scan_blend", look_at)
    begun = artist.submit()
    artist.ask("DELETE", f"/submissions/{begun['id']}").says(204)
    assert artist.end_of(begun)["state"] == "aborted"
    assert own_farm.get("/jobs")["jobs"] == []
