"""Run a program, and end it together with all programs that it started.

Programs run in a process group of their own, with a lower priority than this process. They also end
if the caller is cancelled, and `kill_orphans` ends those that a crashed worker left behind. On
Windows, programs that outlive their parent are not found.
"""

import asyncio
import codecs
import logging
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Iterable,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Any, Final, cast

import msgspec
import psutil

from flamenco_p2p.clock import steady_s
from flamenco_p2p.common.machine.own_folders import delete_tree, mark_folder
from flamenco_p2p.system.disk import read_json, write_atomically
from flamenco_p2p.system.errors import file_error_text, forbids_programs

log = logging.getLogger(__name__)

_DRIVER_CACHES: Final = {"CUDA_CACHE_MAXSIZE": str(4 << 30)}
"""NVIDIA's driver drops kernels that took minutes to compile once its cache is full."""

GRACE_S: Final = 0.3
"""Time for a cancelled program to end by itself before it is killed."""

NICE_INCREMENT: Final = 5  # People and the node come first; an idle machine renders as fast.

LOWEST_NICE_INCREMENT: Final = 19

_MAX_LINE_BYTES: Final = 40 * 1024
# Reading pauses at this many unread chunks of output (up to 256 KiB each), which slows the program.
_MAX_QUEUED_CHUNKS: Final = 8
# After a chunk of output smaller than this, reading pauses briefly to let lines collect. The size
# is a quarter of a pipe's buffer, so the program does not block meanwhile.
_SMALL_CHUNK_BYTES: Final = 16 * 1024
_FIRST_GATHER_S: Final = 0.001
_LONGEST_GATHER_S: Final = 0.016
_OUTPUT_DRAIN_S: Final = 1.0  # After a program's end, its pipe is read for up to this time.
_KILL_WAIT_S: Final = 5.0  # Only a process that is stuck in the kernel takes longer to die.
_POLL_S: Final = 0.02
_START_TIME_TOLERANCE_S: Final = 2.0  # Setting the clock shifts the start times of all processes.

_suspended: Final[set[int]] = set()

_SCRATCH_PREFIX: Final = "flamenco-p2p-of-"  # The id of the owning process follows this prefix.


class CannotStart(Exception):
    """The program could not be started. The text is a sentence for the artist."""


async def run(
    argv: Sequence[str],
    *,
    on_line: Callable[[str], Awaitable[None]],
    on_start: Callable[[int], None] = lambda _: None,
    on_end: Callable[[int], None] = lambda _: None,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
    on_stdin: Callable[[asyncio.WriteTransport], None] | None = None,
    on_output: Callable[[bytes], None] | None = None,
    keeps_priority: bool = False,
) -> int:
    """Run `argv` and return its exit status, which is -N if signal N has ended it.

    `on_line` gets stdout and stderr together, without line ends. If it raises, or if the caller is
    cancelled, the whole process group is ended first. `on_output` gets the raw output in place of
    `on_line`, without the cost of splitting it. `on_stdin` gets the program's stdin, which is empty
    otherwise. `on_end` is called once all processes are gone.

    With `keeps_priority`, the program has its full priority until the caller uses `lower_priority`.
    Raises `CannotStart`.
    """
    async with scratch_variables() as variables:
        env = {**_DRIVER_CACHES, **(os.environ if env is None else env), **variables}
        stdin = subprocess.DEVNULL if on_stdin is None else subprocess.PIPE
        try:
            _, child = await asyncio.get_running_loop().subprocess_exec(
                _Child, *argv, stdin=stdin, stderr=subprocess.STDOUT, cwd=cwd, env=env, **_OWN_GROUP
            )
        except (OSError, ValueError) as error:
            raise CannotStart(await asyncio.to_thread(_start_error_text, argv[0], error)) from error
        if not keeps_priority:
            lower_priority(child.pid)
        on_start(child.pid)
        if on_stdin is not None:
            on_stdin(cast(asyncio.WriteTransport, child.transport.get_pipe_transport(0)))
        try:
            await _forward_output(child, on_line, on_output)
        finally:
            try:
                await _end(child)
            finally:
                child.transport.close()
            if child.exited.done():
                _suspended.discard(child.pid)
                on_end(child.pid)
    status = child.transport.get_returncode()
    return -1 if status is None else status


