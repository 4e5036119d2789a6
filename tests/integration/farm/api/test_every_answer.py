"""Use each of Flamenco's operations, and see every described status and field at least once.

Responses are compared with the farm's own OpenAPI document. Other tests check what they mean.
"""

import hashlib
import re
import uuid
from collections.abc import Iterator
from datetime import timedelta
from typing import Any

import pytest
from openapi_schema_validator import OAS31Validator

from flamenco_p2p import clock
from tests.integration.farm.api.files.test_logs_and_pictures import picture
from tests.integration.farm.api.requests import V3, Farm, Worker, eventually

NOBODY = "0d5c7f1a-0000-4000-8000-000000000003"
JSON = {"Content-Type": "application/json"}
PNG = {"Content-Type": "image/png"}
# Other tests fill queues and disks, copy job files, render with Blender, fail tasks for good and
# read richer job types.
STATUSES_ELSEWHERE = {"taskOutputProduced": {429}, "shamanFileStore": {507}}
FIELDS_ELSEWHERE = {
    "Error": {"is_for_other_machine"},
    "Job": {"delete_requested_at"},
    "FarmStatusReport": {"undelivered_jobs"},
    "JobDeletionInfo": {"undelivered"},
    "BlenderNeed": {"chosen"},
    "JobStorageInfo": {"files"},
    "JobCheckout": {"files", "home", "home_id", "sha", "size", "total_bytes"},
    "AssignedTask": {
        "batch",
        "checkout",
        "from_scratch",
        "holds",
        "kept_scene",
        "raw_passes",
        "stale_outputs",
    },
    "WorkerAvailability": {"is_asleep"},
    "BatchTask": {"attempt", "epoch", "frame", "task"},
    "HoldOrder": {"frames", "is_checked", "known", "round"},
    "PassOrder": {"checked", "names", "submitted"},
    "SceneOrder": {"frames_ahead", "round"},
    "DeviceNeed": {"draws_on_card"},
    "ContentName": {"sha", "size"},
    "JobSummary": {
        "origin",
        "shot",
        "can_retry",
        "failed_frames",
        "failure",
        "failures",
        "has_deleted_tag",
        "is_test",
        "reason",
        "repair",
        "scene",
        "warnings",
    },
    "JobView": {"failures", "offers", "undelivered"},
    "JobNotice": {"jobs", "machines"},
    "Action": {"jobs", "value", "workers"},
    "KeptMachine": {"id", "name", "sentence"},
    "NamedJob": {"id", "name"},
    "Worker": {"trouble"},
    "WorkerSummary": {"trouble"},
}


