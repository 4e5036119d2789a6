"""A set of jobs is one thing, over HTTP and in the terminal."""

import io
import json
import re
import uuid
import zipfile
from contextlib import closing

import pytest
from click.testing import CliRunner

from flamenco_p2p.farm.ids import format_id
from tests.integration.farm.api.files.test_outputs import P2P, give, named
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.farm.terminal import program

MEMBER = {"id": "5e700000-0000-4000-8000-000000000001", "name": "chair", "size": 2}


def submit_set(farm, *variants, **more):
    """Return the id of a new set, and those of its jobs. All have one task and the same file."""
    whole = {"id": str(uuid.uuid4()), "name": "chair", "size": len(variants)}
    more |= {"type": "made-to-measure", "settings": {"tasks": "[{}]", "blendfile": "/chair.blend"}}
    return whole["id"], [
        farm.submit(name=f"chair {one}", set=whole | {"labels": {"variant": one}}, **more)["id"]
        for one in variants
    ]


@pytest.fixture
def run(own_farm, tmp_path):
    def run(*words, fails=False):
        env = {"FLAMENCO_P2P_MANAGER": own_farm.url}
        done = CliRunner().invoke(program, ["--data-dir", str(tmp_path / "me"), *words], env=env)
        assert bool(done.exit_code) == fails, done.output
        return done.output

    return run


def test_a_set_is_kept_with_its_jobs_and_a_bad_one_is_refused(farm):
    farm.submit()
    sent = MEMBER | {"labels": {"camera": "Zoë/{1}, #2"}}
    job = farm.submit(set=sent | {"id": sent["id"].upper()})["id"]
    listed = farm.get(f"/jobs?set={sent['id']}")["jobs"]
    assert [(one["id"], one["set"]) for one in listed] == [(job, sent)]
    for wrong in ({"id": "chair"}, {"size": 0}, {"size": 2**70}, {"labels": {"camera": 1}}):
        farm.ask("POST", "/api/v3/jobs", farm.submission(set=MEMBER | wrong)).says(400)
    for whole, status, code in (
        (sent["id"], "completed", 422),
        (job, "paused", 404),
        ("x", "paused", 400),
    ):
        farm.ask("POST", f"{P2P}/sets/{whole}/setstatus", {"status": status, "reason": ""}).says(
            code
        )


def test_commands_take_the_whole_set_and_leave_ended_jobs_alone(own_farm, run):
    other = own_farm.submit(priority=1)["id"]
    whole, jobs = submit_set(own_farm, "red", "blue", "green", "grey")
    own_farm.worker().does()
    run("cancel", "chair blue")
    assert "4 jobs: 1 done, 1 canceled, 2 paused." in run("pause", "chair")
    assert "1 done, 1 canceled, 2 waiting." in run("resume", "last")
    assert "has priority 70." in run("priority", whole[:8], "70")
    assert "1 done, 3 canceled." in run("cancel", "chair")
    assert "1 done, 3 waiting." in run("requeue", "chair")
    assert f"flamenco-p2p jobs {whole}" in run("tasks", "chair", fails=True)
    assert f"restore {whole}" in run("delete", "chair")
    (left,) = own_farm.get("/jobs")["jobs"]
    assert (left["id"], left["status"], left["priority"]) == (other, "queued", 1)
    restored = json.loads(run("restore", whole, "--json"))["jobs"]
    assert [(one["id"], one["priority"]) for one in restored] == [(job, 70) for job in jobs]
    own_farm.submit(name="chair")
    assert f"{whole} (set chair, 4 jobs, " in (refusal := run("cancel", "chair", fails=True))
    assert "or a name such as “set chair”" in refusal
    assert "deleted permanently" in run("delete", "set chair", "--for-good", "--yes")


