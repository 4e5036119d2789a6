"""The add-on submits a scene through this machine's node, exactly once."""

import os
import signal
from pathlib import Path
from typing import Any

import pytest

from blender_addon.core import submission
from blender_addon.core.answers import Job, Submission
from blender_addon.core.background import Background, ProgressReporter
from blender_addon.core.errors import FarmError, Stopped
from blender_addon.core.farm_client import FarmClient, submitter
from blender_addon.core.find_node import Node, own_node
from blender_addon.core.sets import submit_set
from blender_addon.core.submission import JobRequest, submit_scene
from tests.integration.farm import terminal
from tests.integration.farm.api.requests import Farm, eventually


def job_request(scene: Path, **changes: Any) -> JobRequest:
    """Return a request for the example scene."""
    settings = {
        "frames": "1-2",
        "chunk_size": 1,
        "render_output_path": str(scene.parent / "render" / "{timestamp}" / "######"),
        "blendfile": str(scene),
        "format": "PNG",
        "image_file_extension": ".png",
        "fps": 12.0,
        "scene": "Scene",
    }
    settings |= changes.pop("settings", {})
    usual: dict[str, Any] = {
        "blendfile": str(scene), "saved_by": (3, 4), "name": "shot", "etag": "",
        "job_type": "simple-blender-render", "comment": "for Bert", "settings": settings,
    }  # fmt: skip
    return JobRequest(**(usual | changes))


class StopAtOnce(ProgressReporter[Submission]):
    """Stops the work when it first reports progress."""

    def report(self, progress: Submission) -> None:
        self.stop_requested.set()
        super().report(progress)


def test_a_scene_becomes_a_job(client: FarmClient, farm: Farm, scene: Path) -> None:
    job = farm.job(submit_scene(client, job_request(scene), ProgressReporter(Submission())))
    farm.jobs.append(job["id"])
    assert (job["name"], job["comment"], job["submitter"]) == ("shot", "for Bert", submitter())
    assert job["blender"] == {"version": "3.4", "newer_allowed": True}
    assert [task["name"] for task in farm.tasks(job["id"])] == [
        "render-1", "render-2", "preview-video",
    ]  # fmt: skip


def test_a_stopped_submission_creates_no_job(client: FarmClient, farm: Farm, scene: Path) -> None:
    with pytest.raises(Stopped):
        submit_scene(client, job_request(scene), StopAtOnce(Submission()))
    eventually(lambda: not farm.get("/jobs")["jobs"])


@pytest.mark.parametrize("is_here", [True, False])
def test_cancelling_while_the_last_answer_is_on_its_way_leaves_no_job(
    client: FarmClient, farm: Farm, scene: Path, is_here: bool
) -> None:
    class Canceled(FarmClient):
        def begin_submission(self, *arguments: Any) -> Submission:
            begun = super().begin_submission(*arguments)
            eventually(lambda: self.submission(begun.id, 1).job_id)
            reporter.stop_requested.set()
            return self.submission(begun.id, 0)

        def submit(self, *arguments: Any) -> Job:
            reporter.stop_requested.set()
            return super().submit(*arguments)

    reporter = ProgressReporter(Submission())
    node = client.node if is_here else Node(client.node.url)
    with pytest.raises(Stopped):
        submit_scene(Canceled(node), job_request(scene, blender="blender"), reporter)
    eventually(lambda: not farm.get("/jobs")["jobs"])


@pytest.mark.parametrize("words", ["was saved", None])
def test_saving_or_cancelling_after_the_first_job_leaves_nothing_of_a_set(
    client: FarmClient, farm: Farm, scene: Path, words: str | None
) -> None:
    class Interrupted(FarmClient):
        def begin_submission(self, *arguments: Any) -> Submission:
            is_second = bool(farm.get("/jobs")["jobs"])
            if is_second and words:
                os.utime(scene)
            elif is_second:
                reporter.stop_requested.set()
            return super().begin_submission(*arguments)

    reporter = ProgressReporter(Submission())
    requests = [job_request(scene, name=one, recipe={"labels": {"variant": one}}) for one in "ab"]
    with pytest.raises(FarmError if words else Stopped, match=words):
        submit_set(Interrupted(client.node), "shot", requests, reporter)
    eventually(lambda: not farm.get("/jobs")["jobs"])


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"settings": {"frames": "all of them"}}, "neither a frame nor a range"),
        ({"job_type": "no-such-type"}, "no-such-type"),
        ({"tag": "9b0ae1a3-0000-4000-8000-000000000000"}, "no worker tag"),
    ],
)
def test_a_refused_job_is_explained(
    client: FarmClient, scene: Path, changes: dict[str, Any], words: str
) -> None:
    with pytest.raises(FarmError, match=words):
        submit_scene(client, job_request(scene, **changes), ProgressReporter(Submission()))


def test_an_invalid_scene_is_refused(client: FarmClient, scene: Path) -> None:
    scene.write_text("nothing")
    with pytest.raises(FarmError, match="shot 010"):
        submit_scene(client, job_request(scene), ProgressReporter(Submission()))


def test_without_a_local_node_a_file_in_a_shared_folder_is_not_uploaded(
    client: FarmClient, farm: Farm, scene: Path
) -> None:
    elsewhere = FarmClient(Node(client.node.url))
    farm.ask("PATCH", "/api/p2p/v1/settings", {"shared_storage_path": str(scene.parent)}).says(204)
    try:
        job = submit_scene(elsewhere, job_request(scene), ProgressReporter(Submission()))
        farm.jobs.append(job)
        assert "storage" not in farm.job(job)
    finally:
        farm.ask("PATCH", "/api/p2p/v1/settings", {"shared_storage_path": None}).says(204)


def test_each_submission_creates_one_job_if_the_node_is_killed(
    tmp_path: Path, scene: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    home = terminal.Farm(tmp_path)
    monkeypatch.setenv("FLAMENCO_P2P_DATA_DIR", str(home.data_dir))
    monkeypatch.setattr(submission, "RETRY_FOR_S", terminal.LIMIT_S)
    home.start("--no-worker")
    try:
        begun = _begin(job_request(scene, name="begun before"))
        eventually(lambda: begun.progress.id, terminal.LIMIT_S)
        home.stop(signal.SIGKILL)
        later = _begin(job_request(scene, name="begun meanwhile"))
        home.start("--no-worker")
        for work in (begun, later):
            assert work.wait(terminal.LIMIT_S)
            assert work.error is None
        jobs = [*FarmClient(_node()).newest_jobs(submitter(), 10)]
        assert [job.name for job in jobs].count("begun before") == 1
        assert [job.name for job in jobs].count("begun meanwhile") == 1
        monkeypatch.setattr(submission, "RETRY_FOR_S", 0)
        home.stop(signal.SIGKILL)
        with pytest.raises(FarmError, match="Start it and submit again"):
            submit_scene(FarmClient(_node()), job_request(scene), ProgressReporter(Submission()))
    finally:
        if home.node is not None:
            home.stop()


def _begin(request: JobRequest) -> Background[Submission, str]:
    client = FarmClient(_node())
    return Background(
        "test", lambda reporter: submit_scene(client, request, reporter), Submission()
    )


def _node() -> Node:
    """Return this machine's node at its last known address."""
    node = own_node()
    assert node is not None
    return node
