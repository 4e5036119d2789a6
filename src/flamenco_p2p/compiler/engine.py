"""Run one job-type script in a fresh QuickJS context with limits.

Create, use and drop an `Engine` in one thread whose stack is larger than `Limits.stack_mib`.
"""

from __future__ import annotations

import hashlib
import os
import re
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from functools import cache
from pathlib import Path
from typing import Any, Final

import _quickjs as quickjs  # the package only adds a wrapper, with slow imports and a thread
import msgspec

from flamenco_p2p.compiler.job_types import Script, job_type_name
from flamenco_p2p.compiler.messages import Compiled, CompileRequest, JobType, Limits

_BEGIN_MARKER: Final = "__flamencoP2pScriptBegins__"
_RUNTIME_FILES: Final = (  # each uses only what the ones before it define
    "conversions", "frames", "shell_split", "path", "author", "require", "globals",  # for scripts
    "job_type", "job_settings", "job", "dependencies", "task_batches", "requests",
)  # fmt: skip
_PLATFORMS: Final = {"win32": "windows", "cygwin": "windows"}  # others: sys.platform without digits
_THROWN: Final = re.compile(
    r"(?P<text>.*?)\n(?:undefined|(?P<stack>(?: +at [^\n]*\n?)+))\Z", re.DOTALL
)
_LINE: Final = re.compile(r"<input>:(\d+)")
_OUT_OF_TIME: Final = "InternalError: interrupted"
"""What the engine throws at its time limit."""


class ScriptError(Exception):
    """The script failed. The problem begins with the script's own message, if it has one.

    `exceeded_limit`: it ran into a limit. `parsed`: it was parsed and started.
    """

    def __init__(self, problem: str, *, remedy: str = "", exceeded_limit: bool = False) -> None:
        super().__init__(problem)
        self.problem = problem
        self.remedy = remedy
        self.exceeded_limit = exceeded_limit
        self.parsed = True


