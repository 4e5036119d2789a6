"""Programs run in a process group of their own and leave nothing behind."""

import asyncio
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path

import psutil
import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.worker import process
from flamenco_p2p.worker.process import CannotStart, LineSplitter

pytestmark = pytest.mark.on_windows

PYTHON = (sys.executable, "-Suc")
SLEEP = "import time; time.sleep(1000)"


class LineCollector:
    """Collects lines; sets `enough` after `wanted` lines."""

    def __init__(self, wanted: int = 1) -> None:
        self.lines: list[str] = []
        self.started: list[int] = []
        self.ended: list[int] = []
        self.enough = asyncio.Event()
        self._wanted = wanted

    async def on_line(self, line: str) -> None:
        self.lines.append(line)
        if len(self.lines) >= self._wanted:
            self.enough.set()

    async def run(self, *argv: str) -> int:
        return await process.run(
            argv, on_line=self.on_line, on_start=self.started.append, on_end=self.ended.append
        )


def has_ended(pid: int) -> bool:
    try:
        return psutil.Process(pid).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


async def until(true: Callable[[], bool]) -> None:
    async with asyncio.timeout(60):
        while not true():  # noqa: ASYNC110 - another process cannot set an event here
            await asyncio.sleep(0.01)


async def test_stdout_and_stderr_arrive_in_order_while_the_program_runs(
    tmp_path: Path,
) -> None:
    gate = tmp_path / "gate"
    collector = LineCollector(wanted=2)
    script = (
        "import os, sys, time; print('out'); print('err', file=sys.stderr)\n"
        f"while not os.path.exists({str(gate)!r}): time.sleep(0.02)\nprint('end')"
    )
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(collector.run(*PYTHON, script))
        await collector.enough.wait()
        assert collector.lines == ["out", "err"]
        assert not running.done()
        gate.touch()
    assert running.result() == 0
    assert collector.lines == ["out", "err", "end"]
    assert collector.started == collector.ended


@pytest.mark.posix
async def test_a_program_and_its_children_have_a_lower_priority(tmp_path: Path) -> None:
    collector = LineCollector()
    gate = tmp_path / "it is started"
    script = f"while ! [ -e '{gate}' ]; do sleep 0.02; done; sleep 60 & echo; wait"
    async with asyncio.TaskGroup() as group:
        running = group.create_task(collector.run("sh", "-c", script))
        await until(lambda: bool(collector.started))
        gate.touch()
        await collector.enough.wait()
        first = psutil.Process(collector.started[0])
        (grandchild,) = first.children()
        assert first.nice() == grandchild.nice() == psutil.Process().nice() + process.NICE_INCREMENT
        running.cancel()


@pytest.mark.skipif(not Path("/proc/self/autogroup").exists(), reason="Only Linux has autogroups")
@pytest.mark.linux
async def test_a_programs_lower_priority_also_holds_against_other_sessions() -> None:
    collectors = [LineCollector(), LineCollector()]  # Linux limits how often users may set it

    def is_lowered(collector: LineCollector) -> bool:
        return any(
            Path(f"/proc/{pid}/autogroup").read_text().endswith(f" {psutil.Process(pid).nice()}\n")
            for pid in collector.started
        )

    async with asyncio.TaskGroup() as group:
        programs = [group.create_task(one.run("sleep", "60")) for one in collectors]
        await until(lambda: all(map(is_lowered, collectors)))
        for program in programs:
            program.cancel()


async def test_a_program_gets_no_standard_input() -> None:
    collector = LineCollector()
    assert await collector.run(*PYTHON, "import sys; sys.stdin.read()") == 0


@pytest.mark.parametrize(
    ("script", "status"),
    [("os._exit(3)", 3), pytest.param("os.kill(os.getpid(), 9)", -9, marks=pytest.mark.posix)],
)
async def test_the_exit_status_contains_codes_and_signals(script: str, status: int) -> None:
    assert await LineCollector().run(*PYTHON, f"import os; {script}") == status


async def test_cancelling_a_program_also_ends_its_children() -> None:
    collector = LineCollector()
    script = f"import subprocess; print(subprocess.Popen({(*PYTHON, SLEEP)}).pid); {SLEEP}"
    running = asyncio.Task(collector.run(*PYTHON, script))
    await collector.enough.wait()
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert has_ended(collector.started[0])
    await until(lambda: has_ended(int(collector.lines[0])))
    assert collector.ended == collector.started


@pytest.mark.posix
async def test_a_program_that_ignores_sigterm_is_killed() -> None:
    collector = LineCollector()
    script = "trap '' TERM; echo deaf; while true; do sleep 0.05; done"
    running = asyncio.Task(collector.run("sh", "-c", script))
    await collector.enough.wait()
    running.cancel()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert has_ended(collector.started[0])


@pytest.mark.posix
async def test_a_child_that_keeps_the_pipe_open_is_ended_with_its_parent() -> None:
    collector = LineCollector()
    assert await collector.run("sh", "-c", "sleep 1000 & echo $!; exit 0") == 0
    await until(lambda: has_ended(int(collector.lines[0])))


@pytest.mark.posix
async def test_an_unrelated_process_with_the_open_pipe_delays_nothing() -> None:
    collector = LineCollector()
    script = "import subprocess as s; print(s.Popen(['sleep', '1000'], start_new_session=True).pid)"
    assert await collector.run(sys.executable, "-c", script) == 0
    os.kill(int(collector.lines[0]), signal.SIGKILL)