async def collect_output(argv: Sequence[str], lines: list[str], **options: Any) -> int:
    """Run a program like `run`, and append its non-blank output lines to `lines`.

    The caller passes the list, so that it still has the output after an error or a timeout.
    """

    async def on_line(line: str) -> None:
        if line.strip():
            lines.append(line)

    return await run(argv, on_line=on_line, **options)


def process_identity(pid: int) -> tuple[int, float] | None:
    """Return a process's id and start time (Unix seconds), which `kill_orphans` needs."""
    try:
        return pid, psutil.Process(pid).create_time()
    except psutil.Error:
        return None


async def kill_orphans(children: Iterable[tuple[int, float]]) -> list[int]:
    """End programs that a crashed worker left behind; return the ids of those that were running.

    `children` are results of `process_identity`. A newer process with the same id is left alone.
    """
    ended = []
    for pid, started_s in children:
        identity = await asyncio.to_thread(process_identity, pid)
        if identity is not None and abs(identity[1] - started_s) <= _START_TIME_TOLERANCE_S:
            await _end_group(pid)
            ended.append(pid)
    return ended


def suspend(pid: int) -> None:
    """Stop a program of `run` and all that it started, until `resume`. It keeps its memory."""
    if pid not in _suspended:  # Windows counts suspensions, and would need as many resumptions.
        _suspended.add(pid)
        _suspend_group(pid)


def resume(pid: int) -> None:
    _suspended.discard(pid)
    _resume_group(pid)


def is_suspended(pid: int) -> bool:
    """Return whether `suspend` has stopped a program, so that it is not taken for hanging."""
    return pid in _suspended


class _Child(asyncio.SubprocessProtocol):
    """A running program. Its output comes in chunks; None marks the end of the process."""

    transport: asyncio.SubprocessTransport
    pid: int

    def __init__(self) -> None:
        self.group_ended = False
        self.exited: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._chunks: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._is_gathering = False
        self._gather_s, self._gathered_at_s = 0.0, 0.0

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.SubprocessTransport, transport)
        self.pid = self.transport.get_pid()

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        self._chunks.put_nowait(data)
        if len(data) < _SMALL_CHUNK_BYTES and not self._is_gathering:
            self._gather()
        if self._is_gathering or self._chunks.qsize() >= _MAX_QUEUED_CHUNKS:
            self._pipe().pause_reading()

    def _gather(self) -> None:
        """Let lines collect in the pipe, longer while they keep coming: each wake-up is costly."""
        goes_on = steady_s() - self._gathered_at_s < _LONGEST_GATHER_S
        self._gather_s = min(2 * self._gather_s, _LONGEST_GATHER_S) if goes_on else _FIRST_GATHER_S
        self._is_gathering = True
        asyncio.get_running_loop().call_later(self._gather_s, self._end_gathering)

    def _end_gathering(self) -> None:
        self._is_gathering, self._gathered_at_s = False, steady_s()
        self._resume_reading()

    def _resume_reading(self) -> None:
        if not self._is_gathering and self._chunks.qsize() < _MAX_QUEUED_CHUNKS:
            self._pipe().resume_reading()

    def pipe_connection_lost(self, fd: int, exc: Exception | None) -> None:
        if fd != 0:
            self._chunks.put_nowait(b"")

    def process_exited(self) -> None:
        if not self.exited.done():
            self.exited.set_result(None)
        self._chunks.put_nowait(None)

    async def next_chunk(self) -> bytes | None:
        """Return the next bytes; `b""` after the last ones, None when the process has ended."""
        chunk = await self._chunks.get()
        if chunk:
            self._resume_reading()
        return chunk

    def _pipe(self) -> asyncio.ReadTransport:
        return cast(asyncio.ReadTransport, self.transport.get_pipe_transport(1))