class Witness:
    """Sends requests by operation id, and remembers the statuses and fields of the responses."""

    def __init__(self, farm: Farm) -> None:
        self.farm = farm
        document = farm.ask("GET", "/api/p2p/v1/openapi").json()
        self.components = document["components"]
        self.operations = {
            operation["operationId"]: (method.upper(), path, operation)
            for path, methods in document["paths"].items()
            for method, operation in methods.items()
            if path.startswith(V3)
        }
        self.statuses: dict[str, set[int]] = {name: set() for name in self.operations}
        self.fields: set[tuple[str, str]] = set()

    def ask(
        self, name: str, status: int, body: object = None, *, by: Worker | None = None,
        raw: bytes | None = None, headers: dict[str, str] | None = None, query: str = "",
        **places: object,
    ) -> Any:  # fmt: skip
        """Send a request; fail unless the response is as described; return its JSON."""
        method, path, described = self.operations[name]
        all_headers = (by.proof if by else {}) | (headers or {})
        answer = self.farm.ask(
            method, path.format(**places) + query, body, raw=raw, headers=all_headers
        )
        answer.says(status)
        self.statuses[name].add(status)
        if answer.headers["Content-Type"] != "application/json":
            return None
        content = answer.json()
        responses = described["responses"]
        kinds = responses.get(str(status), responses["default"])["content"]
        schema = kinds["application/json"].get("schema", {})
        OAS31Validator({**schema, "components": self.components}).validate(content)
        self.fields |= {*self._fields(schema, content)}
        return content

    def refused(self, worker: Worker) -> None:
        """Send invalid requests to all operations, and no credentials to those for workers."""
        for name, (_, path, described) in self.operations.items():
            places: dict[str, Any] = dict.fromkeys(re.findall(r"\{(\w+)\}", path), NOBODY)
            if takes_json(described):
                self.ask(name, 400, raw=b"{", headers=JSON, by=worker, **places)
            if "security" in described:
                self.ask(name, 403, **places)

    def all_statuses(self) -> dict[str, set[int]]:
        """Return the statuses of each operation."""
        return {
            name: {int(status) for status in described["responses"] if status != "default"}
            | ({400} if takes_json(described) else set())
            | ({403} if "security" in described else set())
            for name, (_, _, described) in self.operations.items()
        }

    def all_fields(self) -> set[tuple[str, str]]:
        """Return every described field of all responses, with the name of its schema."""
        found: set[tuple[str, str]] = set()
        for _, _, operation in self.operations.values():
            for response in operation["responses"].values():
                for kind in response.get("content", {}).values():
                    found |= {*self._fields(kind.get("schema", {}), None)}
        return found

    def _fields(
        self, schema: dict[str, Any], content: Any, name: str = ""
    ) -> Iterator[tuple[str, str]]:
        """Yield the fields of a schema that some content has; all fields if there is no content."""
        if "$ref" in schema:
            name = schema["$ref"].rpartition("/")[2]
            schema = self.components["schemas"][name]
        for key, inner in schema.get("properties", {}).items():
            if content is None or key in content:
                yield name, key
                yield from self._fields(inner, content and content[key])
        for several in ("items", "additionalProperties"):
            if isinstance(inner := schema.get(several), dict):
                values = content.values() if isinstance(content, dict) else content
                for value in [None] if content is None else values:
                    yield from self._fields(inner, value)


def takes_json(operation: dict[str, Any]) -> bool:
    return "application/json" in operation.get("requestBody", {}).get("content", {})


# --- the requests


def the_farm(day: Witness) -> None:
    ask = day.ask
    ask("getVersion", 200)
    ask("getFarmStatus", 200)
    ask("getConfiguration", 200)
    ask("checkSharedStoragePath", 200, {"path": "/farm"})
    ask("findBlenderExePath", 200)
    blender = ask("checkBlenderExePath", 200, {"path": "/no/such/blender"})
    usable = {"source": "default", "is_usable": True}
    chosen = {"storageLocation": "/farm", "blenderExecutable": blender | usable}
    ask("saveSetupAssistantConfig", 204, chosen)
    ask("updateConfigurationFile", 204, ask("getConfigurationFile", 200))
    ask("getVariables", 200, audience="workers", platform="linux")
    ask("getSharedStorage", 200, audience="users", platform="windows")
    as_it_came = {"shared_storage_path": None, "variables.blender": None}
    day.farm.ask("PATCH", "/api/p2p/v1/settings", as_it_came).says(204)


def files(day: Witness) -> None:
    data = uuid.uuid4().bytes
    file = {"sha": hashlib.sha256(data).hexdigest(), "size": len(data), "path": "shot.blend"}
    place: dict[str, Any] = {"checksum": file["sha"], "filesize": file["size"]}
    wanted = {"files": [file], "checkoutPath": "shot"}
    day.ask("shamanCheckoutRequirements", 200, {"files": [file]})
    day.ask("shamanCheckout", 424, wanted)
    day.ask("shamanFileStoreCheck", 200, **place)
    day.ask("shamanFileStore", 417, raw=b"something else", **place)
    day.ask("shamanFileStore", 200, raw=data, **place)
    day.ask("shamanFileStore", 208, raw=data, **place)
    day.ask("shamanCheckout", 200, wanted)


