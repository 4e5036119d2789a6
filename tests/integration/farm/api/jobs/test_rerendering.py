"""Re-render frames of a job, add frames to it, and requeue single tasks."""

import uuid
from typing import Any

import pytest

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Answer, Farm, Worker
from tests.integration.farm.api.shapes import fits

ASKED = {"requeued": [str], "added": [str]}


@pytest.fixture
def worker(farm: Farm) -> Worker:
    """A worker for frames and videos."""
    return farm.worker("anna", "blender", "ffmpeg")


def shot(farm: Farm, frames: str = "1-3", **settings: Any) -> str:
    """Submit a render job; return its id."""
    usual = {
        "frames": frames, "chunk_size": 1, "blendfile": "/nowhere/shot.blend", "fps": 24.0,
        "format": "PNG", "image_file_extension": ".png", "render_output_path": "/nowhere/######",
    }  # fmt: skip
    return str(farm.submit(type="simple-blender-render", settings=usual | settings)["id"])


def rendered(farm: Farm, worker: Worker, frames: str = "1-3", **settings: Any) -> str:
    """Return a completed job."""
    job = shot(farm, frames, **settings)
    while worker.ask().status != 204:
        worker.does()
    assert farm.job(job)["status"] == "completed"
    return job


def ask(farm: Farm, job: str, frames: object, *, key: str = "") -> Answer:
    headers = {"Idempotency-Key": key} if key else {}
    path = f"/api/p2p/v1/jobs/{job}/frames"
    return farm.ask("POST", path, {"frames": frames}, headers=headers)


def names(farm: Farm, job: str, status: str) -> list[str]:
    """Return the names of the tasks with a status, in order."""
    return [task["name"] for task in farm.tasks(job) if task["status"] == status]


def does_by_name(farm: Farm, worker: Worker) -> list[str]:
    """Complete all available tasks; return their names in the order of assignment."""
    done = []
    while (answer := worker.ask()).status == 200:
        done.append(answer.json()["name"])
        worker.completes(answer.json()["uuid"])
    return done


def test_one_frame_of_a_completed_job_can_be_re_rendered(farm: Farm, worker: Worker) -> None:
    job = rendered(farm, worker)
    before = {task["name"]: task["id"] for task in farm.tasks(job)}
    answer = ask(farm, job, "2").says(200).json()
    fits(answer, ASKED)
    assert answer == {"requeued": [before["render-2"], before["preview-video"]], "added": []}
    assert farm.job(job)["status"] == "active"
    assert does_by_name(farm, worker) == ["render-2", "preview-video"]
    assert farm.job(job)["status"] == "completed"


def test_new_frames_are_added_and_the_video_waits_for_them(farm: Farm, worker: Worker) -> None:
    job = rendered(farm, worker)
    answer = ask(farm, job, " 3, 40..41 ").says(200).json()
    assert len(answer["added"]) == 2
    assert names(farm, job, "queued") == ["render-3", "preview-video", "render-40", "render-41"]
    assert does_by_name(farm, worker) == ["render-3", "render-40", "render-41", "preview-video"]
    shown = farm.job(job)
    assert (shown["status"], shown["steps_completed"], shown["steps_total"]) == ("completed", 6, 6)
    assert shown["settings"]["frames"] == "1-3"
    again = ask(farm, job, "40").says(200).json()
    assert again["added"] == []
    assert does_by_name(farm, worker) == ["render-40", "preview-video"]


def test_added_tasks_have_own_indices_and_the_commands_of_their_frame(
    farm: Farm, worker: Worker
) -> None:
    job = rendered(farm, worker, render_output_path="/nowhere/{timestamp}/######")
    (added,) = ask(farm, job, "40").says(200).json()["added"]
    task = farm.task(added)
    old = farm.task(farm.tasks(job)[0]["id"])
    (command,), (old_command,) = task["commands"], old["commands"]
    assert command["parameters"]["args"][-1] == "40"
    assert command["parameters"]["args"][:-1] == old_command["parameters"]["args"][:-1]
    places = [task["index_in_job"] for task in farm.tasks(job)]
    assert places[:4] == [1, 2, 3, 4]
    assert places[4] == int(added[-6:], 16) > 8_000_000


def test_one_frame_of_a_chunk_is_re_rendered_alone(farm: Farm, worker: Worker) -> None:
    job = rendered(farm, worker, "1-6", chunk_size=3)
    ask(farm, job, "2").says(200)
    task = worker.gets()
    assert task["name"] == "render-2"
    assert task["from_scratch"] is True
    worker.completes(task["uuid"])
    assert does_by_name(farm, worker) == ["preview-video"]