class LineSplitter:
    """Splits bytes into lines.

    A line ends at LF, and a CR before it is removed. Lines longer than 40 KiB come in pieces. An
    incomplete character waits for the next bytes; invalid bytes become U+FFFD.
    """

    def __init__(self) -> None:
        self._rest = bytearray()
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")

    def feed(self, data: bytes) -> list[str]:
        """Return the lines that `data` completes."""
        self._rest += data
        *complete, unfinished = self._rest.split(b"\n")
        lines = []
        for line in complete:
            lines += self._pieces(line.removesuffix(b"\r"))
        whole = len(unfinished) - len(unfinished) % _MAX_LINE_BYTES
        if whole:
            lines += self._pieces(unfinished[:whole])
        self._rest = unfinished[whole:]
        return lines

    def end(self) -> list[str]:
        """Return the last line, if it has no line end."""
        last = self._decoder.decode(bytes(self._rest), final=True)
        self._rest = bytearray()
        return [last] if last else []

    def _pieces(self, line: bytearray) -> list[str]:
        starts = range(0, max(len(line), 1), _MAX_LINE_BYTES)
        return [self._decoder.decode(line[at : at + _MAX_LINE_BYTES]) for at in starts]


def _start_error_text(name: str, error: OSError | ValueError) -> str:
    if isinstance(error, FileNotFoundError):
        if "/" in name or "\\" in name:
            return f'cannot start "{name}": no such file or directory on this machine'
        return f'cannot start "{name}": executable file not found in $PATH of this machine'
    if isinstance(error, PermissionError) and forbids_programs(Path(name)):
        return f'cannot start "{name}": its disk is mounted with noexec; move it to another one'
    return f'cannot start "{name}": {file_error_text(error)}'


async def _forward_output(
    child: _Child,
    on_line: Callable[[str], Awaitable[None]],
    on_output: Callable[[bytes], None] | None,
) -> None:
    """Pass on all lines until the process has ended and its output is closed."""
    splitter = LineSplitter()
    end_of_output = False
    while not (end_of_output and child.exited.done()):
        try:
            async with asyncio.timeout(_OUTPUT_DRAIN_S if child.exited.done() else None):
                chunk = await child.next_chunk()
        except TimeoutError:
            break
        if chunk is None:
            # The program has ended, but children that it left could keep the pipe open for ever.
            await _end(child)
        elif not chunk:
            end_of_output = True
        elif on_output is not None:
            on_output(chunk)
        else:
            for line in splitter.feed(chunk):
                await on_line(line)
    for line in splitter.end():
        await on_line(line)


async def _end(child: _Child) -> None:
    if child.group_ended:
        return
    await _end_group(child.pid)
    with suppress(TimeoutError):
        async with asyncio.timeout(_KILL_WAIT_S):
            await asyncio.shield(child.exited)
    child.group_ended = True


