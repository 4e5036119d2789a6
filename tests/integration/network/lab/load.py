"""Simulated submitters and workers, which keep a farm busy while machines fail.

Each one is a thread. Like a person or a Flamenco worker, it sends its requests to any machine, and
tries another one if there is no answer. Repeated requests have the same key. All waits have a
limit, so that a farm that is stuck fails the test instead of blocking it.
"""

import base64
import math
import secrets
import threading
import time
import uuid
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any, Self

from tests.integration.network.lab.ledger import Ledger, databases_agree, ended_in_database
from tests.integration.network.lab.machine import Answer, Machine, NoAnswer
from tests.integration.network.lab.studio import LONG_S, SOON_S, Studio

V3 = "/api/v3"
REPEATS = 5  # sleep tasks in a job, besides its echo task
MOST_OPEN = 16  # tasks; above this number no job is submitted
PAUSE_S = 0.2
FULL_PACE_S = 0.5  # after each step of a test: its faults come then
SLOW_PAUSE_S = 8.0
HELD_S = 15.0  # seconds for which a node without a manager holds requests
UNKNOWN = (401, 403, 404)


class Ended(Exception):
    """The load has been stopped."""


class Load:
    """Submitters and workers at these machines (default: all), while the context lasts."""

    def __init__(
        self, studio: Studio, machines: list[Machine] | None = None, *, submitters: int = 2,
        workers: int = 4, seed: int = 0,
    ) -> None:  # fmt: skip
        self.ledger = Ledger()
        self._studio = studio
        self._machines = machines or studio.machines
        self._resting = threading.Event()  # set: no more submissions
        self._ended = threading.Event()
        self._full_pace_until_s = math.inf
        self._errors: list[BaseException] = []
        callers: list[Callable[[Random], None]] = [self._submit] * submitters
        callers += [self._work] * workers
        self._threads = [
            threading.Thread(target=self._run, args=(caller, Random(f"{seed}/{number}")))
            for number, caller in enumerate(callers)
        ]
        self._submitting = self._threads[:submitters]

    def __enter__(self) -> Self:
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._resting.set()
        self._ended.set()
        for thread in self._threads:
            thread.join()

    # --- for tests

    def wait_progress(self, within_s: float = SOON_S) -> None:
        """Wait until a new submission and a new completion have been acknowledged."""
        now_s = time.monotonic()

        def progress() -> bool:
            self._raise()
            ledger = self.ledger
            return min(ledger.submitted_last_s, ledger.completed_last_s) > now_s

        self._full_pace_until_s = math.inf
        self._studio.wait(progress, "jobs are accepted and tasks completed", within_s)
        self._full_pace_until_s = time.monotonic() + FULL_PACE_S

    def rest(self, within_s: float = LONG_S) -> None:
        """Stop submitting jobs, once all pending submissions are answered."""
        self._resting.set()

        def all_answered() -> bool:
            self._raise()
            return not any(thread.is_alive() for thread in self._submitting)

        self._studio.wait(all_answered, "the last submissions are answered", within_s)

    def settle(self, within_s: float = LONG_S) -> None:
        """Stop submitting and finish all tasks. Fails if an acknowledged change is lost.

        All machines of the studio must run and reach each other; another load in the same studio
        must have been stopped with `rest`.
        """
        self.rest(within_s)
        studio, ledger, machines = self._studio, self.ledger, self._studio.machines
        studio.wait_one_farm(within_s=within_s)

        def nothing_lost() -> bool:
            for machine in machines:
                assert not (lost := ledger.lost(machine)), f"{machine.name} lost {lost}"
            return True

        studio.wait(nothing_lost, "every node shows its jobs", within_s)

        folder = machines[0].folder

        def all_ended() -> bool:
            self._raise()
            return not ended_in_database(folder)[False]

        def nodes_say_so() -> bool:
            return not any(ledger.open_tasks(machine) for machine in machines)

        studio.wait(all_ended, "every task has ended", within_s)  # requests for each job are slow
        studio.wait(nodes_say_so, "every task is completed on every node", within_s)
        studio.wait(lambda: databases_agree(machines), "all databases agree")
        studio.wait(all_ended, "every task has ended everywhere", within_s)
        assert ended_in_database(folder)[True] >= sum(ledger.jobs.values())

    def _raise(self) -> None:
        if self._errors:
            raise AssertionError("a caller gave up") from self._errors[0]

    # --- submitters and workers

    def _run(self, caller: Callable[[Random], None], rng: Random) -> None:
        try:
            caller(rng)
        except Ended:
            return
        except BaseException as error:
            self._errors.append(error)

    def _persist[T](self, rng: Random, ask: Callable[[Machine], T]) -> T:
        """Send a request to one machine after the other until one answers."""
        while not self._ended.wait(PAUSE_S * rng.random()):
            machine = rng.choice(self._machines)
            try:
                if machine.runs and not machine.asleep:
                    return ask(machine)
            except NoAnswer:
                continue
        raise Ended

    def _submit(self, rng: Random) -> None:
        while not self._resting.wait(PAUSE_S):
            calm_s = time.monotonic() - max(self._full_pace_until_s, self.ledger.submitted_last_s)
            if self.ledger.waiting() > MOST_OPEN or 0 < calm_s < SLOW_PAUSE_S:
                continue
            began_s = time.monotonic()
            key = str(uuid.UUID(int=rng.getrandbits(128), version=4))
            job = self._persist(rng, partial(submit, key=key))
            with self.ledger.lock:
                self.ledger.jobs[job] = REPEATS + 1
                self.ledger.submitted_last_s = began_s

    def _work(self, rng: Random) -> None:
        worker = PretendedWorker()
        self._persist(rng, worker.arrive)
        while not self._ended.is_set():
            task = self._persist(rng, worker.next_task)
            if task is None:
                continue
            began_s = time.monotonic()
            if self._persist(rng, partial(worker.complete, task=task)):
                with self.ledger.lock:
                    self.ledger.completed.add(task["uuid"])
                    self.ledger.completed_last_s = began_s