def tags(day: Witness) -> str:
    """Return the id of a tag."""
    name = str(uuid.uuid4())
    tag = str(day.ask("createWorkerTag", 200, {"name": name, "description": "fast"})["id"])
    day.ask("createWorkerTag", 409, {"name": name})
    other = day.ask("createWorkerTag", 200, {"name": f"not {name}"})["id"]
    day.ask("updateWorkerTag", 409, {"name": name}, tag_id=other)
    day.ask("updateWorkerTag", 204, {"name": f"no more {name}"}, tag_id=other)
    day.ask("updateWorkerTag", 404, {"name": name}, tag_id=NOBODY)
    day.ask("fetchWorkerTags", 200)
    day.ask("fetchWorkerTag", 200, tag_id=tag)
    day.ask("deleteWorkerTag", 204, tag_id=other)
    for operation in ("fetchWorkerTag", "deleteWorkerTag"):
        day.ask(operation, 404, tag_id=other)
    return tag


def comes(day: Witness, tag: str) -> Worker:
    """Register a worker with a tag, and change its status."""
    named = {"name": "anna", "supported_task_types": ["misc"]}
    new = {"secret": "s3cret", "platform": "linux"}
    worker = Worker(day.farm, day.ask("registerWorker", 200, named | new)["uuid"], named | new)
    day.farm.workers.append(worker)
    card = {"type": "HIP", "name": "Radeon", "memory_mib": 16384}
    devices = {
        "cards": [card], "problem": "p", "eevee": "cpu", "eevee_problem": "e", "memory_mib": 8000,
        "missing_features": ["WEBP"],
    }  # fmt: skip
    blender = {"version": "4.2.1", "kind": "installed", "devices": devices}
    known = {"software_version": "1", "blenders": [blender]}
    day.ask("signOn", 200, named | known | {"node": NOBODY}, by=worker)
    day.ask("scheduleTask", 409, by=worker)
    day.ask("workerStateChanged", 204, {"status": "awake"}, by=worker)
    day.ask("workerState", 204, by=worker)
    night = {"is_active": False, "days_of_week": "mo", "start_time": "22:00", "end_time": "06:00"}
    night |= {"time_zone": "Asia/Tokyo", "is_lazy": True}
    who: dict[str, Any] = {"worker_id": worker.id}
    day.ask("fetchWorkerSleepSchedule", 204, **who)
    day.ask("setWorkerSleepSchedule", 204, night, **who)
    day.ask("setWorkerSleepSchedule", 404, night, worker_id=NOBODY)
    day.ask("fetchWorkerSleepSchedule", 200, **who)
    day.ask("setWorkerTags", 204, {"tag_ids": [tag]}, **who)
    day.ask("setWorkerTags", 404, {"tag_ids": []}, worker_id=NOBODY)
    for status, wish in ((204, "asleep"), (412, "restart"), (422, "error")):
        asked_for = {"status": wish, "is_lazy": False}
        day.ask("requestWorkerStatusChange", status, asked_for, **who)
        day.ask("requestWorkerStatusChange", 404, asked_for, worker_id=NOBODY)
    day.ask("workerState", 200, by=worker)
    day.ask("scheduleTask", 423, by=worker)
    in_use = {"takes": "own", "reason": "in use"}
    day.farm.ask("POST", "/api/p2p/v1/worker/availability", in_use, headers=worker.proof).says(204)
    day.ask("fetchWorkers", 200)
    day.ask("fetchWorkers", 200, query="?limit=1&submitter=anna@studio")
    day.ask("fetchWorker", 200, **who)
    free = {"takes": "everything"}
    day.farm.ask("POST", "/api/p2p/v1/worker/availability", free, headers=worker.proof).says(204)
    worker.asked_for("awake").says(204)
    day.ask("scheduleTask", 204, by=worker)
    return worker


