"""Broken scripts are left out of the list of job types, and their errors are reported."""

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
import pytest_asyncio

from flamenco_p2p.compiler.job_compiler import JobCompiler, ScriptFailed
from tests.support.leftovers import leaving_nothing_behind
from tests.unit.compiler.conftest import SMALL, SOUND, names_of_tasks
from tests.unit.jobtypes.in_this_process import SHIPPED

pytestmark = pytest.mark.asyncio(loop_scope="module")

Shared = tuple[JobCompiler, Path]

BROKEN: dict[str, tuple[str, str]] = {
    "syntax": ("const JOB_TYPE = {;\n", "SyntaxError: "),
    "module syntax": ("import x from 'y';\n", "SyntaxError: "),
    "throws while loading": ("\nthrow new Error('early');", "Error: early (broken.js, line 2)"),
    "throws text while loading": ("throw 'early problem';", "early problem (broken.js)"),
    "undeclared variable": ("JOB_TYPO = { label: 'x' };", "ReferenceError: "),
    "module.exports": ("module.exports = {};", "ReferenceError: "),
    "no JOB_TYPE": ("const x = 1;", "script (broken.js) does not define a JOB_TYPE object"),
    "undefined": ("let JOB_TYPE;", "script (broken.js) does not define a JOB_TYPE object"),
    "null": ("const JOB_TYPE = null;", "does not define a proper JOB_TYPE object: it is null"),
    "text": ("const JOB_TYPE = 'x';", "does not define a proper JOB_TYPE object: it is x"),
    "array": ("const JOB_TYPE = [];", "does not define a proper JOB_TYPE object: it is []"),
    "function": (
        "function JOB_TYPE() {}",
        "does not define a proper JOB_TYPE object: it is function",
    ),
    "no label": ("const JOB_TYPE = { settings: [] };", "JOB_TYPE object: it has no label"),
    "no settings": (
        "const JOB_TYPE = { label: 'x' };",
        "JOB_TYPE object: its settings are not an array",
    ),
    "settings object": (
        "const JOB_TYPE = { label: 'x', settings: {} };",
        "its settings are not an array",
    ),
    "setting text": ("const JOB_TYPE = { label: 'x', settings: ['a'] };", "a setting is a"),
    "choices": (
        "const JOB_TYPE = { label: 'x', settings: [{ key: 'k', choices: 'a' }] };",
        'setting "k": choices is not an array',
    ),
    "propargs": (
        "const JOB_TYPE = { label: 'x', settings: [{ key: 'k', propargs: 3 }] };",
        'setting "k": propargs is not an object',
    ),
    "default": (
        "const JOB_TYPE = { label: 'x', settings: [{ key: 'k', default: NaN }] };",
        'setting "k": default is NaN, which cannot be stored',
    ),
    "getter": ("const JOB_TYPE = { get label() { throw 'no label today'; } };", "no label today"),
}

FAILING: dict[str, tuple[str, str]] = {
    "no compileJob": ("", "script (broken.js) does not define a compileJob(job) function"),
    "compileJob is text": ("const compileJob = 'x';", "does not define a compileJob(job) function"),
    "compileJob is a class": ("class compileJob {}", "TypeError: "),
    "rejected promise": (
        "async function compileJob() {\n  await null;\n  throw new Error('late');\n}",
        "Error: late (broken.js, line 4)",
    ),
    "promise that never settles": (
        "function compileJob() { return new Promise(() => {}); }",
        "compileJob waits for something that never happens",
    ),
    "mistake": ("function compileJob(job) {\n  job.missing.x = 1;\n}", "TypeError: "),
    "unknown property": (
        "function compileJob(job) { job.foo = 1; }",
        "TypeError: Cannot assign to property foo of a job (broken.js, line 2)",
    ),
    "NaN parameter": (
        "function compileJob(job) { author.Command('x', { a: { b: [1, 0 / 0] } }); }",
        "command x: parameter a.b.1 is NaN, which cannot be stored",
    ),
    "function parameter": (
        "function compileJob(job) { author.Command('x', { a() {} }); }",
        "command x: parameter a is a function, which cannot be stored",
    ),
    "infinite parameter, added later": (
        "function compileJob(job) { const t = author.Task('t', 'x'), c = author.Command('x', {});"
        " t.addCommand(c); c.parameters.late = Infinity; job.addTask(t); }",
        'task "t": command x: parameter late is Infinity, which cannot be stored',
    ),
    "NaN setting": (
        "function compileJob(job) { job.settings.n = NaN; }",
        "setting n is NaN, which cannot be stored",
    ),
    "no task": (
        "function compileJob(job) { job.addTask(null); }",
        "TypeError: addTask: null is not a task",
    ),
    "text as task": (
        "function compileJob(job) { job.addTask('x'); }",
        "TypeError: addTask: x is not a task",
    ),
    "no command": (
        "function compileJob(job) { author.Task('a', 'b').addCommand('x'); }",
        "TypeError: addCommand: x is not a command",
    ),
    "no dependency": (
        "function compileJob(job) { author.Task('a', 'b').addDependency({ name: 'b' }); }",
        'TypeError: addDependency: {"name":"b"} is not a task made by author.Task',
    ),
    "stranger among the tasks": (
        "function compileJob(job) { job.tasks.push({ name: 'x' }); }",
        'job.tasks holds {"name":"x"}, which is not a task',
    ),
    "native module": ("require('fs');", 'Invalid module: "fs" is not in the scripts folder'),
    "path out of the folder": ("require('../secret');", 'require("../secret") leads out of'),
    "absolute path": ("require('/etc/hosts');", 'require("/etc/hosts") leads out of'),
    "invalid date": (
        "function compileJob() { formatTimestampLocal(new Date('x')); }",
        "RangeError: formatTimestampLocal: this date is invalid",
    ),
    "number as date": (
        "function compileJob() { formatTimestampLocal(5); }",
        "TypeError: formatTimestampLocal: 5 is not a date",
    ),
}


