"""A small client for tests: plain HTTP/1.1, with methods for the most common steps.

The tests do not use the project's own client, because it would hide the bytes on the wire.
"""

import base64
import http.client
import json
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from email.message import Message
from typing import Any, Self
from urllib.parse import urlsplit

from flamenco_p2p.common.notices import Notice
from tests.support.waiting import gave_up

TIMEOUT_S = 60.0
V3 = "/api/v3"
FRESH = {"Cache-Control": "no-cache"}
"""Requests the latest state from any node."""


@dataclass(frozen=True)
class Answer:
    """A response."""

    status: int
    headers: Message
    body: bytes

    def says(self, status: int) -> Self:
        """Fail unless the response has this status and a body that belongs to it."""
        assert self.status == status, f"{self.status} instead of {status}: {self.body[:300]!r}"
        if status in (202, 204):
            assert self.body == b""
            assert "Content-Type" not in self.headers
        elif status >= 400 and status != 423:
            self._is_error()
        return self

    def _is_error(self) -> None:
        assert self.headers["Content-Type"] == "application/json"
        body = json.loads(self.body)
        assert {*body} == {"code", "message"}
        assert body["code"] == self.status
        assert isinstance(body["message"], str)
        assert body["message"]

    def json(self) -> Any:
        """Return the JSON body."""
        assert self.headers["Content-Type"] == "application/json"
        assert self.body.endswith(b"\n")
        return json.loads(self.body)

    @property
    def message(self) -> str:
        """The error message."""
        return str(json.loads(self.body)["message"])


