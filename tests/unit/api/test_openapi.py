"""The API's description as an OpenAPI document."""

import re
from typing import Any

import pytest
from msgspec import Raw, Struct, json, structs
from openapi_schema_validator import OAS30Validator, OAS31Validator
from openapi_spec_validator import validate

from flamenco_p2p.api.openapi import flamenco_document, openapi_document
from flamenco_p2p.farm.job_reports import Code, Reason
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.rules.jobs.job_views import JobFacts, job_view
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.files.artifacts import render_last_rendered, render_task_log_info
from flamenco_p2p.wire.job_reports import (
    JobDetails,
    render_attempts,
    render_counts,
    render_errors,
    render_waiting_reasons,
)
from flamenco_p2p.wire.job_types import AvailableJobTypes
from flamenco_p2p.wire.jobs import JobDeletionInfo, JobsQueryResult, render_job
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.route import Route, Routing
from flamenco_p2p.wire.tasks import JobTasksSummary, render_assigned_task, render_task
from flamenco_p2p.wire.workers import render_registered, render_worker, render_workers
from tests.unit.wire import examples as the

DOCUMENT: dict[str, Any] = json.decode(openapi_document("0.1.0"))
FLAMENCOS: dict[str, Any] = json.decode(flamenco_document("0.1.0"))

PLAIN_VIEW = job_view(JobFacts(job=the.PLAIN_JOB, summary=the.PLAIN_SUMMARY))
RESPONSES: list[Struct] = [
    JobsQueryResult(jobs=[render_job(the.PLAIN_JOB, the.PLAIN_SUMMARY)]),
    render_task(the.PLAIN_TASK, None, [the.PLAIN_WORKER]),
    JobsQueryResult(jobs=[], total=5),
    JobTasksSummary(tasks=[]),
    JobTasksSummary(tasks=[], total=0),
    JobDeletionInfo(shaman_checkout=False),
    JobDetails(
        **structs.asdict(render_job(the.PLAIN_JOB, the.PLAIN_SUMMARY, PLAIN_VIEW)),
        tasks={TaskStatus.QUEUED: 2},
        at_work=[],
        blocklist=[],
    ),
    render_counts({JobStatus.ACTIVE: 2}),
    render_waiting_reasons(the.PLAIN_JOB, [Reason(code=Code.PAUSED, sentence="It is paused.")]),
    render_attempts(the.TASK_KEY, [], lambda _: None, the.NOON_MS),
    render_errors(the.PLAIN_JOB, [], lambda _: None),
    render_assigned_task(the.OUR_ASSIGNMENT, b"[]"),
    render_task_log_info(the.TASK_KEY, 47),
    render_last_rendered(the.JOB_ID),
    render_registered(the.PLAIN_WORKER),
    render_workers([the.OUR_WORKER], {the.WORKER_ID: the.NOON_MS}),
    render_worker(the.OUR_WORKER, the.NOON_MS, the.PLAIN_TASK),
    AvailableJobTypes(job_types=[Raw(b'{"name":"x","label":"X","etag":"1","settings":[]}')]),
    Error(code=404, message="There is no such job."),
]


def test_the_document_is_valid_openapi() -> None:
    validate(DOCUMENT)


def test_the_document_is_made_once() -> None:
    assert openapi_document("0.1.0") is openapi_document("0.1.0")


def test_no_two_operations_share_an_id_or_a_route() -> None:
    assert len({op.operation_id for op in ROUTES}) == len(ROUTES)
    assert len({(op.method, op.path) for op in ROUTES}) == len(ROUTES)


@pytest.mark.parametrize("operation", ROUTES, ids=lambda op: op.operation_id)
def test_no_earlier_placeholder_takes_an_operations_path(operation: Route) -> None:
    earlier = ROUTES[: ROUTES.index(operation)]
    assert not any(
        re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", other.path), operation.path)
        for other in earlier
        if other.method == operation.method
    )


def test_all_changes_of_the_farm_go_to_the_manager() -> None:
    only_ask = {"checkSharedStoragePath", "checkBlenderExePath"}  # they concern only this machine
    writes = [
        op
        for op in ROUTES
        if op.method != "GET" and op.path.startswith("/api/v3") and op.operation_id not in only_ask
    ]
    of_workers = {
        Routing.WORKER_SIGN_ON, Routing.WORKER_POLL, Routing.WORKER_REPORT,
    }  # fmt: skip
    assert {op.routing for op in writes} == of_workers | {
        Routing.MANAGER_WRITE, Routing.MANAGER_UPLOAD,
    }  # fmt: skip
    assert {op.routing for op in ROUTES if op.worker_auth} <= of_workers | {
        Routing.MANAGER_WRITE, Routing.WORKER_KEEP_ALIVE,
    }  # fmt: skip


