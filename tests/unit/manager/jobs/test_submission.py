"""Submitting jobs, also twice at the same time, or with a failure half way."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import cast

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.compiler.job_compiler import CompiledJob, JobCompiler
from flamenco_p2p.compiler.messages import CompileRequest
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.devices import DeviceNeed, Drawing, RenderDevices
from flamenco_p2p.farm.ids import JobId, TagId, format_id, new_job_id
from flamenco_p2p.farm.jobs import BlenderNeed, JobSpec
from flamenco_p2p.farm.workers import InstalledBlender
from flamenco_p2p.manager.jobs.submission import JobSubmitter, Submission
from flamenco_p2p.store.reads.lists import Lists, TaskQuery
from tests.unit.manager.small_farm import SmallFarm, all_at_once

TASKS = 3


class ScriptedCompiler:
    """Compiles three tasks, one slice each, as fast and as well as a test wants."""

    def __init__(self) -> None:
        self.began = asyncio.Event()
        self.go_on = asyncio.Event()
        self.fails = 0
        self.times = 0
        self.request: CompileRequest | None = None

    @asynccontextmanager
    async def compile(self, request: CompileRequest) -> AsyncIterator[CompiledJob]:
        self.times += 1
        self.request = request
        second = request.created.strftime("%H%M%S").encode()
        yield CompiledJob(
            name=f"{request.name} {self.times}", priority=50,
            settings=request.settings.replace(b"{timestamp}", second), metadata={},
            task_count=TASKS, steps_total=TASKS, warnings=(), pages=self._pages(),
        )  # fmt: skip

    async def _pages(self) -> AsyncIterator[bytes]:
        for no in range(1, TASKS + 1):
            rows = [(no, f"task {no}", "misc", 50, 1, b"[]")]
            yield msgspec.msgpack.encode((rows, []))
            self.began.set()
            await self.go_on.wait()
            if self.times <= self.fails:
                raise Refused("The script broke.")


@pytest.fixture
def compiler() -> ScriptedCompiler:
    """A compiler that waits for the test."""
    return ScriptedCompiler()


@pytest.fixture
def submitter(farm: SmallFarm, compiler: ScriptedCompiler) -> JobSubmitter:
    """A `JobSubmitter` on a real farm."""
    return JobSubmitter(
        farm.manager.context,
        cast(JobCompiler, compiler),
        farm.manager.condition_changes,
        farm.manager.keeping,
    )


def submission(job: JobId, tag: TagId | None = None, output: str = "") -> Submission:
    spec = JobSpec(
        name="try", type="x", priority=50,
        settings=msgspec.json.encode({"render_output_path": output} if output else {}),
        metadata={}, submitter_platform="linux", worker_tag=tag,
    )  # fmt: skip
    return Submission(job=job, spec=spec)


async def continue_compiler(compiler: ScriptedCompiler) -> None:
    """Let the compiler continue, once it has begun."""
    await compiler.began.wait()
    compiler.go_on.set()


async def test_a_job_that_is_submitted_twice_at_once_is_stored_once(
    farm: SmallFarm, submitter: JobSubmitter, compiler: ScriptedCompiler
) -> None:
    job = clock.fresh_job_id()
    tries = [submitter.submit(submission(job)) for _ in range(3)]
    *taken, _ = await all_at_once(*tries, continue_compiler(compiler))
    assert [one.id for one in taken] == [job] * 3
    assert compiler.times == 1
    assert (await farm.shown(job)).tally.total == TASKS


@pytest.mark.parametrize("tag", [None, TagId(b"t" * 16)])
async def test_the_script_gets_the_jobs_tag(
    farm: SmallFarm, submitter: JobSubmitter, compiler: ScriptedCompiler, tag: TagId | None
) -> None:
    compiler.go_on.set()
    job = await submitter.submit(submission(clock.fresh_job_id(), tag))
    assert job.spec.worker_tag == tag
    assert compiler.request is not None
    assert compiler.request.worker_tag == ("" if tag is None else format_id(tag))


async def test_a_failed_submission_does_not_affect_the_next_one(
    farm: SmallFarm, submitter: JobSubmitter, compiler: ScriptedCompiler
) -> None:
    job = clock.fresh_job_id()
    compiler.fails = 1

    async def first() -> None:
        with pytest.raises(Refused, match="script broke"):
            await submitter.submit(submission(job))

    _, taken, _ = await all_at_once(
        first(), submitter.submit(submission(job)), continue_compiler(compiler)
    )
    assert taken.spec.name == "try 2"
    assert (await farm.shown(job)).tally.total == TASKS


async def test_a_job_that_was_interrupted_by_a_restart_is_submitted_completely(
    farm: SmallFarm, submitter: JobSubmitter, compiler: ScriptedCompiler
) -> None:
    job = clock.fresh_job_id()
    await farm.replica.propose(jd.BeginJob(job=job, spec=submission(job).spec))
    rows = [(no, "old", "misc", 50, 1, b"[]") for no in range(1, 9)]
    old = msgspec.msgpack.encode((rows, []))
    await farm.replica.propose(jd.AddTasks(job=job, slice=1, payload=old))
    compiler.go_on.set()
    await submitter.submit(submission(job))
    tasks = await Lists(farm.reads).tasks(job, TaskQuery(), 10)
    assert [task.name for task in tasks] == ["task 1", "task 2", "task 3"]


async def test_a_late_retry_does_not_submit_a_deleted_job_again(
    farm: SmallFarm, submitter: JobSubmitter, compiler: ScriptedCompiler
) -> None:
    compiler.go_on.set()
    taken = await submitter.submit(submission(clock.fresh_job_id()))
    await farm.replica.propose(jd.RemoveJob(job=taken.id))
    with pytest.raises(Conflict, match="deleted"):
        await submitter.submit(submission(taken.id))


async def test_jobs_of_the_same_second_get_different_folders(
    submitter: JobSubmitter, compiler: ScriptedCompiler, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clock, "now_ms", lambda: 1_700_000_000_000)
    compiler.go_on.set()

    async def output_path(number: int, path: str) -> str:
        job_id = new_job_id(clock.now_ms(), bytes([number]) * 10)
        job = await submitter.submit(submission(job_id, output=path))
        return str(msgspec.json.decode(job.spec.settings)["render_output_path"]).casefold()

    templates = ["shot/{timestamp}/####", "Shot/{timestamp}/####", "shot/{timestamp}/####"]
    together = [output_path(number, path) for number, path in enumerate(templates)]
    paths = [*await all_at_once(*together), await output_path(9, templates[0])]
    assert len(set(paths)) == len(paths)
    fixed = [await output_path(number, "shot/####") for number in (10, 11)]
    assert fixed == ["shot/####"] * 2, "the artist has chosen it"


@pytest.mark.parametrize(
    ("drawing", "blender", "needs_card"),
    [(Drawing.GPU, 5, True), (Drawing.CPU, 5, False), (Drawing.GPU, 3, False)],
    ids=["a card", "only software", "a card with too old a Blender"],
)
async def test_a_drawn_job_needs_a_card_if_a_machine_that_suits_it_has_one(
    farm: SmallFarm, submitter: JobSubmitter, compiler: ScriptedCompiler, drawing: Drawing,
    blender: int, *, needs_card: bool,
) -> None:  # fmt: skip
    installed = InstalledBlender(major=blender, minor=2, devices=RenderDevices(eevee=drawing))
    await farm.worker(blenders=(installed,))
    compiler.go_on.set()
    given = submission(clock.fresh_job_id())
    version = BlenderNeed(major=5, minor=2, newer_allowed=True)
    spec = msgspec.structs.replace(given.spec, device=DeviceNeed(eevee=True), blender=version)
    job = await submitter.submit(msgspec.structs.replace(given, spec=spec))
    assert job.spec.device.draws_on_card == needs_card
