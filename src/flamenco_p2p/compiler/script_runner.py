"""The child process that runs scripts: `python -m flamenco_p2p.compiler.script_runner START_UP`.

It reads requests from stdin and writes answers to stdout, one after the other. The node kills it
when it takes too long, and it ends when stdin is closed.
"""

import gc
import hashlib
import os
import re
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from typing import Any, Final

import _quickjs as quickjs  # the package only adds a wrapper, with slow imports and a thread
import msgspec
from msgspec.structs import replace

from flamenco_p2p.compiler import job_types, messages
from flamenco_p2p.compiler.job_types import Script, UnreadableScript
from flamenco_p2p.compiler.messages import FRAME_HEADER, Answer, CompileRequest, JobType, Limits

_ADDRESS_SPACE_FOR_PYTHON_MIB: Final = 1024
_questions: Final = msgspec.msgpack.Decoder[messages.Question](messages.Question)
_BEGIN_MARKER: Final = "__flamencoP2pScriptBegins__"
# Each uses only what the ones before it define.
_RUNTIME_FILES: Final = ("conversions", "job", "globals", "job_type", "requests")
_PLATFORMS: Final = {"win32": "windows", "cygwin": "windows"}  # others: sys.platform without digits
_THROWN: Final = re.compile(
    r"(?P<text>.*?)\n(?:undefined|(?P<stack>(?: +at [^\n]*\n?)+))\Z", re.DOTALL
)
_LINE: Final = re.compile(r"<input>:(\d+)")
_OUT_OF_TIME: Final = "InternalError: interrupted"
"""What the engine throws at its time limit."""

TaskHeader = tuple[int, str, str, int, int, str, str]  # a `PackedTask` without its commands
Ranges = list[tuple[int, int]]

_heads = msgspec.json.Decoder(list[TaskHeader])
_dependencies = msgspec.json.Decoder(list[tuple[int, Ranges]])
_RANGE_BYTES = 11  # in msgpack: at most an array header and two numbers
_MAX_ROW_OVERHEAD = 40  # in msgpack: at most the numbers and headers of a task or dependency entry
_RANGES_PER_ENTRY = 4000


class ScriptError(Exception):
    def __init__(self, problem: str, *, remedy: str = "", exceeded_limit: bool = False) -> None:
        super().__init__(problem)
        self.answer = messages.Failed(problem, remedy, exceeded_limit)
        self.parsed = True  # the script was parsed and started


class ScriptRunner:
    """Answers requests. Holds at most one compiled job, until its pages have been fetched."""

    def __init__(self, start_up: messages.StartUp) -> None:
        self._folders = [Path(folder) for folder in start_up.folders]
        self._limits = start_up.limits
        self._pages: Iterator[bytes] = iter(())

    def answer(self, question: messages.Question) -> bytes:
        """Return the frame with the answer; empty for requests without one."""
        try:
            answer = self._answer(question)
        except ScriptError as error:
            answer = error.answer
        except UnreadableScript as error:
            answer = messages.Failed(f"{error}.")
        except MemoryError:
            answer = messages.Failed("The script needed too much memory.", exceeded_limit=True)
        return b"" if answer is None else messages.frame(answer)

    def _answer(self, question: messages.Question) -> Answer | bytes | None:
        match question:
            case messages.NextPage():
                return next(self._pages, None) or messages.NoMorePages()
            case messages.DropJob():
                self._pages = iter(())
                return None
            case messages.ListNames():
                scripts = job_types.find_scripts(self._folders).items()
                return messages.JobTypeNames(
                    {name: job_types.script_digest(paths, self._folders) for name, paths in scripts}
                )
            case messages.Describe(name):
                loaded = self._load_script(name)
                return messages.NoSuchType() if loaded is None else loaded[1]
            case messages.Compile(request):
                return self._compile(request)

    def _compile(self, request: CompileRequest) -> Answer:
        self._pages = iter(())
        with switched_time_zone(request.time_zone) as in_zone:
            loaded = self._load_script(request.type, request.job_id)
            if loaded is None:
                return messages.NoSuchType()
            engine, job_type = loaded
            if request.type_etag not in ("", job_type.etag):
                return messages.EtagDiffers()
            warnings = [*job_type.warnings]
            if not in_zone:
                warnings.append(
                    f"Times are in this machine's time zone, not in {request.time_zone!r}."
                )
            try:
                header = engine.compile(request)
            except ScriptError as error:
                return replace(error.answer, printed=engine.printed())
        self._pages = pack_pages(engine.task_texts(), self._limits)
        return replace(header, warnings=(*warnings, *header.warnings), printed=engine.printed())

    def _load_script(self, name: str, job_id: str = "") -> tuple[Engine, JobType] | None:
        """Run the preferred script and read its JOB_TYPE; None if there is no such script.

        If it cannot be parsed, use the next script of the same name.
        """
        warnings: list[str] = []
        paths = job_types.find_scripts(self._folders).get(name, [])
        for index, path in enumerate(paths):
            try:
                script = job_types.read_script(path)
                modules = job_types.read_modules(self._folders) if script.uses_require else {}
                engine = Engine(script, modules, self._limits, job_id=job_id)
                return engine, replace(engine.describe(), warnings=tuple(warnings))
            except (ScriptError, UnreadableScript) as error:
                parsed = isinstance(error, ScriptError) and error.parsed
                if parsed or index + 1 == len(paths):
                    raise
                warnings.append(f"{error}: {paths[index + 1]} is used instead.")
        return None


