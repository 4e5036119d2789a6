"""Compile scripts inside the test's own process, without the child process around the engine.

One takes a millisecond. Limits that only a child process can enforce are tested in
tests/unit/compiler.
"""

from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import msgspec

from flamenco_p2p.compiler.job_types import Script, read_modules, read_script
from flamenco_p2p.compiler.messages import CompileRequest, Limits
from flamenco_p2p.compiler.script_runner import Engine, pack_pages, switched_time_zone

SHIPPED = Path(__file__).parents[3] / "jobtypes"
MODULES = read_modules([SHIPPED])
LIMITS = Limits(stack_mib=1, time_s=5, describe_time_s=5)  # a test's own stack is small
JOB_ID = "01234567-89ab-4def-8123-456789000000"
CREATED = datetime(2006, 1, 2, 14, 4, 5, tzinfo=UTC)  # 15:04:05 in Berlin


@dataclass(frozen=True)
class Task:
    """One compiled task, decoded."""

    name: str
    type: str
    priority: int
    steps: int
    commands: list[dict[str, Any]]
    waits_for: list[int]
    role: str = ""
    frames: str = ""

    def parameters(self) -> dict[str, Any]:
        (command,) = self.commands
        return dict(command["parameters"])


@dataclass(frozen=True)
class Job:
    """A compiled job, decoded."""

    name: str
    priority: int
    settings: dict[str, Any]
    metadata: dict[str, str]
    tasks: list[Task]
    warnings: list[str]
    printed: list[tuple[str, str]]


def request(settings: dict[str, Any], **fields: Any) -> CompileRequest:
    """Return a submission with these settings, and default values for other fields."""
    defaults: dict[str, Any] = {
        "job_id": JOB_ID,
        "name": "shot010",
        "type": "test",
        "priority": 50,
        "type_etag": "",
        "settings": msgspec.json.encode(settings),
        "metadata": {},
        "created": CREATED,
        "time_zone": "Europe/Berlin",
        "shaman_checkout_id": "",
        "worker_tag": "",
    }
    return CompileRequest(**(defaults | fields))


def compile_here(
    script: Script,
    settings: dict[str, Any] | None = None,
    *,
    modules: dict[str, str] | None = None,
    limits: Limits = LIMITS,
    **fields: Any,
) -> Job:
    """Compile one submission and decode the result."""
    submission = request(settings or {}, **fields)
    with switched_time_zone(submission.time_zone):
        engine = Engine(script, modules or MODULES, limits, job_id=submission.job_id)
        engine.describe()
        header = engine.compile(submission)
    slices = list(pack_pages(engine.task_texts(), limits))
    return Job(
        name=header.name,
        priority=header.priority,
        settings=msgspec.json.decode(header.settings),
        metadata=header.metadata,
        tasks=decode_tasks(slices),
        warnings=list(header.warnings),
        printed=engine.printed(),
    )


def decode_tasks(slices: list[bytes]) -> list[Task]:
    """Decode slices into tasks, with the numbers of their dependencies."""
    rows: dict[int, tuple[Any, ...]] = {}
    waits: dict[int, list[int]] = {}
    for payload in slices:
        tasks, dependencies = msgspec.msgpack.decode(payload)
        for no, *row in tasks:
            rows[no] = tuple(row)
        for no, ranges in dependencies:
            for first, last in ranges:
                waits.setdefault(no, []).extend(range(first, last + 1))
    assert list(rows) == list(range(1, len(rows) + 1))
    return [
        Task(name, type_, priority, steps, msgspec.json.decode(commands), waits.get(no, []), *role)
        for no, (name, type_, priority, steps, commands, *role) in rows.items()
    ]


def shipped(file: str) -> Script:
    """Return a shipped script."""
    return read_script(SHIPPED / file)


def settings_of(job_type: Script) -> str:
    """Return the settings of a job type as JSON text, for scripts that run in Blender."""
    description = Engine(job_type, MODULES, LIMITS, job_id=JOB_ID).describe().raw
    return msgspec.json.encode(msgspec.json.decode(description)["settings"]).decode()


def script(text: str, *, job_type: str = '{label: "Test", settings: []}') -> Script:
    """Return a script with this text after a JOB_TYPE."""
    return Script("test.js", f"const JOB_TYPE = {job_type};\n{text}")


def run(body: str, settings: dict[str, Any] | None = None, **fields: Any) -> Job:
    """Compile a job with this body of compileJob(job)."""
    return compile_here(script(f"function compileJob(job) {{ {body} }}"), settings, **fields)


def value(expression: str, **fields: Any) -> Any:
    """Return the value of a JavaScript expression inside compileJob."""
    return run(f"job.settings.value = {expression};", **fields).settings["value"]