def submits(day: Witness, tag: str) -> str:
    """Submit a job of one task and forty that wait for it; return its id."""
    day.ask("getJobTypes", 200)
    day.ask("getJobType", 200, typeName="echo-sleep-test")
    day.ask("getJobType", 404, typeName="nonsense")
    settings = {"message": "hi", "sleep_duration_seconds": 1, "sleep_repeats": 40}
    job = day.farm.submission(
        settings=settings, worker_tag=tag, storage={"shaman_checkout_id": "none"},
        blender={"version": "4.2"}, submitter="anna", owner="berta", comment="for Friday",
        overrides={"samples": 64},
        set={"id": tag, "name": "chair", "size": 2, "labels": {"camera": "Front"}},
        device={
            "gpu": True, "cpu_allowed": True, "larger_than_mib": 8192, "eevee": True,
            "memory_over_mib": 4000, "platform": "linux", "features": ["CYCLES"],
            "secondary": ["OPENIMAGEDENOISE"], "unfit": ["3.6"],
        },
    )  # fmt: skip
    for operation in ("submitJobCheck", "submitJob"):
        day.ask(operation, 412, job | {"type_etag": "an older one"})
    day.ask("submitJobCheck", 204, job)
    submitted = str(day.ask("submitJob", 200, job)["id"])
    day.farm.jobs.append(submitted)
    day.farm.ask("POST", f"/api/p2p/v1/jobs/{submitted}/edit", {"note": "Too dark"}).says(204)
    return submitted


def works(day: Witness, job: str, worker: Worker, other: Worker) -> None:
    """Complete the first task, and let another worker fail three others."""
    waiting = day.farm.tasks(job)[1]["id"]
    for operation in ("fetchTaskLogInfo", "fetchTaskLogTail"):
        day.ask(operation, 204, task_id=waiting)
        day.ask(operation, 404, task_id=NOBODY)
    eventually(lambda: day.farm.ask("GET", f"{V3}/jobs/last-rendered").status == 204)
    day.ask("fetchGlobalLastRenderedInfo", 204)
    day.ask("fetchJobLastRenderedInfo", 204, job_id=job)
    task = day.ask("scheduleTask", 200, by=worker)["uuid"]
    day.ask("mayWorkerRun", 200, by=worker, task_id=task)
    for status, of in ((204, task), (404, NOBODY), (409, waiting)):
        day.ask("taskUpdate", status, {"log": "hello"}, by=worker, task_id=of)
    # Refused before the body is sent.
    too_long = PNG | {"Content-Length": str(25 * 1024 * 1024 + 1), "Connection": "close"}
    day.ask("taskOutputProduced", 413, by=worker, headers=too_long, task_id=task)
    for status, of in ((202, task), (404, NOBODY)):
        shown = picture(20, 10)
        day.ask("taskOutputProduced", status, raw=shown, by=worker, headers=PNG, task_id=of)
    eventually(lambda: day.farm.ask("GET", f"{V3}/jobs/last-rendered").status == 200)
    day.ask("fetchGlobalLastRenderedInfo", 200)
    day.ask("fetchJobLastRenderedInfo", 200, job_id=job)
    day.ask("fetchTaskLogInfo", 200, task_id=task)
    day.ask("fetchTaskLogTail", 200, task_id=task)
    day.ask("fetchWorker", 200, worker_id=worker.id)
    worker.completes(task)
    day.ask("fetchTask", 200, task_id=other.gets_blocked(worker))
    day.ask("fetchTask", 404, task_id=NOBODY)


