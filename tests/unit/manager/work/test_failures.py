"""One failure stays one failure: it counts against the task, worker or scene that caused it."""

import random
from collections import Counter
from collections.abc import Callable

import pytest
from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import StatusRequest
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.notices import error_of

COUNT = 400
Fails = Callable[[str, int, int], Notice | str | bool]
"""Whether a worker fails a task at its n-th try (from 1), or with which error or message."""


class Time:
    """The farm's clock; it goes on by a second with each task."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.passed_s = 0
        now_ms, steady_s = clock.now_ms, clock.steady_s
        monkeypatch.setattr(clock, "now_ms", lambda: now_ms() + 1000 * self.passed_s)
        monkeypatch.setattr(clock, "steady_s", lambda: steady_s() + self.passed_s)

    def pass_s(self, seconds: int) -> None:
        """Let time pass."""
        self.passed_s += seconds


@pytest.fixture
def time(monkeypatch: pytest.MonkeyPatch) -> Time:
    """Return the farm's clock."""
    return Time(monkeypatch)


async def render(
    farm: SmallFarm, time: Time, job: JobId, workers: str | dict[str, WorkerId], fails: Fails
) -> Counter[str]:
    """Let workers render in turns until the job has ended; return how many tries each had.

    `workers`: by their names, or names of new ones.
    """
    if isinstance(workers, str):
        workers = {name: await farm.worker(name) for name in workers.split()}
    tries, tried = Counter[int](), Counter[str]()
    idle_rounds = 0
    while (await farm.shown(job)).status not in ENDED_STATUSES:
        given = {name: await farm.gets(worker) for name, worker in workers.items()}
        time.pass_s(1)
        idle_rounds = 0 if any(given.values()) else idle_rounds + 1
        assert idle_rounds < 100, "nobody gets a task any more"
        for name, task in given.items():
            if task is not None:
                tries[task.no] += 1
                tried[name] += 1
                why = fails(name, task.no, tries[task.no])
                await report(farm, workers[name], task, why)
    return tried


async def report(
    farm: SmallFarm, worker: WorkerId, task: TaskKey, why: Notice | str | bool
) -> None:
    """Report that a task has failed for a reason, or is completed."""
    if (await farm.shown(task.job)).status in ENDED_STATUSES:
        return
    message = "The program ended with an error." if isinstance(why, bool) else why
    error = why if isinstance(why, Notice) else UNSET
    failed = TaskUpdate(task_status=TaskStatus.FAILED, activity=f"Failed: {message}", error=error)
    done = TaskUpdate(task_status=TaskStatus.COMPLETED)
    await farm.manager.dispatch.report(worker, task, failed if why else done)


async def test_one_bad_frame_is_one_bad_frame(farm: SmallFarm, time: Time) -> None:
    job = await farm.job(*[Task()] * 40)
    tried = await render(farm, time, job, "anna", lambda _, no, __: no == 5)
    shown = await farm.shown(job)
    assert (shown.status, shown.tally.done, shown.tally.failed) == (JobStatus.FAILED, 39, 1)
    assert tried["anna"] == 39 + 3


async def test_a_random_failure_is_tried_again_by_the_only_machine(
    farm: SmallFarm, time: Time
) -> None:
    job = await farm.job(*[Task()] * 10)
    await render(farm, time, job, "anna", lambda _, no, tries: no == 3 and tries == 1)
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


@pytest.mark.parametrize("names", ["anna", "anna bert", "anna bert carl"])
async def test_the_first_frames_may_all_fail(farm: SmallFarm, time: Time, names: str) -> None:
    job = await farm.job(*[Task()] * 40)
    await render(farm, time, job, names, lambda _, no, __: no <= 6)
    assert (await farm.shown(job)).tally.done == 34


@pytest.mark.parametrize("names", ["anna", "anna bert", "anna bert carl dora"])
@pytest.mark.parametrize(
    ("error", "rounds"),
    [
        (error_of("The scene has no camera.", errors.NO_CAMERA), 1),
        (error_of("Blender crashed.", errors.CRASHED), 3),
    ],
)
async def test_a_scene_that_cannot_be_rendered_ends_its_job_soon(
    farm: SmallFarm, time: Time, names: str, error: Notice, rounds: int
) -> None:
    job = await farm.job(*[Task()] * 40)
    tried = await render(farm, time, job, names, lambda *_: error)
    assert (await farm.shown(job)).status is JobStatus.FAILED
    assert tried.total() <= max(rounds + 1, rounds * len(names.split()))
    assert str(error) in (await farm.shown(job)).activity