class Engine:
    """A script whose top-level statements have run, in a fresh QuickJS context with limits.

    Create, use and drop it in one thread whose stack is larger than `Limits.stack_mib`.
    """

    def __init__(
        self, script: Script, modules: Mapping[str, str], limits: Limits, *, job_id: str = ""
    ) -> None:
        """Run the script. Raises `ScriptError` if it cannot be parsed or fails."""
        self._limits = limits
        self._file = script.file
        self._name = job_types.job_type_name(script.file)
        self._texts = {**modules, script.file: script.text}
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
        digest = job_types.code_digest(self._texts[file] for file in self._loaded_files())
        return JobType(self._name, answer["label"], answer["description"], etag, raw, digest)

    def _loaded_files(self) -> list[str]:
        return [self._file, *self._call("modules")]

    def compile(self, request: CompileRequest) -> messages.Compiled:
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
        return msgspec.convert(job | texts, messages.Compiled)

    def task_texts(self) -> Iterator[str]:
        """Yield groups of tasks: a line of heads, a line of dependencies, lines of commands."""
        while text := self._within_limits(lambda: self._request("batch")):
            yield text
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
            error.parsed = error.answer.exceeded_limit or self._call("begun")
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
        sources = self._call("sources")
        return self._error_with_location(text.removeprefix("GoError: "), stack, sources)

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


def pack_pages(texts: Iterator[str], limits: Limits) -> Iterator[bytes]:
    """Yield msgpack of [tasks, dependencies] within the limits' size.

    The dependencies of a task are in its page or in later ones, possibly in several entries.
    """
    tasks: list[object] = []
    dependencies: list[object] = []
    used = _MAX_ROW_OVERHEAD
    for is_task, row, size in _rows(texts):
        if used + size > limits.page_bytes or (is_task and len(tasks) == limits.page_tasks):
            yield msgspec.msgpack.encode((tasks, dependencies))
            tasks, dependencies, used = [], [], _MAX_ROW_OVERHEAD
        (tasks if is_task else dependencies).append(row)
        used += size
    if tasks or dependencies:
        yield msgspec.msgpack.encode((tasks, dependencies))


def _rows(texts: Iterator[str]) -> Iterator[tuple[bool, object, int]]:
    """Yield tasks (True) and dependency entries (False), each with its largest size in msgpack."""
    for text in texts:
        heads, dependencies, *commands = text.encode().split(b"\n")
        for head, command in zip(_heads.decode(heads), commands, strict=True):
            _, name, type_, _, _, role, frames = head
            size = len(command) + 4 * len(name + type_) + len(role + frames) + _MAX_ROW_OVERHEAD
            yield True, (*head[:-2], command, *(head[-2:] if role else ())), size
        for no, ranges in _dependencies.decode(dependencies):
            for start in range(0, len(ranges), _RANGES_PER_ENTRY):
                part = ranges[start : start + _RANGES_PER_ENTRY]
                yield False, (no, part), len(part) * _RANGE_BYTES + _MAX_ROW_OVERHEAD


