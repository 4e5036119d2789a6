"""A job's count of frames, with the shipped job types, and after merges."""

import random
from contextlib import closing

import msgspec
import pytest

from flamenco_p2p.compiler.script_runner import Engine, pack_pages
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.holds import HoldFinding, HoldReport
from flamenco_p2p.farm.jobs import FrameCount
from flamenco_p2p.farm.statuses import JobStatus, TaskState
from flamenco_p2p.manager.jobs.rerendering import decode_tasks
from flamenco_p2p.rules.frames.blender_arguments import render_commands_of_task
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.jobs import rerendering
from flamenco_p2p.store.rows import JobRow
from tests.unit.jobtypes.in_this_process import LIMITS, MODULES, request, shipped
from tests.unit.store.branches import Branch
from tests.unit.store.in_memory_farm import FarmOnPaper

SHOT = {"blendfile": "/a.blend", "format": "PNG", "render_output_path": "{outputs}/######"}
FILM = SHOT | {"frames": "1-6", "chunk_size": 3, "fps": 24}


def compiled(job_type, settings):
    engine = Engine(shipped(f"{job_type.replace('-', '_')}.js"), MODULES, LIMITS)
    engine.describe()
    return engine.compile(request(settings)), [*pack_pages(engine.task_texts(), LIMITS)]


def submit(farm, job_type="simple-blender-render", **settings):
    header, pages = compiled(job_type, FILM | settings)
    return add_job(farm, pages, type=job_type, settings=header.settings)


def add_job(farm, pages, **spec):
    job = farm.begun_job(**spec)
    for number, page in enumerate(pages, 1):
        farm.decide(jd.AddTasks(job=job, slice=number, payload=page))
    farm.decide(jd.CompleteJob(job=job, task_count=len(decode_tasks(pages))))
    return job


def job_of(farm, *tasks):
    """`tasks`: each its name, and perhaps its role and frames."""
    rows = [(no, name, "blender", 50, 1, b"[]", *more) for no, (name, *more) in enumerate(tasks, 1)]
    return add_job(farm, [msgspec.msgpack.encode((rows, []))], type="of-a-studio")


def count(farm, job):
    return farm.job_record(job).frames


def render_again(farm, job, frames, rng):
    record, existing = farm.job_record(job), {}
    settings = msgspec.json.decode(record.spec.settings)
    tasks, others = (
        decode_tasks(compiled(record.spec.type, settings | {"frames": text})[1])
        for text in (format_frames(frames), "999")
    )
    sql = "SELECT name, task_no, state, commands FROM tasks JOIN task_commands"
    for name, no, state, commands in farm.query(f"{sql} USING (job_id, task_no)"):
        existing.setdefault(name, []).append(
            rerendering.ExistingTask(no, TaskState(state), commands)
        )
    first = rerendering.first_task_number(rng.randbytes(8), tasks, {})
    plan = rerendering.plan_rerender(tasks, {one.name for one in others}, existing, first)
    (page,) = plan.pages
    payload = msgspec.msgpack.encode(page)
    again = {"again": plan.requeued, "epoch": record.epoch + 1, "activity": ""}
    farm.decide(jd.ExtendJob(job=job, payload=payload, **again))


def render(farm, job, worker, rng, *, most=1000, finding=HoldFinding.NONE):
    """Complete ready tasks in any order; return the files that Blender saves for people."""
    files = set()
    while most and (ready := farm.query("SELECT task_no FROM tasks WHERE ready")):
        most, (no,) = most - 1, rng.choice(ready)
        given = farm.assign(job, no, worker)
        holds = HoldReport(copied=rng.randrange(2), finding=finding)
        farm.decide(farm.completion(job, no, worker, completion=Completion(holds=holds)))
        for one in render_commands_of_task(given.commands):
            if "/test/" not in (output := one.command.options["output"]):
                files |= {(output, frame) for frame in one.command.frames}
    return files


def random_job(farm, rng):
    frames = format_frames(rng.sample(range(14), rng.randint(1, 9)))
    if rng.random() < 0.25:
        is_whole = rng.random() < 0.7
        return submit(
            farm, "render-image", frames=frames if is_whole else "3", in_one_piece=is_whole,
            cameras=rng.choice(("", "a", "a, b")),
        )  # fmt: skip
    return submit(
        farm, rng.choice(("simple-blender-render", "bake-then-render")), frames=frames,
        chunk_size=rng.randint(1, 4), fps=rng.choice((0, 24)), test_first=rng.random() < 0.5,
        test_percentage=rng.choice((0, 25)), whole_shot_first=rng.random() < 0.3,
    )  # fmt: skip