async def test_machines_that_are_off_keep_no_failed_job_alive(farm: SmallFarm, time: Time) -> None:
    for name in ("off", "away"):
        worker = await farm.worker(name)
        await farm.manager.worker_sessions.record_status(
            worker, WorkerStatus.OFFLINE, clock.fresh_request_id()
        )
    job = await farm.job(*[Task()] * 3)
    await render(farm, time, job, "anna bert carl", lambda *_: True)
    assert (await farm.shown(job)).status is JobStatus.FAILED


async def test_a_machine_that_fails_everything_gets_single_tasks_on_trial(
    farm: SmallFarm, time: Time
) -> None:
    def fails(name: str, *_: int) -> str:
        return "A library is missing." if name == "bert" else ""

    workers = {name: await farm.worker(name) for name in ("anna", "bert")}
    tried = Counter[str]()
    for _ in range(12):
        job = await farm.job(*[Task()] * 10)
        tried += await render(farm, time, job, workers, fails)
        assert (await farm.shown(job)).status is JobStatus.COMPLETED
    assert 4 <= tried["bert"] <= 6  # three at once, then after 30 s, after a minute …
    time.pass_s(10)
    await farm.manager.workers.probation.check(clock.now_ms())
    trouble = farm.manager.live_state.availability[workers["bert"]].trouble
    assert (
        trouble == f"It failed {tried['bert']} times where others succeeded: A library is missing."
    )


async def test_a_machine_that_is_known_to_fail_ends_no_job_while_the_others_sleep(
    farm: SmallFarm, time: Time
) -> None:
    workers = {name: await farm.worker(name) for name in ("anna", "bert")}
    first = await farm.job(*[Task()] * 20)
    await render(farm, time, first, workers, lambda name, *_: name == "bert")
    sessions = farm.manager.worker_sessions
    await sessions.record_status(workers["anna"], WorkerStatus.ASLEEP, clock.fresh_request_id())
    job, tried = await farm.job(*[Task()] * 6), 0
    for _ in range(600):
        if (task := await farm.gets(workers["bert"])) is not None:
            await farm.fails(workers["bert"], task)
            tried += 1
        time.pass_s(1)
    assert (await farm.shown(job)).status is JobStatus.ACTIVE
    assert 1 <= tried <= 5
    await sessions.record_status(workers["anna"], WorkerStatus.AWAKE, clock.fresh_request_id())
    await render(farm, time, job, workers, lambda name, *_: name == "bert")
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


async def test_a_machine_that_is_alone_for_a_night_fails_one_job_but_not_the_whole_queue(
    farm: SmallFarm, time: Time
) -> None:
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    sessions = farm.manager.worker_sessions
    await sessions.record_status(anna, WorkerStatus.ASLEEP, clock.fresh_request_id())
    jobs = [await farm.job(*[Task()] * 6) for _ in range(4)]
    for _ in range(600):
        if (task := await farm.gets(bert)) is not None:
            await farm.fails(bert, task)
        time.pass_s(1)
    statuses = [(await farm.shown(job)).status for job in jobs]
    assert statuses.count(JobStatus.FAILED) == 1
    await sessions.record_status(anna, WorkerStatus.AWAKE, clock.fresh_request_id())
    await farm.does_all(anna)
    statuses = [(await farm.shown(job)).status for job in jobs]
    assert sorted(statuses) == [*[JobStatus.COMPLETED] * 3, JobStatus.FAILED]


async def test_a_machine_that_completes_its_trial_is_as_good_as_the_others(
    farm: SmallFarm, time: Time
) -> None:
    workers = {name: await farm.worker(name) for name in ("anna", "bert")}
    job = await farm.job(*[Task()] * 100)
    tried = await render(
        farm, time, job, workers, lambda name, *_: name == "bert" and time.passed_s < 20
    )
    assert tried["bert"] > 30
    assert farm.manager.live_state.availability[workers["bert"]].trouble == ""


