"""Failures say in one sentence what is wrong, and one request removes the cause."""

import json
from typing import Any

import pytest

from flamenco_p2p.common.notices import Notice, errors
from tests.integration.farm.api.requests import Farm, Worker
from tests.unit.notices import error_of

CARD = error_of("The graphics card or its driver failed while Blender was rendering.", exit_code=1)
TOO_LONG = error_of("It ran for 2h, longer than the limit of 1h", errors.TIME_LIMIT)
NO_CAMERA = error_of("The scene has no camera.", errors.NO_CAMERA)
NO_MEMORY = "CUDA error: out of memory"
CPU = {"kind": "cpu", "label": "Render on CPUs"}
SAMPLES = {"kind": "samples", "label": "Render with half the samples"}
AGAIN = {"kind": "again", "label": "Look for the file again"}


def failed_job(farm: Farm, worker: Worker, message: str | Notice, **fields: Any) -> str:
    """Return a job of which one task is completed and the other one has failed."""
    settings = {"tasks": json.dumps([{}, {}]), "blendfile": "/farm/shot.blend"}
    job = str(farm.submit(**{"type": "made-to-measure", "settings": settings} | fields)["id"])
    worker.does()
    fail(farm, worker, job, message)
    return job


def fail(farm: Farm, worker: Worker, job: str, message: str | Notice) -> None:
    while farm.job(job)["status"] != "failed":
        worker.fails(worker.gets()["uuid"], message)


def errors_of(farm: Farm, job: str) -> Any:
    return farm.ask("GET", f"/api/p2p/v1/jobs/{job}/errors").says(200).json()["errors"]


def test_a_repair_removes_the_cause_and_runs_only_what_is_missing(own_farm: Farm) -> None:
    worker = own_farm.worker()
    job = failed_job(own_farm, worker, CARD)
    summary = own_farm.job(job)["summary"]
    assert summary["failure"] == (
        "The graphics card or its driver failed while Blender was rendering."
    )
    assert summary["repair"] == CPU
    assert [one["repair"] for one in errors_of(own_farm, job)] == [CPU]
    path = f"/api/p2p/v1/jobs/{job}/repair"
    own_farm.ask("POST", path, {"kind": "denoiser"}).says(409)
    own_farm.ask("POST", path, {"kind": "cpu"}).says(204)
    assert own_farm.job(job)["device"]["cpu_allowed"]
    assert own_farm.statuses(job) == ["completed", "queued"]
    assert "failure" not in own_farm.job(job)["summary"]
    assert "does not apply" in own_farm.ask("POST", path, {"kind": "cpu"}).says(409).message
    worker.does()
    assert own_farm.job(job)["status"] == "completed"


def test_errors_need_no_advice_once_their_tasks_are_completed(own_farm: Farm) -> None:
    worker = own_farm.worker()
    job = failed_job(own_farm, worker, NO_CAMERA)
    (error,) = errors_of(own_farm, job)
    assert error["remedy"]
    own_farm.set_job(job, "requeueing").says(204)
    assert "remedy" in errors_of(own_farm, job)[0]  # it may fail again
    worker.does()
    (solved,) = errors_of(own_farm, job)
    assert "remedy" not in solved
    assert solved["count"] == error["count"]


def test_a_repair_that_did_not_help_is_not_offered_again(own_farm: Farm) -> None:
    worker = own_farm.worker()
    job = failed_job(own_farm, worker, CARD)
    own_farm.ask("POST", f"/api/p2p/v1/jobs/{job}/repair", {"kind": "cpu"}).says(204)
    while own_farm.job(job)["status"] != "failed":
        worker.fails(worker.gets()["uuid"], CARD)
    assert "repair" not in own_farm.job(job)["summary"]
    assert [one["repair"] for one in errors_of(own_farm, job)] == [None]


@pytest.mark.parametrize(
    ("message", "repair"),
    [
        (error_of("Blender cannot read /a/b.blend.", errors.MISSING_FILE), AGAIN),
        (TOO_LONG, SAMPLES),
        (NO_CAMERA, None),  # and nobody knows one
        ("it broke", None),
        ("Blender crashed at /film/gpu/shot.blend", None),  # a folder may have any name
    ],
)
def test_a_failure_offers_only_what_helps(
    own_farm: Farm, message: str | Notice, repair: dict[str, str] | None
) -> None:
    job = failed_job(own_farm, own_farm.worker(), message)
    assert own_farm.job(job)["summary"].get("repair") == repair
    assert [one["repair"] for one in errors_of(own_farm, job)] == [repair]