@pytest.mark.parametrize(
    ("path", "name", "tag"),
    [
        ("/api/v3/status", "getFarmStatus", "meta"),
        ("/api/v3/jobs/{job_id}", "fetchJob", "jobs"),
        ("/api/v3/tasks/{task_id}", "fetchTask", "jobs"),
        ("/api/v3/worker/state", "workerState", "worker"),
        ("/api/v3/worker-mgt/tags", "fetchWorkerTags", "worker-mgt"),
        ("/api/v3/shaman/files/{checksum}/{filesize}", "shamanFileStoreCheck", "shaman"),
        ("/api/p2p/v1/jobs/{job_id}/why", "whyJob", "p2p"),
    ],
)
def test_generated_clients_keep_their_names(path: str, name: str, tag: str) -> None:
    described = DOCUMENT["paths"][path]["get"]
    assert (described["operationId"], described["tags"]) == (name, [tag])


@pytest.mark.parametrize("operation", ROUTES, ids=lambda op: op.operation_id)
def test_every_operation_is_described(operation: Route) -> None:
    described = DOCUMENT["paths"][operation.path][operation.method.lower()]
    assert described["operationId"] == operation.operation_id
    assert described.get("security") == ([{"worker_auth": []}] if operation.worker_auth else None)
    assert ("requestBody" in described) == (operation.body is not None)
    statuses = (*operation.answers, *operation.other_answers, *operation.errors)
    assert {*described["responses"]} == {*map(str, statuses), "default"}
    assert operation.summary.endswith(".")


def test_only_workers_need_a_password() -> None:
    assert {op.operation_id for op in ROUTES if op.worker_auth} == {
        "signOn",
        "signOff",
        "workerState",
        "workerStateChanged",
        "scheduleTask",
        "getTaskBeside",
        "storeThumbnails",
        "reportAvailability",
        "reserveNextTask",
        "taskUpdate",
        "mayWorkerRun",
        "taskOutputProduced",
        "keepStill",
    }


@pytest.mark.parametrize("answer", RESPONSES, ids=lambda answer: type(answer).__name__)
def test_responses_match_the_document(answer: Struct) -> None:
    schema = {"$ref": f"#/components/schemas/{type(answer).__name__}"}
    OAS31Validator({**schema, "components": DOCUMENT["components"]}).validate(
        json.decode(encode(answer))
    )


def test_statuses_are_those_of_flamenco() -> None:
    schemas = DOCUMENT["components"]["schemas"]
    assert {*schemas["WorkerStatus"]["enum"]} == {
        "starting", "awake", "asleep", "error", "testing", "offline", "restart",
    }  # fmt: skip
    assert {*schemas["TaskStatus"]["enum"]} == {
        "active", "canceled", "completed", "failed", "queued", "soft-failed", "paused",
    }  # fmt: skip


def test_no_description_mentions_our_modules() -> None:
    descriptions = [schema["description"] for schema in DOCUMENT["components"]["schemas"].values()]
    assert all(descriptions)
    assert not any("rules/" in text for text in descriptions)


def test_a_new_job_links_to_its_operations() -> None:
    links = DOCUMENT["paths"]["/api/v3/jobs"]["post"]["responses"]["200"]["links"]
    assert links["fetchJobTasks"] == {
        "operationId": "fetchJobTasks",
        "parameters": {"job_id": "$response.body#/id"},
    }


def test_the_query_parameters_of_lists_are_described() -> None:
    parameters = DOCUMENT["paths"]["/api/v3/jobs/{job_id}/tasks"]["get"]["parameters"]
    assert [(one["name"], one["in"]) for one in parameters[:2]] == [
        ("job_id", "path"),
        ("status", "query"),
    ]
    assert not any(one.get("required") for one in parameters[1:])


def test_all_operations_are_also_described_in_openapi_3_0() -> None:
    validate(FLAMENCOS)
    assert FLAMENCOS["openapi"].startswith("3.0.")
    paths = FLAMENCOS["paths"]
    assert sum(len(paths[path]) for path in paths if path.startswith("/api/v3/")) == 57
    whole = json.decode(openapi_document("0.1.0"))  # released versions had it at this address
    assert paths.keys() == whole["paths"].keys()
    assert FLAMENCOS["components"]["schemas"].keys() >= whole["components"]["schemas"].keys()
    for answer in RESPONSES:
        if (name := type(answer).__name__) in FLAMENCOS["components"]["schemas"]:
            schema = {"$ref": f"#/components/schemas/{name}", "components": FLAMENCOS["components"]}
            OAS30Validator(schema).validate(json.decode(encode(answer)))


def test_a_generated_client_has_the_names_and_types_that_flamencos_addon_uses() -> None:
    schemas = FLAMENCOS["components"]["schemas"]
    assert {"JobSettings", "JobMetadata", "JobStorageInfo", "AvailableJobSetting"} <= {*schemas}
    assert schemas["SubmittedJob"]["properties"]["settings"]["$ref"].endswith("/JobSettings")
    upload = FLAMENCOS["paths"]["/api/v3/shaman/files/{checksum}/{filesize}"]["post"]
    types = {one["name"]: one["schema"]["type"] for one in upload["parameters"]}
    assert (types["filesize"], types["X-Shaman-Can-Defer-Upload"]) == ("integer", "boolean")