async def test_a_machine_that_alone_has_failed_one_job_gets_the_next_one(
    farm: SmallFarm, time: Time
) -> None:
    anna = await farm.worker("anna")
    await render(farm, time, await farm.job(*[Task()] * 5), {"anna": anna}, lambda *_: True)
    await farm.worker("bert")
    fixed = await farm.job(*[Task()] * 5)
    assert (await farm.gets(anna)).job == fixed


async def test_people_end_the_trial_of_a_machine_by_waking_it(farm: SmallFarm, time: Time) -> None:
    workers = {name: await farm.worker(name) for name in ("anna", "bert")}
    job = await farm.job(*[Task()] * 20)
    await render(farm, time, job, workers, lambda name, *_: name == "bert")
    await farm.job(*[Task()] * 5)
    assert await farm.gets(workers["bert"]) is None
    availability = farm.manager.live_state.availability
    assert availability[workers["bert"]].trouble
    await farm.manager.worker_administration.request_status(
        workers["bert"], StatusRequest(status=WorkerStatus.AWAKE), clock.fresh_request_id()
    )
    assert not availability[workers["bert"]].trouble
    assert await farm.gets(workers["bert"]) is not None


async def test_a_worker_repeats_its_task_once_while_all_others_are_busy(farm: SmallFarm) -> None:
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    job = await farm.job(*[Task()] * 3)
    first = await farm.gets(anna)
    assert first is not None
    await farm.completes(anna, first)
    long_one, last = await farm.gets(bert), await farm.gets(anna)
    assert long_one is not None
    assert last == TaskKey(job, 3)
    await farm.fails(anna, last)
    assert await farm.gets(anna) == last
    await farm.fails(anna, last)
    assert await farm.gets(anna) is None
    await farm.completes(bert, long_one)
    assert await farm.gets(bert) == last


def random_failures(rng: random.Random, broken: str = "") -> tuple[Fails, set[int]]:
    """Return how tasks fail, and those that always do."""
    once = {no for no in range(1, COUNT + 1) if rng.random() < 1 / 20}
    always = {no for no in range(1, COUNT + 1) if rng.random() < 1 / 50}

    def fails(name: str, no: int, tries: int) -> bool:
        return name == broken or no in always or (no in once and tries == 1)

    return fails, always


@pytest.mark.parametrize(
    ("names", "broken"), [("anna", ""), ("anna bert", "bert"), ("anna bert carl dora emil", "emil")]
)
async def test_every_task_that_can_be_done_is_done_with_few_attempts(
    farm: SmallFarm, time: Time, names: str, broken: str
) -> None:
    fails, always = random_failures(random.Random(1), broken)
    job = await farm.job(*[Task()] * COUNT)
    tried = await render(farm, time, job, names, fails)
    shown = await farm.shown(job)
    assert (shown.tally.done, shown.tally.failed) == (COUNT - len(always), len(always))
    least = COUNT + sum(
        fails("", no, 1) for no in range(1, COUNT + 1)
    )  # one repetition for each failure
    assert tried.total() <= 1.05 * least


async def test_the_only_machine_tries_a_new_job_at_once_despite_its_probation(
    farm: SmallFarm, time: Time
) -> None:
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    sessions = farm.manager.worker_sessions
    await sessions.record_status(anna, WorkerStatus.ASLEEP, clock.fresh_request_id())
    for _ in range(2):
        await farm.job(*[Task()] * 6)
        while (task := await farm.gets(bert)) is not None:
            await farm.fails(bert, task)
    assert farm.manager.workers.probation.is_pausing(bert)
    healthy = await farm.job(Task())
    assert await farm.gets(bert) == TaskKey(healthy, 1)


async def test_a_cause_that_was_mended_is_not_blamed_for_a_new_failure(
    farm: SmallFarm, time: Time
) -> None:
    job, anna = await farm.job(Task()), {"anna": await farm.worker("anna")}
    await render(farm, time, job, anna, lambda *_: "The first cause")
    await farm.manager.job_control.requeue(job, "", clock.fresh_request_id())
    await render(farm, time, job, anna, lambda *_: "Another cause")
    _, (new, old) = await farm.manager.repairs.errors(job)
    assert "Another cause" in new.failure
    assert (old.group.text, old.failure) == ("The first cause.", "")
