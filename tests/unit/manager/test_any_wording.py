"""With nonsense for every sentence of the table, the farm decides as before."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.notices import Notice, causes, errors, remarks, warnings, words
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import SetWorkerStatus
from flamenco_p2p.farm.ids import TaskKey, format_id
from flamenco_p2p.farm.job_reports import RepairKind
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.rules.activities import error_text, failed_activity
from flamenco_p2p.rules.errors import join_errors
from flamenco_p2p.rules.jobs.job_summary import job_summary
from flamenco_p2p.store.reads.history import TaskHistory, Timeline
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.queue.test_pause_tasks import OVERWRITES, after_its_test
from tests.unit.manager.small_farm import Task
from tests.unit.manager.work.test_second_attempts import CHECKOUT, HOME, Machine, owners
from tests.unit.notices import speak_nonsense
from tests.unit.rules.frames.looks import GOOD, garbage


@pytest.fixture(autouse=True)
async def _nonsense_and_a_node(farm, monkeypatch):
    speak_nonsense(monkeypatch)
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())


async def fail(farm, worker, task, part):
    error = join_errors([part]).with_values(exit_code=1)
    activity = failed_activity(error_text(error))
    update = TaskUpdate(task_status=TaskStatus.FAILED, activity=activity, error=error)
    await farm.manager.dispatch.report(worker, task, update)


async def test_a_job_waits_for_the_approval_of_its_test(farm):
    job, anna = await after_its_test(farm)
    shown = await farm.shown(job)
    assert (shown.status, shown.cause) == (JobStatus.PAUSED, Cause.TEST_FRAMES)
    assert await farm.gets(anna) is None


@pytest.mark.parametrize("code", [causes.STOPPED_REPORTING, causes.RESTARTED])
async def test_only_the_attempt_of_a_silent_machine_is_resumed(farm, code):
    await farm.job(Task())
    anna = await farm.worker(node=HOME)
    given = await farm.manager.dispatch.long_poll(anna)
    lost = SetWorkerStatus(worker=anna, status=WorkerStatus.ERROR, notice=Notice(code))
    await farm.replica.propose(lost)
    [attempt] = await TaskHistory(farm.reads).attempts(given.task)
    assert attempt.cause.code == code
    answer = await farm.manager.dispatch.renew(anna, given.task)
    assert answer.may_keep_running == (code == causes.STOPPED_REPORTING)
    if answer.may_keep_running:
        done = TaskUpdate(task_status=TaskStatus.COMPLETED, attempt=format_id(given.attempt))
        await farm.manager.dispatch.report(anna, given.task, done)
        [attempt] = await TaskHistory(farm.reads).attempts(given.task)
        assert (attempt.outcome, attempt.cause.code) == ("completed", "")


async def test_a_moved_task_is_no_failure_of_its_machine(farm):
    await farm.job(Task())
    anna, _ = await farm.worker("anna"), await farm.worker("berta")
    task = await farm.gets(anna)
    await farm.manager.failures.move_to_other_worker(task, clock.fresh_request_id())
    [period] = (await Timeline(farm.reads).since(0, clock.now_ms() + 1)).spans
    assert not period.failed


@pytest.mark.parametrize(
    ("part", "tries"),
    [(Notice(errors.SCRIPT, {"why": "KeyError"}), 2), (Notice(errors.CRASHED, {"signal": 6}), 3)],
)
async def test_the_code_of_an_error_decides_how_often_it_is_tried(farm, part, tries):
    job, anna = await farm.job(Task()), await farm.worker()
    for _ in range(tries):
        assert (await farm.shown(job)).status is not JobStatus.FAILED
        await fail(farm, anna, await farm.gets(anna), part)
    shown = await farm.shown(job)
    assert (shown.status, shown.cause) == (JobStatus.FAILED, Cause.FAILED_TASK)
    assert shown.error.code == part.code


async def test_a_scene_without_a_camera_stops_and_offers_the_one_that_it_has(farm):
    warning = Notice(warnings.CAMERA_TO_CHOOSE, {"scene": "S", "camera": "Wide"})
    job = await farm.job(*[Task()] * 9, warnings=(str(warning),), notices=(warning.worded(),))
    for name in ("anna", "berta"):
        worker = await farm.worker(name)
        await fail(farm, worker, await farm.gets(worker), Notice(errors.NO_CAMERA))
    shown = await farm.shown(job)
    assert (shown.status, shown.cause) == (JobStatus.FAILED, Cause.SCENE)
    assert shown.error.values["workers"] == "anna, berta"
    assert [one.values["camera"] for one in shown.warnings] == ["Wide"]
    assert words(shown.warnings[0]).remedy
    assert job_summary(shown, 0).repair.kind is RepairKind.CAMERA


async def test_a_failed_test_frame_gives_its_error_to_the_job(farm):
    job = await farm.job(Task(), Task("pause", after=[1]), Task(), settings=OVERWRITES)
    anna = await farm.worker()
    for _ in range(3):
        assert await farm.gets(anna) == TaskKey(job, 1)
        await fail(farm, anna, TaskKey(job, 1), Notice(errors.NO_CARD))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    shown = await farm.shown(job)
    assert shown.status is JobStatus.FAILED
    assert shown.error.code == errors.NO_CARD


@pytest.mark.parametrize("bad_one", [0, 1])
async def test_the_picture_of_the_machine_without_errors_counts(farm, bad_one):
    workers = [await farm.worker(name, node=HOME) for name in ("anna", "berta")]
    job = await farm.job(*[Task()] * 12, checkout=CHECKOUT)

    def moving(frame):
        return garbage(frame) if frame > 2 else GOOD

    both = [Machine(farm, one, None if n == bad_one else moving) for n, one in enumerate(workers)]
    both[bad_one].notices = [Notice(remarks.PYTHON_FAILED, {"what": "A driver", "why": "Oh"})]
    while any([await machine.renders() for machine in both]):
        pass
    assert set(await owners(farm, job, 12)) == {workers[1 - bad_one]}
    assert (await farm.shown(job)).status is JobStatus.COMPLETED
