"""Scripts that exceed a limit fail with an error, and the next compilation works."""

import asyncio
import time
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest

from flamenco_p2p.compiler.job_compiler import JobCompiler, Limits, RunnerProcess, ScriptFailed
from flamenco_p2p.compiler.job_types import Script
from flamenco_p2p.compiler.messages import Describe, JobType, ListNames, StartUp
from flamenco_p2p.compiler.script_runner import Engine, ScriptError
from tests.unit.compiler.conftest import SOUND, names_of_tasks
from tests.unit.jobtypes.in_this_process import SHIPPED, request

pytestmark = pytest.mark.usefixtures("new_children")

SLOW = "ran longer than"
# The engine does not check the time during this call, so the child must be killed.
ENDLESS_INSIDE = "[].concat({ length: 2 ** 52, [Symbol.isConcatSpreadable]: true })"
BIG = "needed more than 64 MB"
DEEP = "Maximum call stack size exceeded"

GREEDY = {
    "an endless loop": ("while (true) {}", SLOW),
    "an endless loop that catches": ("while (true) { try { while (true) {} } catch {} }", SLOW),
    "a regular expression without end": ('/^(a+)+$/.test("a".repeat(40) + "b")', SLOW),
    "an endless chain of promises": ("const p = () => { Promise.resolve().then(p); }; p()", SLOW),
    "an endless loop inside the engine": (
        ENDLESS_INSIDE,
        SLOW,
    ),
    "a memory bomb of strings": (
        'const a = []; while (true) a.push("x".repeat(1e6) + a.length)',
        BIG,
    ),
    "a memory bomb of objects": ("const a = []; while (true) a.push({ n: a.length })", BIG),
    "a huge buffer": ("new ArrayBuffer(1e9)", BIG),
    "a string that doubles": (
        'let s = "ab"; while (true) s += s',
        "string too long (greedy.js, line 5)",
    ),
    "endless recursion": ("const f = () => f() + 1; f()", DEEP),
    "deeply nested JSON": ('JSON.parse("[".repeat(1e6))', DEEP),
    "a parameter that contains itself": (
        'const o = {}; o.o = o; author.Command("x", o)',
        "is nested too deeply, or contains itself",
    ),
    "ten million frames": (
        'frameChunker("1-10000000", 1)',
        "10000000 frames are more than the 1000000",
    ),
    "too many chunks": ('frameChunker("1-300000", 1)', "300000 chunks are more than the 200000"),
    "too many tasks": (
        'for (;;) job.addTask({ name: "n", type: "t" })',
        "a job may have at most 200000 tasks|needed more than|ran longer",
    ),
    "a task that is too large": (
        'const t = author.Task("whale", "t"); job.addTask(t);'
        ' job.tasks[0].addCommand(author.Command("echo", { message: "é".repeat(150000) }))',
        'task "whale" is too large: its commands need 300',
    ),
}


@pytest.fixture
async def strict(tmp_path: Path) -> AsyncIterator[JobCompiler]:
    """Return a compiler whose time limits suffice only for a small script."""
    limits = Limits(time_s=0.3, describe_time_s=0.3, grace_s=0.5, memory_mib=64)
    compiler = JobCompiler([tmp_path, SHIPPED], limits=limits)
    yield compiler
    await compiler.close()


@pytest.mark.parametrize("what", GREEDY)
async def test_a_script_that_exceeds_a_limit_fails(
    what: str, strict: JobCompiler, patient: JobCompiler, tmp_path: Path
) -> None:
    body, words = GREEDY[what]
    (tmp_path / "greedy.js").write_text(SOUND + f"compileJob = (job) => {{\n{body};\n}};")
    (tmp_path / "sound.js").write_text(SOUND)
    one = strict if words is SLOW else patient
    with pytest.raises(ScriptFailed, match=words.replace("(", r"\(").replace(")", r"\)")):
        await names_of_tasks(one, "greedy")
    assert await names_of_tasks(one, "sound") == ["a"]


@pytest.mark.parametrize(
    "body",
    ["while (true) {}", ENDLESS_INSIDE],
    ids=["in the script", "inside the engine"],
)
async def test_an_endless_script_does_not_hide_the_other_job_types(
    body: str, strict: JobCompiler, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    (tmp_path / "endless.js").write_text(body)
    for _ in range(2):
        names = [job_type.name for job_type in await strict.job_types()]
        assert names == [
            "bake-then-render",
            "echo-sleep-test",
            "render-image",
            "run-script",
            "simple-blender-render",
            "single-image-render",
        ]
    (message,) = [record.message for record in caplog.records]
    assert message.startswith("Job type endless is left out: The script ran longer than")


def test_the_engines_word_is_enough_for_the_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    """It has a clock of its own, which may be some microseconds ahead."""
    monkeypatch.setattr(time, "process_time", lambda: 0.0)
    with pytest.raises(ScriptError, match=SLOW):
        Engine(Script("endless.js", "while (true) {}"), {}, Limits(describe_time_s=0.05))


def the_child() -> psutil.Process:
    """Return the process that runs scripts."""
    children = psutil.Process().children()
    (child,) = [one for one in children if "flamenco_p2p.compiler.script_runner" in one.cmdline()]
    return child


async def test_waiting_for_the_processor_does_not_count_as_run_time(tmp_path: Path) -> None:
    (tmp_path / "sound.js").write_text(SOUND)
    limits = Limits(describe_time_s=0.1, grace_s=0.1)
    child = await RunnerProcess.start(StartUp([str(tmp_path)], limits))
    try:
        await child.ask(ListNames(), work_s=60)
        process = the_child()
        process.suspend()  # like a machine that renders
        asyncio.get_running_loop().call_later(0.5, process.resume)  # after more than both
        answer = await child.ask(Describe("sound"), work_s=limits.describe_time_s)
        assert isinstance(answer, JobType)
    finally:
        await child.end()


@pytest.mark.on_windows
async def test_a_child_that_dies_is_replaced(compiler: JobCompiler, tmp_path: Path) -> None:
    (tmp_path / "endless.js").write_text(SOUND + "compileJob = () => { while (true) {} };")
    (tmp_path / "sound.js").write_text(SOUND)
    await compiler.job_type("sound")
    child = the_child()

    async def kill() -> None:
        child.kill()

    async with asyncio.TaskGroup() as group:
        failing = group.create_task(_problem_of(compiler, "endless"))
        group.create_task(kill())
    assert "crashed its process" in failing.result()
    assert await names_of_tasks(compiler, "sound") == ["a"]


async def _problem_of(compiler: JobCompiler, job_type: str) -> str:
    with pytest.raises(ScriptFailed) as caught:
        async with compiler.compile(request({}, type=job_type)):
            pass
    return caught.value.problem