def steers(day: Witness, job: str, tag: str) -> None:
    """Make all possible changes to a job."""
    blocked = day.ask("fetchJobBlocklist", 200, job_id=job)
    first, *_, last = [task["id"] for task in day.ask("fetchJobTasks", 200, job_id=job)["tasks"]]
    day.ask("fetchJobTasks", 200, job_id=job, query="?limit=1")
    why = {"reason": "a test"}
    for status, task, wish in (
        (204, last, "canceled"), (404, NOBODY, "queued"), (409, first, "canceled"),
        (422, last, "paused"),
    ):  # fmt: skip
        day.ask("setTaskStatus", status, why | {"status": wish}, task_id=task)
    for status, of in ((204, job), (404, NOBODY)):
        day.ask("removeJobBlocklist", status, blocked, job_id=of)
        day.ask("setJobPriority", status, {"priority": 60}, job_id=of)
        day.ask("setJobTag", status, {"id": tag}, job_id=of)
        day.ask("setJobStatus", status, why | {"status": "paused"}, job_id=of)
    day.ask("setJobTag", 406, {"id": NOBODY}, job_id=job)
    day.ask("setJobStatus", 422, why | {"status": "completed"}, job_id=job)
    first = day.farm.submit(initial_status="paused")["id"]
    day.farm.ask("PATCH", "/api/p2p/v1/settings", {"limits": "nas 1"}).says(204)
    conditions = {"after": [{"job_id": first}], "max_machines": 1, "limits": ["nas"]}
    waiting = day.farm.submit(
        conditions=conditions | dict.fromkeys(("not_before", "done_by"), "2030-01-01T00:00:00Z")
    )["id"]
    day.farm.set_job(first, "canceled").says(204)
    day.ask("fetchJobs", 200)
    day.farm.set_job(waiting, "canceled").says(204)
    day.farm.ask("PATCH", "/api/p2p/v1/settings", {"limits": None}).says(204)
    day.ask("fetchJobs", 200, query="?limit=1")


def goes(day: Witness, job: str, worker: Worker) -> None:
    """Delete the jobs and the worker."""
    day.farm.ask("POST", f"/api/p2p/v1/jobs/{job}/bin").says(204)
    for status, of in ((200, job), (404, NOBODY)):
        day.ask("fetchJob", status, job_id=of)
        day.ask("deleteJobWhatWouldItDo", status, job_id=of)
    day.ask("deleteJob", 204, job_id=job)
    day.ask("deleteJob", 404, job_id=NOBODY)
    day.farm.set_job(day.farm.submit()["id"], "canceled").says(204)
    for status, ago in ((416, timedelta(days=1000)), (204, timedelta(seconds=-1))):
        until = {"last_updated_max": (clock.local_now() - ago).isoformat()}
        day.ask("deleteJobMass", status, until)
    day.ask("signOff", 204, by=worker)
    day.refused(worker)
    day.ask("deleteWorker", 204, worker_id=worker.id)
    day.ask("deleteWorker", 404, worker_id=worker.id)
    day.ask("fetchWorker", 404, worker_id=worker.id)
    day.farm.workers.remove(worker)


@pytest.fixture(scope="module")
def day(farm_url: str) -> Iterator[Witness]:
    """A witness that has used all operations."""
    farm = Farm(farm_url)
    day = Witness(farm)
    # With two submitters, not every job is of the person at the worker's machine.
    farm.set_job(farm.submit(submitter="carla@desktop")["id"], "canceled").says(204)
    the_farm(day)
    files(day)
    tag = tags(day)
    worker = comes(day, tag)
    other = farm.worker("berta")
    farm.ask("POST", f"{V3}/worker-mgt/workers/{other.id}/settags", {"tag_ids": [tag]}).says(204)
    job = submits(day, tag)
    works(day, job, worker, other)
    steers(day, job, tag)
    goes(day, job, worker)
    farm.ask("DELETE", f"{V3}/worker-mgt/tag/{tag}").says(204)
    yield day
    farm.close()


def test_every_described_status_occurs(day: Witness) -> None:
    described = day.all_statuses()
    for name, statuses in STATUSES_ELSEWHERE.items():
        described[name] -= statuses
    assert day.statuses == described


def test_every_described_field_occurs(day: Witness) -> None:
    elsewhere = {(name, key) for name, keys in FIELDS_ELSEWHERE.items() for key in keys}
    assert day.all_fields() - day.fields == elsewhere