class Engine:
    """A script whose top-level statements have run."""

    def __init__(
        self, script: Script, modules: Mapping[str, str], limits: Limits, *, job_id: str = ""
    ) -> None:
        """Run the script. Raises `ScriptError` if it cannot be parsed or fails."""
        self._limits = limits
        self._name = job_type_name(script.file)
        self._budget_s = limits.describe_time_s
        self._deadline_s = time.process_time() + self._budget_s
        self._context = quickjs.Context()
        self._context.set_max_stack_size(limits.stack_mib << 20)
        sources = _runtime_sources()
        self._first_line = max(source.count("\n") for source in sources) + 2
        config = {
            "script": script.file,
            "name": self._name,
            "jobId": job_id or "00000000-0000-0000-0000-000000000000",
            "platform": _PLATFORMS.get(sys.platform) or sys.platform.rstrip("0123456789"),
            "cwd": os.getcwd(),  # noqa: PTH109 - as plain text
            "frames": limits.frames,
            "tasks": limits.tasks,
            "taskBytes": limits.task_bytes,
            "files": modules,
            "sources": [(self._first_line, script.file)],
            "nextLine": self._first_line + script.text.count("\n") + 2,
            "beginMarker": _BEGIN_MARKER,
        }
        runtime = self._context.parse_json(msgspec.json.encode({"config": config}).decode())
        for source in sources:
            self._request = self._context.eval(source)(runtime)
        self._context.set_memory_limit(limits.memory_mib << 20)
        self._run(script)

    def describe(self) -> JobType:
        """Return the contents of JOB_TYPE."""
        answer = self._call("describe")
        unsigned = answer["text"].encode()
        etag = hashlib.sha1(unsigned, usedforsecurity=False).hexdigest()
        # Keys are sorted and quotes in texts escaped, so the first match is the job type's own.
        raw = unsigned.replace(b'"etag":""', f'"etag":"{etag}"'.encode(), 1)
        return JobType(self._name, answer["label"], answer["description"], etag, raw)

    def compile(self, request: CompileRequest) -> Compiled:
        """Call compileJob, wait for its promises, and check the result. Call `describe` first."""
        self._budget_s = self._limits.time_s
        self._deadline_s = time.process_time() + self._budget_s
        argument = {
            "name": request.name,
            "priority": request.priority,
            "settings": request.settings.decode(errors="replace"),
            "metadata": request.metadata,
            "created_ms": int(request.created.timestamp() * 1000),
            "offset_minutes": None if hasattr(time, "tzset") else _offset_minutes(request),
            "shaman_checkout_id": request.shaman_checkout_id,
            "worker_tag": request.worker_tag,
        }
        self._call("compile", msgspec.json.encode(argument).decode())
        while self._within_limits(self._context.execute_pending_job):
            pass
        job = self._call("finish")
        texts = {key: job[key].encode() for key in ("settings", "conditions")}
        return msgspec.convert(job | texts, Compiled)

    def task_batches(self) -> Iterator[str]:
        """Yield batches of tasks: a line of heads, a line of dependencies, lines of commands."""
        while batch := self._within_limits(lambda: self._request("batch")):
            yield batch
            self._deadline_s = time.process_time() + self._budget_s

    def printed(self) -> list[tuple[str, str]]:
        """Return what the script printed with print and alert: (level, text)."""
        try:
            return msgspec.convert(self._call("printed"), list[tuple[str, str]])
        except ScriptError:
            return []  # no memory or time is left

    def _run(self, script: Script) -> None:
        source = f'"use strict";{_BEGIN_MARKER}();{script.text}'
        padding = "\n" * (self._first_line - 1)
        try:
            self._within_limits(lambda: self._context.eval(padding + source))
        except ScriptError as error:
            error.parsed = error.exceeded_limit or self._call("begun")
            raise

    def _call(self, what: str, argument: str = "") -> Any:
        text = self._within_limits(lambda: self._request(what, argument))
        answer = msgspec.json.decode(text)
        if (error := answer.get("error")) is not None:
            raise self._error_with_location(error["text"], error["stack"], error["sources"])
        return answer.get("value")

    def _within_limits(self, call: Callable[[], Any]) -> Any:
        """Run JavaScript in the remaining time."""
        left_s = self._deadline_s - time.process_time()
        if left_s <= 0:
            raise self._time_limit_error()
        self._context.set_time_limit(left_s)
        try:
            return call()
        except quickjs.JSException as error:
            if str(error).startswith(_OUT_OF_TIME) or time.process_time() >= self._deadline_s:
                raise self._time_limit_error() from error
            raise self._error_from_exception(str(error)) from error

    def _error_from_exception(self, message: str) -> ScriptError:
        """Return the error for a JavaScript exception: text, line end, stack."""
        parts = _THROWN.match(message)
        text, stack = (parts["text"], parts["stack"] or "") if parts else (message.rstrip(), "")
        if self._is_out_of_memory(text):
            return self._memory_limit_error()  # too little is left to ask for the sources
        return self._error_with_location(
            text.removeprefix("GoError: "), stack, self._call("sources")
        )

    def _time_limit_error(self) -> ScriptError:
        return ScriptError(
            f"The script ran longer than {self._budget_s:g} s.",
            remedy="Look for a loop that does not end.",
            exceeded_limit=True,
        )

    def _memory_limit_error(self) -> ScriptError:
        return ScriptError(
            f"The script needed more than {self._limits.memory_mib} MB.",
            remedy="Use larger chunks, or split the job.",
            exceeded_limit=True,
        )

    def _is_out_of_memory(self, text: str) -> bool:
        """Return whether the engine ran out of memory; without any left, it throws null."""
        full = self._context.memory()["malloc_size"] > self._limits.memory_mib << 19
        return text == "InternalError: out of memory" or (text == "null" and full)

    def _error_with_location(
        self, text: str, stack: str, sources: list[tuple[int, str]]
    ) -> ScriptError:
        """Return the error with the file and line of the innermost frame in a script."""
        if self._is_out_of_memory(text):
            return self._memory_limit_error()
        for line in map(int, _LINE.findall(stack)):
            if line >= self._first_line:
                first, file = max(source for source in sources if source[0] <= line)
                return ScriptError(f"{text} ({file}, line {line - first + 1})")
        return ScriptError(f"{text} ({sources[0][1]})")


def _offset_minutes(request: CompileRequest) -> float | None:
    """Return how far the submitter's time zone was ahead of UTC; None if it is unknown."""
    import zoneinfo

    try:
        offset = request.created.astimezone(zoneinfo.ZoneInfo(request.time_zone)).utcoffset()
    except (zoneinfo.ZoneInfoNotFoundError, ValueError, OSError):
        return None
    return offset.total_seconds() / 60 if offset else 0


@cache
def _runtime_sources() -> list[str]:
    """Return the JavaScript around a script: functions that add their part to an object.

    The last one returns the function that answers requests.
    """
    package = Path(__file__).parents[1]
    frames = (package / "rules" / "frames" / "frame_ranges.js").read_text("utf-8")
    frames = frames.replace("export function", "function")  # the page imports it as a module
    folder = package / "compiler" / "runtime"
    return [
        f'(runtime) => {{ "use strict"; {frames}\nruntime.readFrames = readFrames; }}',
        *((folder / f"{name}.js").read_text("utf-8") for name in _RUNTIME_FILES),
    ]