if sys.platform == "win32":
    import ctypes

    _MAY_SET_INFORMATION: Final = 0x200
    _POWER_THROTTLING: Final = 4
    # The fields are the version, the mask for "execution speed", and the state "off".
    _NOT_THROTTLED: Final = (ctypes.c_uint32 * 3)(1, 1, 0)

    _OWN_GROUP: Final[dict[str, Any]] = {
        "creationflags": subprocess.CREATE_NEW_PROCESS_GROUP
        | subprocess.BELOW_NORMAL_PRIORITY_CLASS
    }

    def lower_priority(pid: int) -> None:
        """Keep Windows from confining a program with a low priority to the efficiency cores.

        Windows may do so even on an idle machine. `_OWN_GROUP` has lowered the priority itself.
        """
        _for_each(_process_tree(pid), _forbid_throttling)

    def _forbid_throttling(process: psutil.Process) -> None:
        kernel = ctypes.windll.kernel32
        handle = ctypes.c_void_p(kernel.OpenProcess(_MAY_SET_INFORMATION, False, process.pid))
        if handle.value:
            size = ctypes.sizeof(_NOT_THROTTLED)
            kernel.SetProcessInformation(handle, _POWER_THROTTLING, _NOT_THROTTLED, size)
            kernel.CloseHandle(handle)

    def give_way(pid: int) -> None:
        """Let a program of `run` use only what no other program wants, from now on."""
        _for_each(_process_tree(pid), lambda process: process.nice(psutil.IDLE_PRIORITY_CLASS))

    def _suspend_group(pid: int) -> None:
        _for_each(_process_tree(pid), psutil.Process.suspend)

    def _resume_group(pid: int) -> None:
        _for_each(_process_tree(pid), psutil.Process.resume)

    def _for_each(processes: list[psutil.Process], act: Callable[[psutil.Process], object]) -> None:
        for process in processes:
            with suppress(psutil.Error):
                act(process)

    def _process_tree(pid: int) -> list[psutil.Process]:
        try:
            leader = psutil.Process(pid)
            return [*leader.children(recursive=True), leader]
        except psutil.Error:
            return []

    async def _end_group(pid: int) -> None:
        """End the process and its descendants; kill them if they do not end by themselves."""
        await asyncio.to_thread(_end_tree, pid)

    def _end_tree(pid: int) -> None:
        tree = _process_tree(pid)
        _for_each(tree, psutil.Process.terminate)
        _for_each(psutil.wait_procs(tree, timeout=GRACE_S)[1], psutil.Process.kill)

else:
    _OWN_GROUP: Final[dict[str, Any]] = {"start_new_session": True}

    def lower_priority(pid: int, increment: int = NICE_INCREMENT) -> None:
        """Lower the priority of the process group; programs that it starts inherit this."""
        nice = min(os.getpriority(os.PRIO_PROCESS, 0) + increment, LOWEST_NICE_INCREMENT)
        with suppress(OSError):  # The program has already ended.
            os.setpriority(os.PRIO_PGRP, pid, max(nice, os.getpriority(os.PRIO_PROCESS, pid)))
        _ = asyncio.get_running_loop().run_in_executor(None, _lower_session_priority, pid)

    def give_way(pid: int) -> None:
        """Let a program of `run` use only what no other program wants, from now on."""
        lower_priority(pid, LOWEST_NICE_INCREMENT)

    def _lower_session_priority(pid: int) -> None:
        """Give a program's session the same nice value, as Linux may divide the CPU by sessions."""
        written = None
        with suppress(OSError):  # The program has ended, or this system has no session priorities.
            while written != (nice := max(0, os.getpriority(os.PRIO_PROCESS, pid))):
                try:
                    Path(f"/proc/{pid}/autogroup").write_text(str(nice), "ascii")
                    written = nice
                except BlockingIOError:  # Ordinary users may only write this ten times a second.
                    time.sleep(0.1)

    def _suspend_group(pid: int) -> None:
        _signal_group(pid, signal.SIGSTOP)

    def _resume_group(pid: int) -> None:
        _signal_group(pid, signal.SIGCONT)

    async def _end_group(pid: int) -> None:
        """End every process of the group; kill those that do not end by themselves."""
        try:
            polls = round(GRACE_S / _POLL_S)
            alive = _signal_group(pid, signal.SIGTERM)
            while alive and polls > 0:
                await asyncio.sleep(_POLL_S)
                polls -= 1
                alive = _signal_group(pid, 0)
        finally:  # The group is killed even if this coroutine is cancelled while it waits.
            _signal_group(pid, signal.SIGKILL)

    def _signal_group(pid: int, number: int) -> bool:
        """Send a signal to the group; return whether it still has processes."""
        try:
            os.killpg(pid, number)
        except ProcessLookupError, PermissionError:
            return False
        return True