@pytest.mark.parametrize("seed", range(16))
def test_the_count_equals_the_frames_that_exist(tmp_path, seed):
    rng = random.Random(seed)
    with closing(FarmOnPaper(tmp_path / "farm.db")) as trunk:
        job, worker, files = random_job(trunk, rng), trunk.worker(), set()
        for _ in range(rng.randrange(8)):
            files |= render(trunk, job, worker, rng, most=1)
            assert count(trunk, job).done == len(files)
        with closing(Branch(trunk, 1)) as anna, closing(Branch(trunk, 2)) as bert:
            for farm in (anna, bert, anna, bert):
                frames = rng.sample(range(16), rng.randint(1, 4))
                is_sliced = farm.job_record(job).tally.total > 60  # new slices would take long
                render_again(farm, job, [3] if is_sliced else frames, rng)
                finding = rng.choice((HoldFinding.NONE, HoldFinding.DIFFERS))
                files |= render(farm, job, worker, rng, most=rng.randrange(6), finding=finding)
                assert count(farm, job).done <= len(files)
            merged = count(anna.join(bert, anna.known), job)
            assert merged == count(bert.join(anna, anna.known), job)
            files |= render(bert, job, worker, rng, finding=HoldFinding.NONE)
            assert bert.job_status(job) is JobStatus.COMPLETED
            assert count(bert, job).done == count(bert, job).total == len(files)
            assert count(anna.join(bert, anna.known), job) == count(bert, job)


def test_a_frame_of_a_failed_chunk_counts_once_when_it_is_rendered_alone(farm):
    job, worker, rng = submit(farm), farm.worker(), random.Random(0)
    farm.assign(job, 1, worker)
    farm.decide(farm.failure(job, 1, worker, hard=True))
    assert count(farm, job) == FrameCount(total=6, failed=3)
    farm.decide(jd.CancelTasks(job=job, tasks=(2,), activity=""))
    render_again(farm, job, [2], rng)
    render(farm, job, worker, rng)
    assert count(farm, job) == FrameCount(total=6, done=1, failed=2)


def test_a_completed_job_that_is_requeued_counts_anew(farm):
    job, worker = submit(farm), farm.worker()
    farm.render(job, 1, 2, 3, worker=worker)
    farm.requeue_job(job)
    farm.render(job, 2, worker=worker)
    assert count(farm, job) == FrameCount(total=6, done=3)


@pytest.mark.parametrize(("percentage", "done"), [(25, 0), (100, 3)])
def test_a_job_is_in_its_test_until_all_test_frames_are_done(farm, percentage, done):
    job = submit(farm, "bake-then-render", test_first=True, test_percentage=percentage)
    farm.render(job, 1, 2, 3, worker=(worker := farm.worker()))
    assert count(farm, job).in_test
    farm.render(job, 4, worker=worker)
    assert count(farm, job) == FrameCount(total=6, done=done, has_test=True)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [({"frames": "4-6"}, (3, "frame")), ({"item_list": "bake, test-1"}, (2, "item"))],
)
def test_a_script_counts_frames_or_items(farm, settings, expected):
    job = submit(farm, "run-script", script="a.py", **settings)
    assert (count(farm, job).total, count(farm, job).noun) == expected


def test_a_job_that_does_several_things_with_each_frame_counts_no_frames(farm):
    twice = job_of(farm, *((f"render-{frame % 9}",) for frame in range(18)))
    mostly_other = job_of(farm, ("render-1",), *((f"upload {no}",) for no in range(9)))
    assert count(farm, twice) == count(farm, mostly_other) == FrameCount()


def test_a_merge_brings_the_declared_frames_of_a_task(farm):
    anna, bert = Branch(farm, 1), Branch(farm, 2)
    job = job_of(bert, ("render-3", "frame", "4-9"))
    assert anna.join(bert, 0).task_row(job, 1).frames == "4-9"
    assert count(anna, job) == count(bert, job)


def test_neither_a_record_nor_a_completion_reads_all_tasks(tmp_path):
    with closing(FarmOnPaper(tmp_path / "farm.db")) as farm:
        worker, work = farm.worker(), []
        for frames in ("1-9", "1-900"):
            job, steps = submit(farm, frames=frames), []
            farm.state.db.set_progress_handler(lambda steps=steps: steps.append(1), 1)
            farm.render(job, 1, worker=worker)
            assert JobRow.load(farm.state.db, job).record(farm.state.db).frames.done == 3
            work.append(len(steps))
        assert work[1] < 1.2 * work[0]
