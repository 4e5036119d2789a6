"""Jobs with transferred files: which workers can have them, and lost results."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import patch

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.compiler.job_compiler import JobCompiler
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.files import (
    JOB_INPUTS,
    Blob,
    Checkout,
    FileLocation,
    OutputFile,
    ReplicaState,
    ReturnCause,
)
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId, format_id
from flamenco_p2p.farm.job_reports import Code
from flamenco_p2p.farm.jobs import Assignment, JobSpec
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.farm.workers import Availability, Takes
from flamenco_p2p.manager.files import transfer_watch
from flamenco_p2p.manager.jobs.rerendering import Rerendering
from flamenco_p2p.manager.jobs.submission import JobSubmitter, Submission
from flamenco_p2p.manager.missing_nodes import MissingNodes
from flamenco_p2p.manager.workers.availability import FIRST_BACKOFF_S
from flamenco_p2p.system.background import background
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task

HOME, OTHER, THIRD = (NodeId(name * 16) for name in (b"h", b"o", b"t"))
CHECKOUT = Checkout(
    manifest=Blob("ab" * 32, 24), files=1, size_bytes=9, submitting_node=HOME, folder_id="x"
)
FILM = """
const JOB_TYPE = { label: "Film", settings: [{ key: "frames", type: "string", required: true }] };
function compileJob(job) {
  const render = author.Task(`render-${job.settings.frames}`, "blender");
  const video = author.Task("video", "blender");
  video.addDependency(render);
  job.addTask(render);
  job.addTask(video);
}
"""
FRAME = OutputFile("shot/0001.png", "cd" * 32, 100)


def up(
    farm: SmallFarm, *nodes: NodeId, down: tuple[NodeId, ...] = (), later_s: float = 0.0
) -> None:
    """Set which nodes are up, and which are down."""
    names = {HOME: "laptop", OTHER: "other", THIRD: "third"}
    farm.nodes[:] = [
        NodeView(id=node, name=names[node], online=node in nodes) for node in (*nodes, *down)
    ]
    farm.manager.workers.files.check_nodes(clock.steady_s() + later_s)


async def job_with_files(farm: SmallFarm, *tasks: Task, **spec: Any) -> JobId:
    """Submit a job with transferred files."""
    return await farm.job(*(tasks or (Task(),)), **({"checkout": CHECKOUT} | spec))


async def renders(farm: SmallFarm, worker: WorkerId, *files: OutputFile) -> TaskKey:
    """Let a worker complete its next task with these result files."""
    given = await farm.manager.dispatch.long_poll(worker)
    assert isinstance(given, Assignment)
    made = TaskUpdate(attempt=format_id(given.attempt), files=files)
    await farm.manager.dispatch.report(worker, given.task, made)
    done = TaskUpdate(attempt=format_id(given.attempt), task_status=TaskStatus.COMPLETED)
    await farm.manager.dispatch.report(worker, given.task, done)
    return given.task


async def status(farm: SmallFarm, task: TaskKey) -> TaskStatus:
    """Return a task's status."""
    found = await farm.reads.task(task)
    assert found is not None
    return found[0].status


async def run_checks(farm: SmallFarm, seconds: float) -> None:
    """Let the manager check for lost results as if so much time had passed."""
    await farm.manager.output_tracking.check(clock.steady_s() + seconds)


async def find_late_results(farm: SmallFarm) -> None:
    with patch.object(transfer_watch, "USUAL_DELIVERY_S", 0):
        await farm.manager.transfer_watch.check(clock.now_ms())


async def test_only_workers_that_fetch_files_get_a_job_with_files(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    stock, ours = await farm.worker("stock"), await farm.worker("ours", node=OTHER)
    job = await job_with_files(farm)
    assert await farm.gets(stock) is None
    assert await farm.gets(ours) == TaskKey(job, 1)


async def test_a_job_waits_with_a_reason_while_no_node_with_its_files_is_up(
    farm: SmallFarm,
) -> None:
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm)
    up(farm, OTHER, down=(HOME,))
    assert await farm.gets(worker) is None
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.code is Code.NO_FILES
    assert "laptop" in reason.sentence
    up(farm, OTHER, HOME)
    assert await farm.gets(worker) == TaskKey(job, 1)