@pytest.mark.parametrize(
    ("message", "given", "name", "values"),
    [
        (TOO_LONG, {}, "samples", ["50%", "25%", "12%", "6%", "3%", "1%"]),
        (TOO_LONG, {"samples": 4}, "samples", [2, 1]),
        (TOO_LONG, {"cycles.samples": 2}, "cycles.samples", [1]),
        (NO_MEMORY, {}, "cycles.texture_limit_render", [None, "2048", "1024", "512"]),  # CPUs first
    ],
)
def test_samples_and_textures_are_reduced_until_it_is_enough_or_nothing_is_left(
    own_farm: Farm, message: str | Notice, given: dict[str, int], name: str, values: list[object]
) -> None:
    worker = own_farm.worker()
    job = failed_job(own_farm, worker, message, overrides=given)
    for value in values:
        kind = own_farm.job(job)["summary"]["repair"]["kind"]
        own_farm.ask("POST", f"/api/p2p/v1/jobs/{job}/repair", {"kind": kind}).says(204)
        assert own_farm.job(job).get("overrides", {}).get(name) == value
        fail(own_farm, worker, job, message)
    assert "repair" not in own_farm.job(job)["summary"]


@pytest.mark.parametrize(
    "fields",
    [{"settings": {"tasks": "[{}, {}]"}}, {"metadata": {"engine": "BLENDER_WORKBENCH"}}],
)
def test_a_job_without_samples_is_not_offered_fewer(own_farm: Farm, fields: dict[str, Any]) -> None:
    job = failed_job(own_farm, own_farm.worker(), TOO_LONG, **fields)
    assert "repair" not in own_farm.job(job)["summary"]


def test_a_task_that_is_tried_again_by_itself_needs_no_repair(own_farm: Farm) -> None:
    worker = own_farm.worker()
    job = own_farm.made_to_measure({}, {})
    worker.fails(worker.gets()["uuid"], CARD)
    assert [one["repair"] for one in errors_of(own_farm, job)] == [None]
    own_farm.ask("POST", f"/api/p2p/v1/jobs/{job}/repair", {"kind": "cpu"}).says(409)


def test_a_repeated_request_repairs_once(own_farm: Farm) -> None:
    worker = own_farm.worker()
    job = failed_job(own_farm, worker, CARD)
    key = {"Idempotency-Key": "0d5c7f1a-0000-4000-8000-000000000007"}
    for _ in range(2):
        path = f"/api/p2p/v1/jobs/{job}/repair"
        own_farm.ask("POST", path, {"kind": "cpu"}, headers=key).says(204)
    worker.does()
    assert own_farm.job(job)["status"] == "completed"


def needs_attention(farm: Farm, job: str) -> bool:
    return "needs_attention" in farm.job(job)["summary"]


def test_a_failure_needs_attention_until_a_person_dismisses_it(own_farm: Farm) -> None:
    worker = own_farm.worker()
    job = failed_job(own_farm, worker, CARD)
    assert needs_attention(own_farm, job)
    own_farm.ask("POST", f"/api/p2p/v1/jobs/{job}/dismiss").says(204)
    assert not needs_attention(own_farm, job)
    own_farm.set_job(job, "requeueing").says(204)
    own_farm.ask("POST", f"/api/p2p/v1/jobs/{job}/dismiss").says(409)
    while own_farm.job(job)["status"] != "failed":
        worker.fails(worker.gets()["uuid"], CARD)
    assert needs_attention(own_farm, job)  # it has failed again


def test_a_failure_needs_no_attention_once_a_later_job_of_its_file_is_done(
    own_farm: Farm,
) -> None:
    worker = own_farm.worker()
    files = {"one": "/farm/one.blend", "other": "/farm/other.blend"}

    def submitted(file: str) -> str:
        settings = {"tasks": json.dumps([{}]), "blendfile": files[file]}
        return str(own_farm.submit(type="made-to-measure", settings=settings)["id"])

    failed = {file: submitted(file) for file in files}
    for job in failed.values():
        while own_farm.job(job)["status"] != "failed":
            worker.fails(worker.gets()["uuid"])
    submitted("one")
    worker.does()
    assert not needs_attention(own_farm, failed["one"])
    assert needs_attention(own_farm, failed["other"])