def test_frames_can_be_added_to_a_running_job(farm: Farm, worker: Worker) -> None:
    job = shot(farm)
    first = worker.gets()
    ask(farm, job, "9").says(200)
    assert worker.may_run(first["uuid"])["mayKeepRunning"]
    worker.completes(first["uuid"])
    assert does_by_name(farm, worker) == ["render-2", "render-3", "render-9", "preview-video"]


def test_re_rendering_a_running_frame_restarts_it(farm: Farm, worker: Worker) -> None:
    job = shot(farm)
    first = worker.gets()
    ask(farm, job, "1").says(200)
    assert not worker.may_run(first["uuid"])["mayKeepRunning"]
    assert worker.gets()["name"] == "render-1"


def test_frames_of_paused_and_failed_jobs_can_be_re_rendered(farm: Farm, worker: Worker) -> None:
    job = shot(farm)
    farm.set_job(job, "paused").says(204)
    ask(farm, job, "9").says(200)
    assert farm.job(job)["status"] == "paused"
    assert names(farm, job, "paused")[-1] == "render-9"
    farm.set_job(job, "failed").says(204)
    ask(farm, job, "1").says(200)
    assert farm.job(job)["status"] != "failed"


def test_re_rendering_a_canceled_job_is_refused_with_a_remedy(farm: Farm) -> None:
    job = shot(farm)
    farm.set_job(job, "canceled").says(204)
    assert "Requeue the job first" in ask(farm, job, "2").says(409).message
    farm.set_job(job, "requeueing").says(204)
    ask(farm, job, "2").says(200)


def test_a_retried_request_re_renders_nothing_twice(farm: Farm, worker: Worker) -> None:
    job, key = rendered(farm, worker), str(uuid.uuid4())
    first = ask(farm, job, "2, 40", key=key).says(200).json()
    done = does_by_name(farm, worker)
    assert ask(farm, job, "2, 40", key=key).says(200).json() == first
    assert done == ["render-2", "render-40", "preview-video"]
    assert farm.job(job)["status"] == "completed"


@pytest.mark.parametrize(
    ("frames", "words"),
    [("", "empty"), ("x", "x"), ("5-1", "range"), ("-3", "negative"), (12, "string"), (None, "")],
)
def test_invalid_frames_are_refused(farm: Farm, frames: object, words: str) -> None:
    job = shot(farm)
    before = farm.statuses(job)
    assert words in ask(farm, job, frames).says(400).message
    assert farm.statuses(job) == before


def test_jobs_without_frames_and_unknown_jobs_are_refused(farm: Farm) -> None:
    job = str(farm.submit()["id"])
    assert "no setting “frames”" in ask(farm, job, "2").says(400).message
    ask(farm, str(uuid.uuid4()), "2").says(404)
    ask(farm, "no-uuid", "2").says(400)


def test_more_frames_than_one_decision_holds_are_added(farm: Farm, worker: Worker) -> None:
    job = rendered(farm, worker, "1-2")
    answer = ask(farm, job, "10-1210").says(200).json()
    assert len(answer["added"]) == 1201
    shown = farm.job(job)
    assert shown["steps_total"] == 1201 + 3
    queued = names(farm, job, "queued")
    assert len(queued) == 1202
    video = next(task for task in farm.tasks(job) if task["name"] == "preview-video")
    assert worker.gets()["name"] == "render-10"
    assert farm.task(video["id"])["status"] == "queued"


def test_requeueing_a_task_of_a_completed_job_reruns_only_its_dependents(
    farm: Farm, worker: Worker
) -> None:
    job = rendered(farm, worker)
    tasks = {task["name"]: task["id"] for task in farm.tasks(job)}
    farm.set_task(tasks["render-2"], "queued").says(204)
    assert does_by_name(farm, worker) == ["render-2", "preview-video"]
    farm.set_task(tasks["preview-video"], "queued").says(204)
    assert does_by_name(farm, worker) == ["preview-video"]
    assert farm.job(job)["status"] == "completed"


def test_added_frames_survive_a_restart(nothing_left_behind: None, tmp_path: Any) -> None:
    with NodeInAThread(tmp_path) as node:
        farm = Farm(node.url)
        worker = farm.worker("anna", "blender", "ffmpeg")
        job = rendered(farm, worker)
        ask(farm, job, "40").says(200)
        for connection in farm._connections:
            connection.close()
    with NodeInAThread(tmp_path) as node:
        farm = Farm(node.url)
        assert names(farm, job, "queued") == ["preview-video", "render-40"]
        assert farm.ask("DELETE", f"{V3}/jobs/{job}").status == 204
        farm.close()