async def test_a_worker_on_a_node_with_the_files_needs_no_other_node(farm: SmallFarm) -> None:
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm)
    held = [FileLocation(job, JOB_INPUTS, 0, ReplicaState.HELD)]
    await farm.manager.output_tracking.record_locations(OTHER, held, clock.fresh_request_id())
    up(farm, OTHER, down=(HOME,))
    assert await farm.gets(worker) == TaskKey(job, 1)


async def test_results_are_undelivered_until_the_artists_node_has_them(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm)
    task = await renders(farm, worker, FRAME)
    (results,) = await farm.manager.files.undelivered(submitting_node=HOME)
    assert (results.task, results.holders) == (task, (OTHER,))
    assert await farm.manager.files.outputs(task) == [FRAME]
    home = [FileLocation(job, task.no, results.epoch, ReplicaState.DELIVERED)]
    await farm.manager.output_tracking.record_locations(HOME, home, clock.fresh_request_id())
    assert await farm.manager.files.undelivered() == []
    count = await farm.manager.files.count_results(job)
    assert (count.files, count.delivered, count.size_bytes) == (1, 1, 100)


async def test_all_results_are_listed_with_any_page_size(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm, Task(), Task(), Task())
    made = [OutputFile(f"{number}.png", "cd" * 32, number) for number in range(5)]
    for files in (made[:3], [], made[3:]):
        await renders(farm, worker, *files)
    for limit in (1, 2, 5, 6):
        listed: list[OutputFile] = []
        after = (0, "")
        while page := await farm.manager.files.result_details(job, after, limit):
            assert {one.holders for one in page} == {(OTHER,)}
            listed += [one.result.file for one in page]
            after = (page[-1].result.task.no, listed[-1].path)
        assert listed == made


async def test_only_results_that_all_their_nodes_have_lost_are_rendered_again(
    farm: SmallFarm,
) -> None:
    up(farm, HOME, OTHER, THIRD)
    one, two = await farm.worker("one", node=OTHER), await farm.worker("two", node=THIRD)
    job = await job_with_files(farm, Task(), Task())
    lost, kept = await renders(farm, one, FRAME), await renders(farm, two, FRAME)
    up(farm, HOME, THIRD, down=(OTHER,))
    await run_checks(farm, 590)
    assert await status(farm, lost) is TaskStatus.COMPLETED
    await run_checks(farm, 601)
    assert await status(farm, lost) is TaskStatus.QUEUED
    assert await status(farm, kept) is TaskStatus.COMPLETED
    assert (await farm.shown(job)).status is JobStatus.ACTIVE
    assert await farm.gets(two) == lost


@pytest.mark.parametrize("home", [HOME, None])
async def test_an_old_job_is_not_rendered_again_because_machines_are_off_at_night(
    farm: SmallFarm, home: NodeId | None
) -> None:
    up(farm, HOME, OTHER, THIRD)
    worker = await farm.worker(node=OTHER)
    await job_with_files(farm, checkout=msgspec.structs.replace(CHECKOUT, submitting_node=home))
    task = await renders(farm, worker, FRAME)
    up(farm, THIRD, down=(HOME, OTHER))
    await run_checks(farm, 9000)
    assert await status(farm, task) is TaskStatus.COMPLETED
    up(farm, THIRD, HOME, down=(OTHER,), later_s=9100)
    await run_checks(farm, 9600)
    assert await status(farm, task) is TaskStatus.COMPLETED, "they may come back soon"
    await run_checks(farm, 9701)
    waits = home is not None
    assert await status(farm, task) is (TaskStatus.QUEUED if waits else TaskStatus.COMPLETED)