def test_sixty_jobs_are_one_line_and_one_persons_share(own_farm, run):
    _, jobs = submit_set(own_farm, *map(str, range(60)), submitter="ana@desk")
    bens = own_farm.made_to_measure(*[{}] * 8, name="shot", submitter="ben@desk")
    given = [own_farm.worker(f"worker {no}").gets()["job"] for no in range(6)]
    assert given.count(bens) == 3
    for job in jobs[-12:]:
        own_farm.set_job(job, "failed").says(204)
    assert re.findall(r".*(set chair|shot) +rendering +(.*?)  ", listing := run("jobs")) == [
        ("set chair", "0 of 60 jobs, 12 failed"),
        ("shot", "0 of 8 tasks"),
    ]
    assert listing.count("chair") == 1
    assert len(re.findall(r"chair \d", run("jobs", "chair"))) == 60
    assert len(json.loads(run("jobs", "--json"))["jobs"]) == 61
    assert "has 60 jobs: 12 failed, 45 waiting, 3 rendering." in (status := run("status"))
    assert sum("chair" in line for line in status.splitlines()) <= 3
    assert run("dismiss", "chair").count("is dismissed") == 12
    assert not own_farm.job(jobs[-1])["summary"].get("needs_attention")


def test_only_the_same_variant_dismisses_a_failure(own_farm):
    _, (red, _) = submit_set(own_farm, "red", "blue")
    own_farm.set_job(red, "failed").says(204)
    (worker := own_farm.worker()).does()
    assert own_farm.job(red)["summary"]["needs_attention"]
    submit_set(own_farm, "red")
    worker.does()
    assert "needs_attention" not in own_farm.job(red)["summary"]


def test_archive_and_fetch_have_a_folder_for_each_job(node, own_farm, run, tmp_path):
    here = format_id(node.farm.node_id)
    give(own_farm, b"a list")
    whole, jobs = submit_set(own_farm, "../é", "Red", "red", storage={"files": named(b"a list")})
    own_farm.ask("GET", f"{P2P}/sets/{whole}/outputs.zip").says(404)
    held = [{"job_id": job, "how": "held"} for job in jobs]
    own_farm.ask("POST", f"{P2P}/holdings", {"node": here, "held": held}).says(204)
    worker = own_farm.worker(node=here, can_fetch=True)
    expected = {"_._é/1.png": b"one", "Red/1.png": b"two", "red-2/1.png": b"three"}
    for content in expected.values():
        give(own_farm, content)
        task, files = worker.gets(), [{"path": "1.png", **named(content)}]
        worker.report(task["uuid"], attempt=task["attempt"], files=files).says(204)
        worker.completes(task["uuid"])
    answer = own_farm.ask("GET", f"{P2P}/sets/{whole}/outputs.zip").says(200)
    with zipfile.ZipFile(io.BytesIO(answer.body)) as archive:
        assert {name: archive.read(name) for name in archive.namelist()} == expected
    for new in (3, 0):
        assert f"; {new} of them are new" in run("fetch", "chair", str(tmp_path / "out"))
    assert {name: (tmp_path / "out" / name).read_bytes() for name in expected} == expected


def test_jobs_that_arrive_later_follow_their_set(own_farm, run):
    def arrives(**more):
        return own_farm.job(own_farm.made_to_measure({}, set=MEMBER | {"size": 9}, **more))

    run("cancel", arrives()["id"])
    assert arrives()["status"] == "queued"  # only one job was meant
    own_farm.worker().does()
    run("pause", "chair")  # although no job is left to pause
    assert arrives()["status"] == "paused"
    assert "is paused" in run("why", "chair")
    run("resume", "chair")
    assert arrives(initial_status="paused")["status"] == "queued"
    run("cancel", "chair")
    assert arrives()["status"] == "canceled"
    assert "1 done, 4 waiting" in run("requeue", "chair")
    assert arrives()["status"] == "queued"


def test_a_set_stays_paused_for_the_next_manager(tmp_path):
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        farm.submit(set=MEMBER)
        pause = {"status": "paused", "reason": ""}
        farm.ask("POST", f"{P2P}/sets/{MEMBER['id']}/setstatus", pause).says(204)
        farm.jobs.clear()  # or closing deletes the job
    with NodeInAThread(tmp_path) as node, closing(Farm(node.url)) as farm:
        assert farm.submit(set=MEMBER)["status"] == "paused"


def test_the_errors_of_a_set_are_those_of_a_failed_job_which_is_named(own_farm, run):
    submit_set(own_farm, "red", "blue", "green")
    worker = own_farm.worker()
    worker.does()
    worker.fails(worker.gets()["uuid"])
    for name in ("last", "chair"):
        assert run("errors", name).startswith("Errors occurred in 1 of 3 jobs. In chair blue")