async def test_an_exception_in_the_callback_ends_the_program() -> None:
    started: list[int] = []

    async def fail(_line: str) -> None:
        raise ValueError("no more")

    with pytest.raises(ValueError, match="no more"):
        await process.run(
            (*PYTHON, f"print(); {SLEEP}"),
            on_line=fail,
            on_start=started.append,
            on_end=started.append,
        )
    assert has_ended(started[0])


async def test_a_slow_callback_gets_all_output() -> None:
    count = 0

    async def slow(_line: str) -> None:
        nonlocal count
        count += 1
        if count % 200 == 0:
            await asyncio.sleep(0.002)

    script = "print(''.join(f'{i:27}\\n' for i in range(200_000)), end='')"
    status = await process.run(
        (sys.executable, "-c", script), on_line=slow, on_start=lambda _: None, on_end=lambda _: None
    )
    assert (status, count) == (0, 200_000)


@pytest.mark.parametrize(
    ("name", "says"),
    [
        ("no-such-program", "executable file not found in $PATH"),
        ("/no/such/program", "no such file or directory"),
        pytest.param("/etc", "permission denied", marks=pytest.mark.posix),
    ],
)
async def test_the_error_names_a_program_that_cannot_be_started_and_the_reason(
    name: str, says: str
) -> None:
    with pytest.raises(CannotStart, match=says.replace("$", r"\$")) as failure:
        await LineCollector().run(name)
    assert f'"{name}"' in str(failure.value)


async def test_programs_of_a_crashed_worker_are_ended_but_no_others() -> None:
    sleep_long = (*PYTHON, SLEEP)
    orphan = await asyncio.create_subprocess_exec(*sleep_long, start_new_session=True)
    stranger = await asyncio.create_subprocess_exec(*sleep_long, start_new_session=True)
    try:
        ours = await asyncio.to_thread(process.process_identity, orphan.pid)
        theirs = await asyncio.to_thread(process.process_identity, stranger.pid)
        assert ours is not None
        assert theirs is not None
        reused = (theirs[0], theirs[1] - 3600)
        assert await process.kill_orphans([ours, reused]) == [orphan.pid]
        assert await orphan.wait() == (signal.SIGTERM if os.name == "nt" else -signal.SIGTERM)
        assert not has_ended(stranger.pid)
    finally:
        stranger.kill()
        await stranger.wait()


async def test_a_program_that_has_already_ended_is_ignored() -> None:
    assert await asyncio.to_thread(process.process_identity, 2**22 + 1) is None
    assert await process.kill_orphans([(2**22 + 1, 0.0)]) == []


@pytest.mark.parametrize(
    ("chunks", "lines"),
    [
        ([b"a\r\nb\n\nlast"], ["a", "b", "", "last"]),
        ([b"one ", b"li", b"ne\n"], ["one line"]),
        (["č\n".encode()[:1], "č\n".encode()[1:]], ["č"]),
        ([b"caf\xe9\nnext\n"], ["caf", "\ufffdnext"]),
        ([b"a\xffb\n"], ["a\ufffdb"]),
        ([b"caf\xc3"], ["caf\ufffd"]),
        ([], []),
    ],
)
def test_bytes_are_split_into_lines(chunks: list[bytes], lines: list[str]) -> None:
    splitter = LineSplitter()
    assert [line for chunk in chunks for line in splitter.feed(chunk)] + splitter.end() == lines


@pytest.mark.parametrize("end", [b"\n", b""])
def test_a_long_line_comes_in_two_pieces_without_a_broken_character(end: bytes) -> None:
    text = "€" * (41_000 // 3)
    splitter = LineSplitter()
    pieces = splitter.feed(text.encode() + end) + splitter.end()
    assert len(pieces) == 2
    assert "".join(pieces) == text


async def test_a_programs_long_line_comes_in_two_pieces() -> None:
    collector = LineCollector()
    assert await collector.run(sys.executable, "-Xutf8", "-c", f"print('€' * {41_000 // 3})") == 0
    assert len(collector.lines) == 2
    assert "".join(collector.lines) == "€" * (41_000 // 3)


@given(
    st.lists(st.text(st.characters(codec="utf-8", exclude_characters="\r\n"), max_size=20)),
    st.integers(1, 9),
)
def test_lines_do_not_depend_on_how_the_bytes_are_split(lines: list[str], size: int) -> None:
    data = "".join(f"{line}\n" for line in lines).encode()
    splitter = LineSplitter()
    result = [
        line for at in range(0, len(data), size) for line in splitter.feed(data[at : at + size])
    ]
    assert result + splitter.end() == lines


@pytest.mark.linux
async def test_a_program_that_gives_way_leaves_the_processor_to_the_person() -> None:
    collector = LineCollector()
    spin = (sys.executable, "-c", "while True: pass")
    core = next(iter(os.sched_getaffinity(0)))
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(collector.run(*spin))
        person = await asyncio.create_subprocess_exec(*spin, start_new_session=True)
        try:
            await until(lambda: bool(collector.started))
            programs = [psutil.Process(pid) for pid in (collector.started[0], person.pid)]
            for program in programs:
                program.cpu_affinity([core])
            process.give_way(collector.started[0])
            await until(lambda: programs[1].cpu_times().user > 0.5)
            before = [program.cpu_times().user for program in programs]
            await until(lambda: programs[1].cpu_times().user > before[1] + 1.0)
            render_s, person_s = (
                program.cpu_times().user - used
                for program, used in zip(programs, before, strict=True)
            )
            assert render_s < 0.1 * person_s
        finally:
            running.cancel()
            person.kill()
            await person.wait()