async def test_no_worker_gets_a_job_whose_files_are_lost(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm)
    gone = [FileLocation(job, JOB_INPUTS, 0, ReplicaState.GONE)]
    await farm.manager.output_tracking.record_locations(HOME, gone, clock.fresh_request_id())
    for _ in ("as heard", "as read after a restart"):
        assert await farm.gets(worker) is None
        _, (reason,) = await farm.manager.job_reports.why_job(job)
        assert (reason.code, "Submit the job again" in reason.sentence) == (Code.NO_FILES, True)
        await farm.management.locations.load()


async def test_lost_results_that_reappear_in_time_are_restored(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm)
    task = await renders(farm, worker, FRAME)
    up(farm, HOME, down=(OTHER,))
    await run_checks(farm, 601)
    assert await status(farm, task) is TaskStatus.QUEUED
    up(farm, HOME, OTHER)
    await run_checks(farm, 900)
    assert (await farm.shown(job)).status is JobStatus.COMPLETED
    (results,) = await farm.manager.files.undelivered(submitting_node=HOME)
    assert results.holders == (OTHER,)
    assert await farm.manager.files.outputs(task) == [FRAME]


async def test_restored_results_do_not_count_their_absence_as_render_time(
    farm: SmallFarm, wait
) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    await job_with_files(farm)
    task = await renders(farm, worker, FRAME)
    up(farm, HOME, down=(OTHER,))
    await run_checks(farm, 601)
    wait(900)
    up(farm, HOME, OTHER)
    await run_checks(farm, 900)
    first, restored = await farm.manager.job_reports.attempts(task)
    assert restored.ended_ms - restored.started_ms == first.ended_ms - first.started_ms