@pytest.fixture(scope="module", autouse=True)
def nothing_left_behind() -> Iterator[None]:
    """Check once for all tests: the threads of their shared event loop start when needed."""
    with leaving_nothing_behind():
        yield


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def started(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Shared]:
    """Yield a compiler whose child process runs until the last test has ended, and its folder."""
    folder = tmp_path_factory.mktemp("scripts")
    compiler = JobCompiler([folder, SHIPPED], limits=SMALL)
    await compiler.job_types()
    yield compiler, folder
    await compiler.close()


@pytest.fixture
def compiler(started: Shared) -> JobCompiler:
    """Return the compiler that all tests share."""
    return started[0]


@pytest.fixture
def scripts(started: Shared) -> Iterator[Path]:
    """Yield the folder for scripts; they are deleted after the test."""
    yield started[1]
    for script in started[1].iterdir():
        script.unlink()


@pytest.mark.parametrize("mistake", BROKEN)
async def test_a_broken_job_type_is_left_out_with_its_error(
    mistake: str, compiler: JobCompiler, scripts: Path, caplog: pytest.LogCaptureFixture
) -> None:
    text, problem = BROKEN[mistake]
    (scripts / "broken.js").write_text(text)
    for _ in range(2):
        assert "broken" not in [job_type.name for job_type in await compiler.job_types()]
    assert len(caplog.records) == 1
    assert problem in caplog.text
    with pytest.raises(ScriptFailed) as described:
        await compiler.job_type("broken")
    with pytest.raises(ScriptFailed) as compiled:
        await names_of_tasks(compiler, "broken")
    assert problem in described.value.problem
    assert described.value.problem == compiled.value.problem


@pytest.mark.parametrize("mistake", FAILING)
async def test_the_error_of_a_failed_script_is_shown(
    mistake: str, compiler: JobCompiler, scripts: Path
) -> None:
    text, problem = FAILING[mistake]
    (scripts / "broken.js").write_text(f'const JOB_TYPE = {{ label: "x", settings: [] }};\n{text}')
    with pytest.raises(ScriptFailed) as caught:
        await names_of_tasks(compiler, "broken")
    assert caught.value.problem.startswith(problem) or problem in caught.value.problem
    assert "(broken.js" in caught.value.problem


async def test_a_script_may_be_utf_16_but_not_in_a_code_page(
    compiler: JobCompiler, scripts: Path
) -> None:
    script = '\nconst JOB_TYPE = { label: "é", settings: [] };'
    (scripts / "wide.js").write_text(script, "utf-16")
    (scripts / "latin.js").write_text(script, "cp1252")
    assert (await compiler.job_type("wide")).label == "é"
    with pytest.raises(ScriptFailed, match="Line 2 is not valid UTF-8"):
        await compiler.job_type("latin")


async def test_byte_order_marks_hash_bangs_and_dos_line_ends_are_accepted(
    compiler: JobCompiler, scripts: Path
) -> None:
    text = "#!/usr/bin/env node\r\n" + SOUND.replace("\n", "\r\n")
    (scripts / "dos.js").write_bytes(b"\xef\xbb\xbf" + text.encode())
    assert await names_of_tasks(compiler, "dos") == ["a"]