def submit(machine: Machine, key: str = "", *, tasks: int = REPEATS + 1, priority: int = 50) -> str:
    """Submit a job of tasks that take no time; return its id.

    `key`: identifies repeated attempts. Raises `NoAnswer`.
    """
    key = key or str(uuid.uuid4())
    settings = {"message": "hi", "sleep_duration_seconds": 0, "sleep_repeats": tasks - 1}
    job = {
        "name": key, "type": "echo-sleep-test", "priority": priority, "settings": settings,
        "metadata": {}, "submitter_platform": "linux",
    }  # fmt: skip
    header = {"Idempotency-Key": key}
    answer = machine.ask("POST", f"{V3}/jobs", job, header, within_s=HELD_S + tasks / 250)
    return str(answer.json()["id"])


class PretendedWorker:
    """A simulated worker that completes its tasks at once."""

    def __init__(self, task_type: str = "misc", **sign_on: Any) -> None:
        self._task_type, self._sign_on = task_type, sign_on
        self._secret = secrets.token_hex(16)
        self._name = f"worker-{self._secret[:6]}"
        self._headers: dict[str, str] = {}

    def arrive(self, machine: Machine) -> None:
        """Register, sign on and report as awake. Raises `NoAnswer`."""
        kinds = {"name": self._name, "supported_task_types": [self._task_type]}
        register = {**kinds, "secret": self._secret, "platform": "linux"}
        path = f"{V3}/worker/register-worker"
        worker = machine.ask("POST", path, register, within_s=HELD_S).json()["uuid"]
        pair = base64.b64encode(f"{worker}:{self._secret}".encode()).decode()
        self._headers = {"Authorization": f"Basic {pair}"}
        self._ask(machine, "sign-on", {**kinds, "software_version": "test", **self._sign_on}).json()
        self._ask(machine, "state-changed", {"status": "awake"})

    def next_task(self, machine: Machine) -> dict[str, Any] | None:
        """Return the next task; None if there is none now. Raises `NoAnswer`."""
        answer = self._ask(machine, "task", None, {"Prefer": "wait=1"})
        if answer.status in UNKNOWN:  # it registered in a part of the farm that is cut off
            self.arrive(machine)
            return None
        if answer.status in (204, 409, 423):
            return None
        task: dict[str, Any] = answer.json()
        return task

    def complete(self, machine: Machine, task: dict[str, Any], **more: Any) -> bool:
        """Report a task as completed; return whether the farm accepts it. Raises `NoAnswer`."""
        update = {"taskStatus": "completed", "activity": "done", **more}
        if attempt := task.get("attempt"):
            update["attempt"] = attempt
        answer = self._ask(machine, f"task/{task['uuid']}", update)
        if answer.status in (409, *UNKNOWN):  # another worker has the task now
            return False
        if answer.status != 204:
            raise NoAnswer(f"answer {answer.status}")
        return True

    def send_log(self, machine: Machine, task: dict[str, Any], text: str) -> None:
        """Append to a task's log. Raises `NoAnswer`."""
        answer = self._ask(machine, f"task/{task['uuid']}", {"log": text})
        if answer.status != 204:
            raise NoAnswer(f"answer {answer.status}")

    def send_picture(self, machine: Machine, task: dict[str, Any], picture: bytes) -> bool:
        """Send a preview picture; return whether the farm accepts it, as it may be busy."""
        path = f"{V3}/worker/task/{task['uuid']}/output-produced"
        headers = {**self._headers, "Content-Type": "image/png"}
        return machine.ask("POST", path, picture, headers, within_s=HELD_S).status == 202

    def send_thumbnail(
        self, machine: Machine, task: dict[str, Any], frame: int, jpeg: bytes
    ) -> None:
        path = f"/api/p2p/v1/worker/task/{task['uuid']}/stills/{frame}"
        answer = machine.ask("POST", path, jpeg, self._headers, within_s=HELD_S)
        assert answer.status == 202, answer.body

    def _ask(
        self, machine: Machine, what: str, body: Any, headers: dict[str, str] | None = None
    ) -> Answer:
        head = {**self._headers, **(headers or {})}
        return machine.ask("POST", f"{V3}/worker/{what}", body, head, within_s=HELD_S)
