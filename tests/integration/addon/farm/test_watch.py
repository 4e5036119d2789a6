"""The add-on's view of the farm, with a real node."""

import io
import math
import socket
import time
import uuid
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
from PIL import Image

from blender_addon.core import answers
from blender_addon.core.answers import Worker
from blender_addon.core.farm_client import FarmClient, submitter
from blender_addon.core.find_node import Node
from blender_addon.core.formatting import status_bar_text, workers_text
from blender_addon.core.job_types import load_job_types
from blender_addon.core.remedies import remedy_for
from blender_addon.core.watch import Watch
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually
from tests.unit.addon.listed_jobs import listed_job

ME = "anna@studio"


@pytest.fixture
def watch(node: str, tmp_path: Path) -> Watch:
    return Watch(submitter=ME, cache_file=tmp_path / "types.json")


def test_the_farm_is_found_without_configuration(watch: Watch, farm: Farm) -> None:
    for former in farm.get("/worker-mgt/workers")["workers"]:  # of earlier tests
        farm.ask("DELETE", f"/api/v3/worker-mgt/workers/{former['id']}")
    view = watch.refresh()
    assert view.node is not None
    assert (view.own_name, view.problem) == ("anna", "")
    assert "simple-blender-render" in [one.name for one in view.job_types]
    assert workers_text(view.workers) == "No machine is ready to render"
    farm.workers.append(farm.worker("BOX-2"))
    view = watch.refresh()
    assert view.workers == (Worker("BOX-2", "awake", state="ready", text="ready"),)


def test_a_paused_farm_is_shown_without_a_job(watch: Watch, farm: Farm) -> None:
    for is_paused in (True, False):
        farm.ask("PATCH", "/api/p2p/v1/settings", {"farm_paused": is_paused})
        assert watch.refresh().is_paused is is_paused


def test_only_the_artists_own_jobs_are_shown_the_newest_first(watch: Watch, farm: Farm) -> None:
    for name, artist in (("old", ME), ("new", ME), ("other", "bert@studio")):
        farm.submit(name=name, submitter=artist)
    jobs = watch.refresh().jobs
    assert [job.name for job in jobs] == ["new", "old"]
    assert "No machine" in jobs[0].cause.text