async def test_results_from_before_a_requeue_do_not_count_as_new_ones(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    await job_with_files(farm)
    task = await renders(farm, worker, FRAME)
    await farm.manager.job_control.set_task_status(
        task, TaskStatus.QUEUED, "again", clock.fresh_request_id()
    )
    await run_checks(farm, 5)
    assert await status(farm, task) is TaskStatus.QUEUED
    assert await farm.manager.files.undelivered() == []


@pytest.mark.parametrize("patience", ["0s", "5s"])
async def test_the_waiting_time_for_lost_results_can_be_set(farm: SmallFarm, patience: str) -> None:
    await farm.set(**{"files.lost_after": patience})
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    await job_with_files(farm)
    task = await renders(farm, worker, FRAME)
    up(farm, HOME, down=(OTHER,))
    await run_checks(farm, 6)
    expected = TaskStatus.COMPLETED if patience == "0s" else TaskStatus.QUEUED
    assert await status(farm, task) is expected


async def test_a_task_gets_the_results_of_its_dependencies(farm: SmallFarm) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    job = await job_with_files(farm, Task(), Task(after=[1]), Task(after=[2]), Task())
    for number in (1, 2):
        await renders(farm, worker, OutputFile(f"{number}.png", "cd" * 32, number))
    inputs = await farm.manager.files.dependency_outputs(TaskKey(job, 3))
    assert sorted((one.task.no, one.file.path) for one in inputs) == [(1, "1.png"), (2, "2.png")]
    for number, paths in ((2, ["1.png"]), (4, [])):
        inputs = await farm.manager.files.dependency_outputs(TaskKey(job, number))
        assert [one.file.path for one in inputs] == paths


async def test_a_worker_without_the_shared_folder_is_asked_again_soon(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each time: its drive can be mounted at any moment."""
    worker, job = await farm.worker(), await farm.job(Task())
    back = TaskUpdate(
        task_status=TaskStatus.QUEUED, activity="No drive.", cause=ReturnCause.NOT_SHARED
    )
    for _ in range(3):
        assert await farm.gets(worker) == TaskKey(job, 1)
        await farm.manager.dispatch.report(worker, TaskKey(job, 1), back)
        assert await farm.gets(worker) is None
        _, (reason,) = await farm.manager.job_reports.why_job(job)
        assert "No drive" in reason.sentence
        later_s = clock.steady_s() + FIRST_BACKOFF_S
        monkeypatch.setattr(clock, "steady_s", lambda later_s=later_s: later_s)


async def test_a_worker_that_returns_a_task_gets_other_work_and_the_reason_is_shown(
    farm: SmallFarm,
) -> None:
    up(farm, HOME, OTHER, THIRD)
    full, other = await farm.worker("full", node=OTHER), await farm.worker("other", node=THIRD)
    job, next_job = await job_with_files(farm), await job_with_files(farm)
    task = await farm.gets(full)
    assert task == TaskKey(job, 1)
    back = TaskUpdate(task_status=TaskStatus.QUEUED, activity="This machine's disk is full.")
    await farm.manager.dispatch.report(full, task, back)
    assert await farm.gets(full) == TaskKey(next_job, 1)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert {worker.name: worker.sentence for worker in reason.workers} == {
        "full": "It returned its work: This machine's disk is full.",
        "other": "It is free.",
    }
    assert await farm.gets(other) == task
    await farm.manager.dispatch.report(other, task, back)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.code is Code.ALL_DECLINED
    assert "disk is full" in reason.sentence
    later_s = clock.steady_s() + FIRST_BACKOFF_S
    assert farm.manager.workers.files.check_nodes(later_s), "waiting workers are woken"


async def test_a_machine_that_is_off_does_not_hide_why_the_others_returned_a_task(
    farm: SmallFarm,
) -> None:
    up(farm, HOME, OTHER)
    full, off = await farm.worker("full", node=OTHER), await farm.worker("spare", node=THIRD)
    await farm.manager.worker_sessions.sign_off(off, clock.fresh_request_id())
    job = await job_with_files(farm)
    back = TaskUpdate(task_status=TaskStatus.QUEUED, activity="This machine's disk is full.")
    await farm.manager.dispatch.report(full, await farm.gets(full), back)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert "full returned its work: This machine's disk is full." in reason.sentence
    assert "spare (off)" in reason.remedy


async def test_a_worker_that_returned_a_task_tries_again_when_a_node_comes_up(
    farm: SmallFarm,
) -> None:
    up(farm, HOME, OTHER, down=(THIRD,))
    worker = await farm.worker(node=OTHER)
    await job_with_files(farm)
    task = await farm.gets(worker)
    assert task is not None
    back = TaskUpdate(
        task_status=TaskStatus.QUEUED, activity="No node that is connected has a file."
    )
    await farm.manager.dispatch.report(worker, task, back)
    assert await farm.gets(worker) is None
    up(farm, HOME, OTHER, THIRD)
    assert await farm.gets(worker) == task


@pytest.mark.parametrize("is_in_use", [False, True])
async def test_a_step_whose_input_is_on_a_machine_that_is_off_names_that_machine(
    farm: SmallFarm, is_in_use: bool
) -> None:
    up(farm, HOME, OTHER, THIRD)
    gone, worker = await farm.worker("gone", node=THIRD), await farm.worker(node=HOME)
    job = await job_with_files(farm, Task(), Task(after=[1]))
    await renders(farm, gone, FRAME)
    up(farm, HOME, OTHER, down=(THIRD,))
    if is_in_use:
        farm.manager.workers.use.report(worker, Availability(takes=Takes.OWN, reason="in use"))
    cause = ReturnCause.NO_FILES if is_in_use else ""
    back = TaskUpdate(task_status=TaskStatus.QUEUED, activity="A file is missing.", cause=cause)
    await farm.manager.dispatch.report(worker, await farm.gets(worker), back)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.sentence == (
        "Its next step, “task 2”, needs earlier results, but “third” cannot be reached. "
        "After 10 minutes of absence, they are rendered again."
    )
    assert (await farm.manager.job_reports.details(job)).eta.why == reason.sentence
    up(farm, HOME, OTHER, THIRD)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.code is Code.SOON


async def test_a_requeued_job_says_that_it_has_earlier_results(farm: SmallFarm) -> None:
    up(farm, HOME)
    job = await job_with_files(farm, Task())
    await renders(farm, await farm.worker(node=HOME), FRAME)
    assert not (await farm.manager.files.count_results(job)).has_earlier
    await farm.manager.job_control.requeue(job, "", clock.fresh_request_id())
    outputs = await farm.manager.files.count_results(job)
    assert (outputs.files, outputs.has_earlier) == (0, True)


async def test_a_job_that_lacks_its_files_is_not_ahead_in_the_queue(farm):
    up(farm, HOME, OTHER, THIRD)
    gone, worker = await farm.worker("gone", node=THIRD), await farm.worker(node=OTHER)
    await job_with_files(farm, Task(), Task(after=[1]), priority=80)
    await renders(farm, gone, FRAME)
    up(farm, HOME, OTHER, down=(THIRD,))
    back = TaskUpdate(task_status=TaskStatus.QUEUED, activity="A file is missing.")
    await farm.manager.dispatch.report(worker, await farm.gets(worker), back)
    await farm.manager.worker_sessions.sign_off(gone, clock.fresh_request_id())
    job = await farm.job(Task(), Task())
    assert (await farm.gets(worker)).job == job
    _, reasons = await farm.manager.job_reports.why_job(job)
    assert reasons[-1].sentence.endswith("already work on it.")
    queue, _, _ = await farm.manager.forecast.place_of(await farm.reads.job(job))
    assert sorted(queue.periods[0].machines[one.pool] for one in queue.jobs) == [0, 1]


async def test_the_artists_machine_says_which_missing_machine_has_its_results(farm):
    up(farm, HOME, THIRD)
    await job_with_files(farm)
    await renders(farm, await farm.worker(node=THIRD), FRAME)
    others = [NodeView(id=THIRD, name="third", online=False, contact=Contact.SILENT)]
    manager = farm.manager
    missing = MissingNodes(
        HOME, lambda: others, farm.reads, manager.files, manager.live_state, "127.0.0.1"
    )
    up(farm, HOME, down=(THIRD,))
    await find_late_results(farm)
    await missing._check()
    assert missing.problem == (
        "Some results of “a job” are not in their folder yet, as laptop cannot reach them on third."
    )


async def test_the_artists_machine_says_whether_it_can_be_disconnected(farm):
    up(farm, HOME, THIRD)
    others, manager = [NodeView(id=THIRD, name="third", online=True)], farm.manager
    missing = MissingNodes(
        HOME, lambda: others, farm.reads, manager.files, manager.live_state, "127.0.0.1"
    )

    async def says(node: NodeId | None = None, *held: FileLocation) -> str:
        if node:
            await manager.output_tracking.record_locations(node, held, clock.fresh_request_id())
        await missing._check()
        assert missing.unplugging.is_warning == missing.unplugging.text.startswith("Keep")
        return missing.unplugging.text

    await job_with_files(farm, checkout=msgspec.structs.replace(CHECKOUT, submitting_node=OTHER))
    assert await says() == ""
    job = await job_with_files(farm, name="mine", priority=90)
    assert await says() == "Keep this machine connected: no other one has all files of “mine” yet."
    copied = await says(THIRD, FileLocation(job, JOB_INPUTS, 0, ReplicaState.HELD))
    assert copied == "Another machine has the files of “mine”, but is not working on it now."
    worker = await farm.worker(node=THIRD)
    await farm.gets(worker)
    assert "and is rendering it. If you disconnect this one" in await says()
    assert missing.unplugging.line.startswith("Safe")
    for contact, text in ((Contact.SILENT, "it may go on rendering"), (Contact.ENDED, "")):
        others[:] = [NodeView(id=THIRD, name="third", contact=contact)]
        assert text in await says() if text else not await says()
    others[:] = [NodeView(id=THIRD, name="third", online=True)]
    task = await renders(farm, worker, FRAME)
    assert (await says()).endswith("connected: results of “mine” are not in their folder yet.")
    [results] = await manager.files.undelivered()
    assert not await says(HOME, FileLocation(*task, results.epoch, ReplicaState.DELIVERED))


async def test_the_advice_to_stay_connected_ends_with_the_job_and_not_at_the_next_check(farm):
    up(farm, HOME, THIRD)
    others, manager = [NodeView(id=THIRD, name="third", online=True)], farm.manager
    missing = MissingNodes(
        HOME, lambda: others, farm.reads, manager.files, manager.live_state, "127.0.0.1"
    )
    farm.bus.subscribe(missing.on_event)
    job = await job_with_files(farm)

    async def until_it_warns(*, warns: bool) -> None:
        async with asyncio.timeout(60):
            while missing.unplugging.is_warning != warns:  # noqa: ASYNC110 -- it has no event
                await asyncio.sleep(0.01)

    with patch("flamenco_p2p.manager.missing_nodes.CHECK_INTERVAL_S", 1e9):
        async with background(missing.run()):
            await until_it_warns(warns=True)
            await farm.replica.propose(jd.RequestDeletion(job=job))
            await until_it_warns(warns=False)


@pytest.mark.parametrize(("path", "is_result"), [("0001.png", True), (".ranges/1.exr", False)])
async def test_parts_of_an_image_are_not_called_undelivered_results(farm, path, is_result):
    up(farm, HOME, THIRD)
    await job_with_files(farm)
    await renders(farm, await farm.worker(node=THIRD), OutputFile(path, "cd" * 32, 100))
    others = [NodeView(id=HOME, name="home", online=False, contact=Contact.SILENT)]
    manager = farm.manager
    missing = MissingNodes(
        THIRD, lambda: others, farm.reads, manager.files, manager.live_state, "127.0.0.1"
    )
    await find_late_results(farm)
    await missing._check()
    assert ("are not delivered yet" in "".join(missing.absences)) == is_result


async def test_a_frame_can_be_re_rendered_at_once_while_its_video_waits_for_a_machine(farm):
    up(farm, HOME, OTHER, THIRD)
    gone, worker = await farm.worker("gone", node=THIRD), await farm.worker(node=OTHER)
    job = await job_with_files(farm, Task(), Task(after=[1]))
    frame = await renders(farm, gone, FRAME)
    up(farm, HOME, OTHER, down=(THIRD,))
    back = TaskUpdate(task_status=TaskStatus.QUEUED, activity="A file is missing.")
    await farm.manager.dispatch.report(worker, await farm.gets(worker), back)
    assert not farm.manager.workers.files.check_nodes(clock.steady_s() + 60), "no use in trying"
    assert await farm.gets(worker) is None
    await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity="Again"))
    assert await farm.gets(worker) == frame


async def test_a_re_rendered_frame_replaces_the_earlier_one_of_any_task(
    farm: SmallFarm, tmp_path: Path
) -> None:
    up(farm, HOME, OTHER)
    worker = await farm.worker(node=OTHER)
    (tmp_path / "film.js").write_text(FILM, encoding="utf-8")
    compiler = JobCompiler([tmp_path])
    spec = JobSpec(
        name="film", type="film", priority=50, settings=b'{"frames": "1-3"}', metadata={},
        submitter_platform="linux", checkout=CHECKOUT,
    )  # fmt: skip
    intake = JobSubmitter(
        farm.manager.context,
        compiler,
        farm.manager.condition_changes,
        farm.manager.keeping,
    )
    job = (await intake.submit(Submission(job=clock.fresh_job_id(), spec=spec))).id
    old, new = (OutputFile("2.png", sha * 32, 9) for sha in ("ab", "cd"))
    together = await renders(farm, worker, OutputFile("1.png", "ef" * 32, 9), old)
    video = await renders(farm, worker)
    await Rerendering(farm.manager.context, compiler).render_frames(
        job, "2", clock.fresh_request_id()
    )
    await compiler.close()
    alone = await renders(farm, worker, new)
    files = farm.manager.files
    results = await files.to_deliver([together, alone])
    assert [one.file for one in results] == [OutputFile("1.png", "ef" * 32, 9), new]
    inputs = await files.dependency_outputs(video)
    assert (inputs[-1].task, inputs[-1].file) == (alone, new)