@contextmanager
def switched_time_zone(name: str) -> Iterator[bool]:
    """Switch this process to an IANA time zone; "" is that of this machine.

    Yields False if the name is unknown, so that this machine's zone applies. Windows cannot switch;
    there the engine puts only `job.created` into the zone.
    """
    file = _zone_file(name) if name else None
    if file is None or not hasattr(time, "tzset"):
        yield file is not None or not name
        return
    previous = os.environ.get("TZ")
    _set_time_zone(f":{file}")
    try:
        yield True
    finally:
        _set_time_zone(previous)


def _set_time_zone(value: str | None) -> None:
    if value is None:
        os.environ.pop("TZ", None)
    else:
        os.environ["TZ"] = value
    if sys.platform != "win32":
        time.tzset()


def _zone_file(name: str) -> Path | None:
    import zoneinfo

    try:
        zoneinfo.ZoneInfo(name)  # refuses names that lead out of the zone folders
    except zoneinfo.ZoneInfoNotFoundError, ValueError, OSError:
        return None
    places = (Path(folder, name) for folder in _zone_folders(zoneinfo.TZPATH))
    return next((place for place in places if place.is_file()), None)


def _zone_folders(of_the_system: Sequence[str]) -> Iterator[str]:
    yield from of_the_system
    from importlib.resources import files  # slow, and most systems have all zones

    yield str(files("tzdata").joinpath("zoneinfo"))


def _offset_minutes(request: CompileRequest) -> float | None:
    """Return how far the submitter's time zone was ahead of UTC; None if it is unknown."""
    import zoneinfo

    try:
        offset = request.created.astimezone(zoneinfo.ZoneInfo(request.time_zone)).utcoffset()
    except zoneinfo.ZoneInfoNotFoundError, ValueError, OSError:
        return None
    return offset.total_seconds() / 60 if offset else 0


@cache
def _runtime_sources() -> list[str]:
    """Return the JavaScript around a script: functions that add their part to an object.

    The last one returns the function that answers requests.
    """
    package = Path(__file__).parents[1]
    frames = (package / "rules" / "frames" / "frame_ranges.js").read_text("utf-8")
    frames = frames.replace("export function", "function")
    folder = package / "compiler" / "runtime"
    return [
        f'(runtime) => {{ "use strict"; {frames}\nruntime.readFrames = readFrames; }}',
        *((folder / f"{name}.js").read_text("utf-8") for name in _RUNTIME_FILES),
    ]


def main() -> None:
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # on Ctrl-C the node ends, and kills this process
    start_up = msgspec.json.decode(sys.argv[1], type=messages.StartUp)
    gc.disable()  # reference counts free all large objects; a collection takes up to a second
    if sys.platform == "linux":
        _set_limit("RLIMIT_AS", (start_up.limits.memory_mib + _ADDRESS_SPACE_FOR_PYTHON_MIB) << 20)
    threading.stack_size((start_up.limits.stack_mib + 32) << 20)
    worker = threading.Thread(target=_serve, args=(start_up,))
    worker.start()
    worker.join()


def _serve(start_up: messages.StartUp) -> None:
    questions, answers = sys.stdin.buffer, sys.stdout.buffer
    child = ScriptRunner(start_up)
    limits = start_up.limits
    while len(head := questions.read(FRAME_HEADER.size)) == FRAME_HEADER.size:
        payload = questions.read(FRAME_HEADER.unpack(head)[0])
        # Ends this process if the engine fails to stop a script and the node is gone.
        limit_s = limits.time_s + limits.describe_time_s + 2 * limits.grace_s
        _set_limit("RLIMIT_CPU", int(time.process_time() + limit_s) + 1)
        answers.write(child.answer(_questions.decode(payload)))
        answers.flush()


def _set_limit(name: str, amount: int) -> None:
    if sys.platform != "win32":
        import resource

        kind = getattr(resource, name)
        _, hard = resource.getrlimit(kind)
        allowed = amount if hard == resource.RLIM_INFINITY else min(amount, hard)
        resource.setrlimit(kind, (allowed, hard))


if __name__ == "__main__":
    main()