def test_versions_are_looked_at_again_as_soon_as_a_job_ends(
    watch: Watch, farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("blender_addon.core.watch.VIEWED_FOR_S", math.inf)
    for _ in range(2):
        job = farm.submit(submitter=ME)["id"]
        for task in farm.tasks(job):
            farm.set_task(task["id"], "completed").says(204)
        assert "shared folder" in watch.refresh().jobs[0].as_version.obstacle
        watch.comparison_due_s = math.inf  # as after a slow comparison


def test_an_older_job_is_shown_until_its_end_was_seen(watch: Watch, farm: Farm) -> None:
    jobs = [farm.submit(submitter=ME)["id"] for _ in range(7)]
    farm.set_job(jobs[1], "canceled").says(204)
    assert [job.id for job in watch.refresh().jobs] == [*jobs[:1:-1], jobs[0]]
    farm.set_job(jobs[0], "failed").says(204)
    assert watch.refresh().jobs[-1].status == watch.refresh().jobs[-1].status == "failed"
    assert [job.id for job in watch.ended_jobs] == jobs[:1]
    farm.submit(submitter=ME)
    assert watch.refresh().jobs[-1].id == jobs[2]


def test_an_older_job_that_holds_up_another_stays_listed(watch: Watch, farm: Farm) -> None:
    first = farm.submit(submitter=ME)["id"]
    farm.submit(submitter=ME, conditions={"after": [{"job_id": first}]})
    farm.set_job(first, "failed").says(204)
    for _ in range(5):
        farm.submit(submitter=ME)
    eventually(lambda: watch.refresh().job(first))


def test_a_job_that_has_all_frames_says_that_it_makes_the_video(watch: Watch, farm: Farm) -> None:
    settings = {
        "blendfile": "/shot.blend", "render_output_path": "/out/####", "format": "PNG",
        "frames": "1-2", "chunk_size": 2, "fps": 24, "image_file_extension": ".png",
    }  # fmt: skip
    farm.submit(type="simple-blender-render", settings=settings, submitter=ME)
    worker = farm.worker("anna", "blender", "ffmpeg")
    task = worker.gets()["uuid"]
    assert not watch.refresh().jobs[0].notices
    worker.completes(task)
    worker.gets()
    assert [one.code for one in watch.refresh().jobs[0].notices] == ["making-video"]


def test_an_offer_stays_while_somebody_looks_and_until_it_is_answered(
    watch: Watch, farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    def shown(state: str, offered: int, samples: int = 64) -> int:
        compared = [{"samples": samples}, {"samples": offered}] if offered else []
        deadline = {"state": state, "samples": samples, "compared": compared}
        job = answers.read_job(listed_job(id_, summary={"deadline": deadline}))
        monkeypatch.setattr(FarmClient, "job", lambda *_: job)
        return sum(one.samples for one in watch.refresh().jobs[0].deadline.compared[1:])

    id_ = farm.submit(submitter=ME)["id"]
    assert [shown("offer", 20), shown("offer", 14)] == [20, 14]
    watch.hold_offers()
    assert [shown("measuring", 0), shown("offer", 8), shown("measuring", 0, 8)] == [14, 14, 0]


def test_a_set_is_one_row_and_ends_once(watch: Watch, farm: Farm, client: FarmClient) -> None:
    farm.submit(name="before", submitter=ME, initial_status="paused")
    member = {"id": str(uuid.uuid4()), "name": "chair", "size": 7}
    first, *_ = (farm.submit(submitter=ME, set=member)["id"] for _ in range(7))
    worker = farm.worker()
    while farm.job(first)["status"] != "completed":
        worker.completes(worker.gets()["uuid"])
    client.set_status_of_set(member["id"], "paused", "test")
    row, before, *_ = watch.refresh().jobs
    assert (status_bar_text(row), before.name) == ("chair: Paused, 1 of 7 jobs", "before")
    client.set_status_of_set(row.set_id, "cancel-requested", "test")
    watch.refresh()
    assert [(one.name, one.status) for one in watch.ended_jobs] == [("chair", "canceled")]


def test_a_set_does_not_end_while_it_is_submitted(watch: Watch, farm: Farm) -> None:
    watch.is_submitting = lambda: True
    job = farm.submit(submitter=ME, set={"id": str(uuid.uuid4()), "name": "chair", "size": 3})["id"]
    worker = farm.worker()
    watch.refresh()
    while farm.job(job)["status"] != "completed":
        worker.completes(worker.gets()["uuid"])
    assert status_bar_text(watch.refresh().jobs[0]) == "chair: Being submitted, 1 of 3 jobs"
    assert not watch.ended_jobs
    watch.is_submitting = lambda: False
    watch.refresh()
    assert [one.status for one in watch.ended_jobs] == ["completed"]
    watch.is_submitting = lambda: True  # something else
    assert watch.refresh().jobs[0].has_ended


def test_an_ended_set_has_the_warnings_of_all_its_jobs(watch: Watch, farm: Farm) -> None:
    member, worker = {"id": str(uuid.uuid4()), "name": "chair", "size": 2}, farm.worker()
    dark = {"code": "dark", "values": {"text": "It is dark."}}
    for name, remarks in (("day", []), ("night", [dark])):
        job = farm.submit(name=name, submitter=ME, set=member)["id"]
        while farm.job(job)["status"] != "completed":
            worker.report(worker.gets()["uuid"], taskStatus="completed", notices=remarks).says(204)
    assert [one.details for one in watch.refresh().jobs[0].notices] == ["night: It is dark."]


def test_the_journal_names_the_artist(farm: Farm, client: FarmClient) -> None:
    client.set_status(farm.submit(initial_status="paused")["id"], "queued", "changed in Blender")
    newest = farm.ask("GET", "/api/p2p/v1/journal").says(200).json()["lines"][0]
    assert newest["name"] == submitter()


def test_the_view_knows_when_the_farm_was_asked(watch: Watch) -> None:
    began_s = time.monotonic()
    assert watch.age_s == math.inf
    watch.refresh()
    assert 0 < watch.age_s <= time.monotonic() - began_s


def test_a_job_that_was_overtaken_says_who_is_ahead(watch: Watch, farm: Farm) -> None:
    farm.submit(name="mine", submitter=ME)
    worker = farm.worker()
    worker.completes(worker.gets()["uuid"])
    for _ in range(2):
        farm.submit(name="urgent", priority=90)
    worker.gets()
    job = watch.refresh().jobs[0]
    assert (job.status, job.state) == ("active", "waiting")
    assert "Ahead of it" in job.cause.text
    assert status_bar_text(job).endswith("“urgent v2” has the priority 90")


def test_a_job_that_needs_a_graphics_card_can_be_opened_to_processors(
    watch: Watch, farm: Farm, client: FarmClient
) -> None:
    job = farm.submit(submitter=ME, device={"gpu": True})["id"]
    assert not remedy_for(watch.refresh().jobs[0])  # no machine would gain from it
    client.act(job, "allow-cpu")
    assert farm.job(job)["device"]["cpu_allowed"]


def test_the_newest_picture_has_blenders_pixel_format(watch: Watch, farm: Farm) -> None:
    farm.submit(submitter=ME)
    worker = farm.worker()
    task = worker.gets()["uuid"]
    frame = Image.new("RGB", (400, 200), "red")
    frame.paste("blue", (0, 100, 400, 200))
    file = io.BytesIO()
    frame.save(file, "PNG")
    path = f"/worker/task/{task}/output-produced"
    worker.call("POST", path, raw=file.getvalue(), headers={"Content-Type": "image/png"}).says(202)
    worker.completes(task)
    eventually(lambda: watch.refresh().jobs[0].picture is not None)
    shown = watch.view.jobs[0].picture
    assert shown is not None
    assert (shown.width, shown.height, len(shown.pixels)) == (200, 100, 4 * 200 * 100)
    (red, _, blue, opaque), above = shown.pixels[:4], shown.pixels[-4:]
    assert red < 10 < 240 < blue <= opaque == 255
    assert above[0] > 240 > 10 > above[2]


def test_a_picture_that_arrives_after_its_frame_is_shown(
    watch: Watch, farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("blender_addon.core.watch.PICTURE_DELAY_S", 600)
    farm.submit(submitter=ME)
    worker = farm.worker()
    task = worker.gets()["uuid"]
    worker.completes(task)
    for value in (0, 255):
        file, path = io.BytesIO(), f"/worker/task/{task}/output-produced"
        Image.new("RGB", (40, 20), (value,) * 3).save(file, "PNG")
        worker.call("POST", path, raw=file.getvalue(), headers={"Content-Type": "image/png"}).says(
            202
        )
        eventually(
            lambda value=value: (one := watch.refresh().jobs[0].picture) and one.pixels[0] == value
        )


def test_a_failure_that_is_dismissed_elsewhere_leaves_the_panel(watch: Watch, farm: Farm) -> None:
    worker, job = farm.worker(), farm.submit(submitter=ME)["id"]
    while farm.job(job)["status"] != "failed":
        worker.report(worker.gets()["uuid"], taskStatus="failed", activity="No luck").says(204)
    farm.submit(submitter=ME)
    assert "No luck" in watch.refresh().jobs[1].cause.text
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/dismiss").says(204)
    shown = watch.refresh().jobs[1]
    assert (shown.dismissed, shown.notices, remedy_for(shown)) == (True, (), "")


def test_a_machine_in_use_is_named_if_it_would_render_for_the_artist(tmp_path: Path) -> None:
    def named_to(artist: str) -> str:
        watch = Watch(submitter=artist, cache_file=tmp_path / "types", find=lambda: Node(own.url))
        return workers_text(watch.refresh().workers)

    with NodeInAThread(tmp_path / "node") as own, closing(Farm(own.url)) as farm:
        in_use = {"takes": "own", "reason": "in use", "person": "ben@box"}
        proof = farm.worker("box").proof
        farm.ask("POST", "/api/p2p/v1/worker/availability", in_use, headers=proof).says(204)
        farm.submit(submitter=ME)
        assert named_to(ME) == named_to("ben@laptop") == "box"
        assert named_to("cleo@laptop") == "No machine is ready to render"


def test_an_ended_job_is_reported_once(watch: Watch, farm: Farm) -> None:
    job = farm.submit(name="shot", submitter=ME)["id"]
    watch.refresh()
    watch.refresh()
    assert not watch.ended_jobs
    farm.ask("POST", f"/api/v3/jobs/{job}/setstatus", {"status": "canceled", "reason": "test"})
    watch.refresh()
    watch.refresh()
    assert [(one.name, one.status) for one in watch.ended_jobs] == [("shot", "canceled")]


def test_a_job_is_reported_only_once_the_view_shows_its_end(
    watch: Watch, farm: Farm, client: FarmClient
) -> None:
    shown = []  # Blender's main thread may open the popup at once, which draws from the view
    watch.ended_jobs = SimpleNamespace(append=lambda one: shown.append(watch.view.job(one.id)))
    job = farm.submit(submitter=ME)["id"]
    watch.refresh()
    client.set_status(job, "failed", "test")
    watch.refresh()
    assert [one.status for one in shown] == ["failed"]


@pytest.mark.parametrize("steps", ["end expect", "end list expect", "list end list expect"])
def test_an_own_job_is_reported_once_however_soon_it_ends(
    watch: Watch, farm: Farm, client: FarmClient, steps: str
) -> None:
    client.set_status(farm.submit(name="earlier", submitter=ME)["id"], "canceled", "test")
    job = farm.submit(name="shot", submitter=ME)["id"]
    actions = {
        "end": lambda: client.set_status(job, "canceled", "test"),
        "expect": lambda: watch.expect_end_of(job),
        "list": watch.refresh,
    }
    for step in f"{steps} list list".split():
        actions[step]()
    assert [one.name for one in watch.ended_jobs] == ["shot"]


def test_a_thread_keeps_the_view_fresh_until_closed(watch: Watch) -> None:
    watch.keep_fresh()
    eventually(lambda: watch.view.node is not None)
    assert watch.version > 0
    watch.close()


def test_a_node_that_has_started_is_not_called_missing_while_its_answers_wait(
    watch: Watch, monkeypatch: pytest.MonkeyPatch
) -> None:
    find, watch.find, watch.search = watch.find, lambda: None, tuple
    assert "No node is running" in watch.refresh().problem
    watch.find, shown, job_types = find, [], FarmClient.job_types
    monkeypatch.setattr(
        FarmClient, "job_types", lambda client: shown.append(watch.view) or job_types(client)
    )
    assert watch.refresh().node is not None
    assert [(one.looking, one.problem) for one in shown] == [(True, "")]


def test_job_types_are_cached(watch: Watch, node: str, tmp_path: Path) -> None:
    known = watch.refresh().job_types
    assert load_job_types(tmp_path / "types.json") == known
    offline = Watch(
        submitter=ME, cache_file=tmp_path / "types.json",
        find=lambda: Node("http://127.0.0.1:9", "token"), search=tuple,
    )  # fmt: skip
    view = offline.refresh()
    assert view.job_types == known
    assert view.problem == "No node is running on this machine."


def test_without_its_node_the_panel_claims_no_progress(
    farm: Farm, node: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    farm.submit(name="lost", submitter=ME)
    farm.ask("POST", "/api/v3/worker-mgt/tags", {"name": "gpu"})
    farm.worker().gets()
    url = farm.url
    watch = Watch(
        submitter=ME, cache_file=tmp_path / "types.json",
        find=lambda: Node(url, "token" * (url != farm.url)), search=tuple,
    )  # fmt: skip
    assert "Rendering" in status_bar_text(watch.refresh().jobs[0])
    with socket.create_server(("127.0.0.1", 0)) as frozen, monkeypatch.context() as patch:
        patch.setitem(FarmClient._call.__kwdefaults__, "timeout_s", 0.05)
        url = f"http://127.0.0.1:{frozen.getsockname()[1]}"
        assert "is running, but does not respond" in watch.refresh().problem
        assert watch.view.is_frozen
    assert not watch.refresh().is_frozen
    assert status_bar_text(watch.view.jobs[0]) == "lost: No connection, last seen at 0 of 3 tasks"
    url = farm.url
    assert "Rendering" in status_bar_text(watch.refresh().jobs[0])
    assert "gpu" in [one.name for one in watch.view.tags]


def test_an_ended_job_is_watched_while_the_status_bar_shows_it(watch: Watch, farm: Farm) -> None:
    job = farm.submit(name="shot", submitter=ME)["id"]
    farm.ask("POST", f"/api/v3/jobs/{job}/setstatus", {"status": "canceled", "reason": "test"})
    eventually(lambda: watch.refresh().jobs[0].has_ended)
    assert watch._pause_s() is None
    watch.expect_end_of(job)
    assert watch._pause_s() is not None