class Farm:
    """A farm at an address; usable from several threads."""

    def __init__(self, url: str) -> None:
        self.url = url
        self.address = urlsplit(url).netloc
        self._local = threading.local()
        self._connections: list[http.client.HTTPConnection] = []
        self.jobs: list[str] = []
        self.workers: list[Worker] = []

    def connect(self, timeout_s: float = TIMEOUT_S) -> http.client.HTTPConnection:
        """Return a new connection; it is closed with the farm at the latest."""
        connection = http.client.HTTPConnection(self.address, timeout=timeout_s)
        self._connections.append(connection)
        return connection

    def ask(
        self,
        method: str,
        path: str,
        body: object = None,
        *,
        raw: bytes | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Answer:
        """Send a request and return the response; `body` is sent as JSON, `raw` unchanged."""
        if not hasattr(self._local, "connection"):
            self._local.connection = self.connect()
        sent = FRESH | dict(headers or {})
        if body is not None:
            raw = json.dumps(body).encode()
            sent.setdefault("Content-Type", "application/json")
        connection: http.client.HTTPConnection = self._local.connection
        try:
            connection.request(method, path, raw, sent)
            return answer_of(connection)
        except OSError, http.client.HTTPException:
            connection.close()  # the next request starts afresh
            raise

    def get(self, path: str) -> Any:
        """Return the JSON response at a path of Flamenco's API."""
        return self.ask("GET", V3 + path).says(200).json()

    def close(self) -> None:
        """Sign the test's workers off, delete its jobs and close all connections."""
        for worker in self.workers:
            worker.call("POST", "/worker/sign-off")
        for job in self.jobs:
            self.ask("DELETE", f"{V3}/jobs/{job}")
        for connection in self._connections:
            connection.close()

    # --- jobs

    def submission(self, **fields: Any) -> dict[str, Any]:
        """Return a small job: one task that echoes, and two that sleep after it."""
        usual = {
            "name": "a test's job",
            "type": "echo-sleep-test",
            "submitter_platform": "linux",
            "settings": {"message": "hi", "sleep_duration_seconds": 1, "sleep_repeats": 2},
        }
        return usual | fields

    def submit(self, *, key: str = "", **fields: Any) -> Any:
        """Submit a small job and return it."""
        headers = {"Idempotency-Key": key} if key else {}
        body = self.submission(**fields)
        job = self.ask("POST", f"{V3}/jobs", body, headers=headers).says(200).json()
        self.jobs.append(job["id"])
        return job

    def made_to_measure(self, *tasks: Mapping[str, Any], **fields: Any) -> str:
        """Submit a job with these tasks; return its id. Only for a node of the test's own."""
        job = self.submit(
            type="made-to-measure", settings={"tasks": json.dumps(list(tasks))}, **fields
        )
        return str(job["id"])

    def job(self, job: str) -> Any:
        """Return a job."""
        return self.get(f"/jobs/{job}")

    def tasks(self, job: str) -> list[Any]:
        """Return summaries of a job's tasks."""
        return list(self.get(f"/jobs/{job}/tasks")["tasks"])

    def task(self, task: str) -> Any:
        """Return a task."""
        return self.get(f"/tasks/{task}")

    def statuses(self, job: str) -> list[str]:
        """Return the statuses of a job's tasks, in order."""
        return [task["status"] for task in self.tasks(job)]

    def set_job(self, job: str, status: str, *, key: str = "") -> Answer:
        """Request a status for a job."""
        return self.ask(
            "POST",
            f"{V3}/jobs/{job}/setstatus",
            {"status": status, "reason": "a test"},
            headers={"Idempotency-Key": key} if key else {},
        )

    def set_task(self, task: str, status: str) -> Answer:
        """Request a status for a task."""
        body = {"status": status, "reason": "a test"}
        return self.ask("POST", f"{V3}/tasks/{task}/setstatus", body)

    # --- workers

    def worker(self, name: str = "anna", *types: str, **sign_on: Any) -> Worker:
        """Return a worker that is awake."""
        worker = self.registered(name, *types)
        worker.sign_on(**sign_on).says(200)
        worker.becomes("awake").says(204)
        return worker

    def registered(self, name: str = "anna", *types: str) -> Worker:
        """Return a worker that has not signed on."""
        body = {
            "name": name,
            "secret": "s3cret" * 10,
            "platform": "linux",
            "supported_task_types": types or ("misc",),
        }
        answer = self.ask("POST", f"{V3}/worker/register-worker", body).says(200)
        worker = Worker(self, answer.json()["uuid"], body)
        self.workers.append(worker)
        return worker


class Worker:
    """A worker as the farm sees it."""

    def __init__(self, farm: Farm, uuid: str, registration: dict[str, Any]) -> None:
        self.farm = farm
        self.id = uuid
        self.name = registration["name"]
        self._types = registration["supported_task_types"]
        self.proof = {"Authorization": basic(uuid, registration["secret"])}

    def call(
        self, method: str, path: str, body: object = None, *, wait_s: int = 0, **more: Any
    ) -> Answer:
        """Send a request as this worker."""
        headers = self.proof | more.pop("headers", {})
        if wait_s:
            headers["Prefer"] = f"wait={wait_s}"
        return self.farm.ask(method, V3 + path, body, headers=headers, **more)

    def sign_on(self, **changes: Any) -> Answer:
        """Sign on."""
        usual = {
            "name": self.name,
            "supported_task_types": self._types,
            "software_version": "3.9-test",
        }
        return self.call("POST", "/worker/sign-on", usual | changes)

    def becomes(self, status: str) -> Answer:
        """Report a new status."""
        return self.call("POST", "/worker/state-changed", {"status": status})

    def ask(self, wait_s: int = 0) -> Answer:
        """Ask for a task."""
        return self.call("POST", "/worker/task", wait_s=wait_s)

    def gets(self) -> Any:
        """Return a new task; fail if there is none."""
        return self.ask().says(200).json()

    def report(self, task: str, **update: Any) -> Answer:
        """Report on a task."""
        return self.call("POST", f"/worker/task/{task}", update)

    def completes(self, task: str) -> None:
        """Report a task as completed."""
        self.report(task, taskStatus="completed", activity="Completed").says(204)

    def fails(self, task: str, why: str | Notice = "it broke") -> None:
        """Report a task as failed: in words, as Flamenco's worker does, or with an error."""
        more = {} if isinstance(why, str) else {"error": {"code": why.code, "values": why.values}}
        self.report(task, taskStatus="failed", activity=f"Failed: {why}", **more).says(204)

    def does(self) -> str:
        """Get a task and complete it; return its id."""
        task = str(self.gets()["uuid"])
        self.completes(task)
        return task

    def gets_blocked(self, good: Worker) -> str:
        """Fail three tasks of a job, though it can do others; return the last one.

        Another worker completes the first two.
        """
        for _ in range(2):
            task = self.gets()["uuid"]
            self.fails(task)
            assert good.does() == task
        other = self.farm.submit(priority=99)["id"]
        self.does()
        self.farm.set_job(other, "canceled").says(204)
        task = str(self.gets()["uuid"])
        self.fails(task)
        return task

    def may_run(self, task: str, wait_s: int = 0) -> Any:
        """Ask whether to continue a task."""
        path = f"/worker/task/{task}/may-i-run"
        return self.call("GET", path, wait_s=wait_s).says(200).json()

    def asked_for(self, status: str, *, lazy: bool = False) -> Answer:
        """Request a status for this worker, as a person does."""
        return self.farm.ask(
            "POST",
            f"{V3}/worker-mgt/workers/{self.id}/setstatus",
            {"status": status, "is_lazy": lazy},
        )

    def shown(self) -> Any:
        """Return the worker as people see it."""
        return self.farm.get(f"/worker-mgt/workers/{self.id}")

    @contextmanager
    def held(
        self, method: str, path: str, body: object = None, *, wait_s: int = 0
    ) -> Iterator[Callable[[], Answer]]:
        """Send a request now, and read its response later."""
        connection = self.farm.connect()
        headers = dict(self.proof)
        if wait_s:
            headers["Prefer"] = f"wait={wait_s}"
        raw = None
        if body is not None:
            raw = json.dumps(body).encode()
            headers["Content-Type"] = "application/json"
        connection.request(method, V3 + path, raw, headers)
        try:
            yield lambda: answer_of(connection)
        finally:
            connection.close()


def answer_of(connection: http.client.HTTPConnection) -> Answer:
    """Read the response to a request."""
    response = connection.getresponse()
    return Answer(response.status, response.headers, response.read())


def basic(name: str, password: str) -> str:
    """Return the header with a worker's credentials."""
    return "Basic " + base64.b64encode(f"{name}:{password}".encode()).decode()


def eventually(condition: Callable[[], object], within_s: float = 120.0) -> None:
    """Wait until a condition is true."""
    began_s = time.monotonic()
    while not (value := condition()):
        waited_s = time.monotonic() - began_s
        assert waited_s < within_s, gave_up(condition, value, within_s)
        time.sleep(0.02 if waited_s < 1 else 0.1)  # asking takes time from what is awaited
