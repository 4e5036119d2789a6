"""Thumbnails of frames: workers upload them, clients see them."""

import io
import json

import pytest
from PIL import Image

from tests.integration.farm.api.files.test_logs_and_pictures import hand_in, picture
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, Worker, eventually

P2P = "/api/p2p/v1"


def frames(*numbers: int) -> list[dict[str, object]]:
    """Return tasks that render one frame each."""
    return [
        {
            "name": f"render-{number}",
            "type": "blender",
            "commands": [{"name": "blender-render", "parameters": {"args": ["-f", str(number)]}}],
        }
        for number in numbers
    ]


def still(kind: str = "WEBP") -> bytes:
    file = io.BytesIO()
    Image.new("RGB", (32, 18), "teal").save(file, kind)
    return file.getvalue()


def hands_in(worker: Worker, task: str, digits: str, content: bytes, *, status: int = 202) -> None:
    path = f"{P2P}/worker/task/{task}/stills/{digits}"
    kind = worker.proof | {"Content-Type": "image/webp"}
    worker.farm.ask("POST", path, raw=content, headers=kind).says(status)


def shown(farm: Farm, job: str) -> list[int]:
    """Return the frames of a job that have thumbnails."""
    found = farm.ask("GET", f"{P2P}/jobs/{job}/stills").says(200).json()["stills"]
    return [frame for frame, _, _ in found]


@pytest.fixture
def worker(own_farm: Farm) -> Worker:
    """A worker that renders."""
    return own_farm.worker("anna", "blender")


def test_an_uploaded_thumbnail_is_shown_with_the_job(own_farm: Farm, worker: Worker) -> None:
    job = own_farm.made_to_measure(*frames(7, 8))
    task = worker.gets()["uuid"]
    hands_in(worker, task, "0007", still())
    assert shown(own_farm, job) == [7]
    answer = own_farm.ask("GET", f"{P2P}/jobs/{job}/stills/7?at=1").says(200)
    assert answer.headers["Content-Type"] == "image/webp"
    assert "immutable" in answer.headers["Cache-Control"]
    assert answer.body == still()
    own_farm.ask("GET", f"{P2P}/jobs/{job}/stills/8").says(404)
    own_farm.ask("GET", f"{P2P}/jobs/{job}/stills/x").says(404)
    (newest,) = own_farm.ask("GET", f"{P2P}/stills").says(200).json()["stills"]
    assert (newest["job_id"], newest["frame"]) == (job, 7)


def test_invalid_thumbnails_are_not_stored(own_farm: Farm, worker: Worker) -> None:
    job = own_farm.made_to_measure(*frames(7))
    task = worker.gets()["uuid"]
    hands_in(worker, task, "0009", still())
    hands_in(worker, task, "x", still(), status=400)
    hands_in(worker, task, "0007", b"<script>", status=400)
    assert shown(own_farm, job) == []


def test_pictures_of_flamencos_workers_become_thumbnails(own_farm: Farm, worker: Worker) -> None:
    job = own_farm.made_to_measure(*frames(7))
    hand_in(worker, worker.gets()["uuid"], picture(40, 20)).says(202)
    eventually(lambda: shown(own_farm, job) == [7])


def test_a_new_thumbnail_is_in_the_state_stream(
    node: NodeInAThread, own_farm: Farm, worker: Worker
) -> None:
    job = own_farm.made_to_measure(*frames(7))
    task = worker.gets()["uuid"]
    connection = own_farm.connect()
    connection.request("GET", f"{P2P}/follow?job={job}")
    lines = connection.getresponse()
    while not lines.readline().startswith(b"data:"):
        pass
    hands_in(worker, task, "0007", still())
    while b'"stills"' not in (line := lines.readline()):
        assert line
    news = json.loads(line[6:])
    assert [one["frame"] for one in news["stills"]] == [7]
    assert [frame for frame, _, _ in news["job"]["stills"]] == [7]
    connection.close()