@asynccontextmanager
async def scratch_variables() -> AsyncIterator[Mapping[str, str]]:
    """Yield environment variables that name a new temporary folder; delete it at the end.

    Killed programs, such as an open Blender, never delete their temporary files. There are no
    variables if no folder can be created: most programs run without one.
    """
    try:
        folder = await asyncio.to_thread(_create_scratch_folder)
    except OSError:
        yield {}
        return
    try:
        yield dict.fromkeys(("TMPDIR", "TEMP", "TMP"), folder)
    finally:
        await asyncio.to_thread(delete_tree, Path(folder), ignore_errors=True)


@contextmanager
def folder_of_this_process() -> Iterator[Path]:
    """Yield a new folder, and delete it at the end; first delete what killed processes left.

    Processes that are just ending may still write there. What they leave is deleted next time.
    """
    delete_abandoned()
    prefix = f"{_SCRATCH_PREFIX}{os.getpid()}-"
    with tempfile.TemporaryDirectory(prefix=prefix, ignore_cleanup_errors=True) as folder:
        mark_folder(Path(folder))
        yield Path(folder)


def keep_file(file: Path) -> Path:
    """Move a file out of a program's folder; return where it stays until this process deletes it.

    Raises `OSError`. Blocks.
    """
    name = f"{_SCRATCH_PREFIX}{os.getpid()}-{secrets.token_hex(8)}-{file.name}"
    return Path(shutil.move(file, Path(tempfile.gettempdir(), name)))


def delete_abandoned() -> None:
    """Delete the files and folders of processes that were killed. Blocks."""
    for path in Path(tempfile.gettempdir()).glob(f"{_SCRATCH_PREFIX}*"):
        owner = path.name.removeprefix(_SCRATCH_PREFIX).partition("-")[0]
        if owner.isdecimal() and _is_abandoned(path, int(owner)):
            delete_tree(path, ignore_errors=True)
            with suppress(OSError):  # Only a file left by `keep_file` is still there to unlink.
                path.unlink()


def _create_scratch_folder() -> str:
    folder = tempfile.mkdtemp(prefix=f"{_SCRATCH_PREFIX}{os.getpid()}-")
    Path(folder).chmod(0o1777)  # Like /tmp, it is open to all: tasks may run as another user.
    mark_folder(Path(folder))
    return folder


def _is_abandoned(path: Path, owner: int) -> bool:
    """Return whether the process `owner` has ended. A newer process may have its id by now."""
    try:
        return psutil.Process(owner).create_time() > path.stat().st_ctime + _START_TIME_TOLERANCE_S
    except psutil.NoSuchProcess:
        return True
    except psutil.Error, OSError:
        return False


class ProcessRegistry:
    """Lists running programs on disk, so that a restart can end what a crash left."""

    def __init__(self, folder: Path) -> None:
        self._path = folder / "running.json"
        self._alive: set[int] = set()
        self._changed = asyncio.Event()

    def add(self, pid: int) -> None:
        self._alive.add(pid)
        self._changed.set()

    def remove(self, pid: int) -> None:
        self._alive.discard(pid)
        self._changed.set()

    def pids(self) -> tuple[int, ...]:
        return tuple(self._alive)

    async def save_changes(self) -> None:
        """Write the file whenever the running programs change, until cancelled."""
        while True:
            await self._changed.wait()
            self._changed.clear()
            try:
                await asyncio.to_thread(self._write, sorted(self._alive))
            except OSError as error:
                log.warning("%s cannot be written: %s", self._path, error)

    async def kill_orphans(self) -> None:
        """End programs that a crashed worker left behind, and delete their temporary files."""
        left = await asyncio.to_thread(read_json, self._path, list[tuple[int, float]], warns=True)
        for pid in await kill_orphans(left or []):
            log.info("ended process %d, which a previous run of this node had started", pid)
        await asyncio.to_thread(delete_abandoned)
        with suppress(OSError):
            await asyncio.to_thread(self._path.unlink, missing_ok=True)

    def _write(self, alive: list[int]) -> None:
        identities = [identity for pid in alive if (identity := process_identity(pid))]
        write_atomically(self._path, msgspec.json.encode(identities), private=True)
