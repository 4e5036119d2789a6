"""The reports of a task, and their order."""

import asyncio
import os
import re
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

import pytest

import flamenco_p2p
from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.common.notices import Notice, errors, said
from flamenco_p2p.farm.devices import DeviceNeed, GraphicsCard, RenderDevices
from flamenco_p2p.wire.blender_versions import BlenderNeed
from flamenco_p2p.worker import commands
from flamenco_p2p.worker.blender.devices import device_choice
from flamenco_p2p.worker.blender.output_parser import lacking
from flamenco_p2p.worker.commands import CommandContext, CommandFailed
from flamenco_p2p.worker.process import ProcessRegistry
from flamenco_p2p.worker.programs import BlenderProgram, BlenderRequirement, Programs
from flamenco_p2p.worker.tasks.reports import Outbox
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_files import FramePicture
from flamenco_p2p.worker.tasks.task_run import TaskRun, required_blender
from tests.unit.notices import speak_nonsense
from tests.unit.worker.fake_manager import FakeManager, serve_fake_manager


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


def task(*steps: Command, **more: Any) -> AssignedTask:
    return AssignedTask("task-1", "job-1", "render", list(steps), **more)


def echo(message: str) -> Command:
    return Command("echo", {"message": message})


def shell(script: str) -> Command:
    return Command("exec", {"exe": "sh", "args": ["-c", script]})


class OfferedPreviews(NamedTuple):
    paths: list[str]

    def enqueue(self, picture: FramePicture) -> None:
        self.paths.append(str(picture.path))


@asynccontextmanager
async def run_of(
    farm: FakeManager,
    folder: Path,
    what: AssignedTask,
    previews: list[str] | None = None,
    slot: Slot | None = None,
    programs: Programs | None = None,
) -> AsyncIterator[TaskRun]:
    client = WorkerClient(farm.url)
    async with client, Outbox(folder / "outbox.sqlite", client.task_update) as outbox:
        yield TaskRun(
            what,
            programs=programs or Programs(),
            outbox=outbox,
            slot=slot or Slot(ProcessRegistry(folder)),
            previews=OfferedPreviews([] if previews is None else previews),
        )


def a_command(monkeypatch: pytest.MonkeyPatch, name: str, body: Any) -> Command:
    """Add a command, as future job types may use."""
    monkeypatch.setattr(commands, "COMMANDS", {**commands.COMMANDS, name: body})
    return Command(name, {}, total_step_count=3)


@pytest.mark.parametrize(
    ("allowed", "why", "tries", "needs"),
    [
        (True, errors.CARD_FAILED, 2, None),
        (False, errors.CARD_FAILED, 1, None),
        (True, errors.CARD_TOO_SMALL, 1, {"gpu": True, "larger_than_mib": 8000}),
        (False, errors.NO_CARD, 1, {"gpu": True}),
        (True, errors.CRASHED, 1, None),
    ],
)
async def test_the_processor_continues_after_the_card_failed_if_the_job_allows_it(
    allowed: bool,
    why: str,
    tries: int,
    needs: object,
    farm: FakeManager,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    speak_nonsense(monkeypatch)
    card = GraphicsCard(type="HIP", name="Radeon", memory_mib=8000)
    blender = BlenderProgram((4, 2, 0), "installed", ("/b",), "/b", RenderDevices(cards=(card,)))
    devices_tried = []

    async def render(_values: object, context: CommandContext) -> None:
        choice = device_choice(("/b",), context.programs, context.device_need)
        devices_tried.append(choice[0] or "processor")
        if choice[0]:
            raise CommandFailed(Notice(why), exit_code=1)

    assert task().device.cpu_allowed  # managers that do not know devices cannot wait for a card
    need = DeviceNeed(gpu=True, cpu_allowed=allowed)
    what = task(a_command(monkeypatch, "render", render), device=need)
    async with run_of(farm, tmp_path, what, programs=Programs((blender,))) as run:
        await run.run()
    assert devices_tried == ["HIP", "processor"][:tries]
    assert farm.statuses() == ["active", "completed" if tries == 2 else "failed"]
    assert farm.updates[-1].get("needs") == needs
    assert run.lacks_device == (needs is not None)
    assert farm.updates[-1].get("error", {}).get("code") == (None if tries == 2 else why)


@pytest.mark.parametrize(
    ("why", "newer_allowed", "needs"),
    [
        (
            lacking("OPENIMAGEDENOISE"), False,
            {"features": ["OPENIMAGEDENOISE"], "unfit": ["4.2"]},
        ),
        (Notice(errors.NO_ENGINE, {"name": "LUX"}), False, {"unfit": ["4.2"]}),
        (Notice(errors.NO_ENGINE, {"name": "LUX"}), True, None),
        (Notice(errors.CRASHED), False, None),
    ],
)  # fmt: skip
async def test_the_farm_learns_that_the_blender_of_the_job_lacks_something(
    why: Notice,
    newer_allowed: bool,
    needs: object,
    farm: FakeManager,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def render(_values: object, _context: CommandContext) -> None:
        raise CommandFailed(why)

    blender = BlenderNeed(version="4.2", newer_allowed=newer_allowed)
    what = task(a_command(monkeypatch, "blender-render", render), blender=blender)
    async with run_of(farm, tmp_path, what) as run:
        await run.run()
    assert farm.updates[-1].get("needs") == needs


async def test_start_steps_and_end_are_reported_in_order(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def three_steps(_values: object, context: CommandContext) -> None:
        for number in range(3):
            await context.log(f"step {number}")
            await context.step()

    counted = a_command(monkeypatch, "three-steps", three_steps)
    async with run_of(farm, tmp_path, task(echo("a"), counted)) as run:
        assert await run.run()
    first, *_, last = farm.updates
    assert first == {"activity": "Started", "taskStatus": "active"}
    assert (last["activity"], last["taskStatus"]) == ("Completed (no rendering)", "completed")
    steps = [update["steps_completed"] for update in farm.updates if "steps_completed" in update]
    assert steps == sorted(steps)
    assert steps[-1] == 4


@pytest.mark.posix
async def test_times_are_reported_unless_a_program_may_have_rendered_unnoticed(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def render(_values: object, context: CommandContext) -> None:
        context.stopwatch.add_frame(rendering_s=2.5, saving_s=0.5)

    for what in (task(a_command(monkeypatch, "render", render)), task(shell("true"))):
        async with run_of(farm, tmp_path, what) as run:
            assert await run.run()
    ends = [update for update in farm.updates if update.get("taskStatus") == "completed"]
    assert [end.get("times") for end in ends] == [{"rendering": 2.5, "saving": 0.5}, None]


async def test_memory_and_remarks_are_reported_as_fields_and_in_the_message(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def render(_values: object, context: CommandContext) -> None:
        await context.remark(said("It is dark."))
        await context.remark(said("It is silent.", "silent-film"))

    async with run_of(farm, tmp_path, task(a_command(monkeypatch, "render", render))) as run:
        run.memory.add(1_234_567_890)
        assert await run.run()
    end = farm.updates[-1]
    assert end["memory_bytes"] == 1_234_567_890
    assert end["activity"].startswith("Completed with up to 1.23 GB of memory")
    assert end["activity"].endswith(". It is dark. It is silent.")
    assert [one["code"] for one in end["notices"]] == ["", "silent-film"]


@pytest.mark.posix
async def test_every_log_line_is_reported_once_and_in_order(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with run_of(farm, tmp_path, task(shell("seq 1 20000"))) as run:
        assert await run.run()
    chunks = [update["log"] for update in farm.updates if "log" in update]
    lines = [line.partition(" > ")[2] for line in "".join(chunks).splitlines() if " > " in line]
    assert lines == [str(number) for number in range(1, 20001)]
    assert max(map(len, chunks)) < 256 * 1024


@pytest.mark.posix
async def test_a_log_line_is_reported_while_the_program_still_runs(
    farm: FakeManager, tmp_path: Path
) -> None:
    what = task(shell("echo look; exec sleep 600"))
    async with run_of(farm, tmp_path, what) as run, asyncio.TaskGroup() as tasks:
        running = tasks.create_task(run.run())
        text = ""
        while "> look\n" not in text:
            text += (await farm.next_call("update")).get("log", "")
        running.cancel()
    assert farm.statuses() == ["active"]


@pytest.mark.posix
async def test_a_failed_command_fails_the_task_with_its_message(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with run_of(farm, tmp_path, task(shell("exit 3"), echo("never"))) as run:
        assert await run.run()
    text = "Failed: command exited abnormally with code 3"
    last = farm.updates[-1]
    assert (last["activity"], last["taskStatus"]) == (text, "failed")
    assert last["log"].endswith(f"\n{text}")
    assert not any("never" in update.get("log", "") for update in farm.updates)


@pytest.mark.blender
@pytest.mark.posix
async def test_the_error_of_a_killed_blender_contains_its_memory_use(
    farm: FakeManager, tmp_path: Path, installed_blender: BlenderProgram
) -> None:
    hoard = "import time; hoard = bytearray(b'x') * 400_000_000; time.sleep(600)"
    launcher = tmp_path / "blender-of-the-studio"
    launcher.write_text(f'#!/bin/sh\n{installed_blender.path} "$@"\nexit $?\n')
    launcher.chmod(0o755)
    values = {
        "exe": str(launcher),
        "exeArgs": "-b",
        "argsBefore": [],
        "blendfile": "",
        "args": ["--python-expr", hoard],
    }
    what = task(Command("blender-render", values))
    async with run_of(farm, tmp_path, what) as run, asyncio.TaskGroup() as tasks:
        tasks.create_task(run.run())
        async with asyncio.timeout(60):
            while run.memory.peak_bytes < 400_000_000:  # noqa: ASYNC110 -- there is no event for this
                await asyncio.sleep(0.05)
        (started,) = run.memory.running()
        os.kill(started, signal.SIGKILL)
    why = farm.updates[-1]["activity"]
    assert re.search(r"ended from outside.* It used up to 0\.[4-9]\d GB of memory; its mach", why)


@pytest.mark.blender
@pytest.mark.posix
async def test_a_task_does_not_count_the_memory_of_a_blender_that_waits(
    farm: FakeManager,
    tmp_path: Path,
    installed_blender: BlenderProgram,
    small_scene: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    slot = Slot(ProcessRegistry(tmp_path))
    values = {
        "exe": installed_blender.path, "exeArgs": "-b --factory-startup", "argsBefore": [],
        "blendfile": str(small_scene),
        "args": [
            "--render-output", f"{tmp_path}/#", "--render-frame", "1",
        ],
    }  # fmt: skip
    memory = []
    try:
        # The frame is done before the first sample, and has its figure nevertheless.
        for what, pause_s in ((Command("blender-render", values), 600), (shell("sleep 1.5"), 0.1)):
            monkeypatch.setattr("flamenco_p2p.worker.capacity._FIRST_PAUSE_S", pause_s)
            async with run_of(farm, tmp_path, task(what), slot=slot) as run:
                assert await run.run()
            memory.append(farm.updates[-1]["memory_bytes"])
    finally:
        await slot.resident_blender.close()
    assert memory[0] > 100_000_000 > memory[1]


async def test_an_unknown_command_fails_the_task(farm: FakeManager, tmp_path: Path) -> None:
    async with run_of(farm, tmp_path, task(Command("dance"))) as run:
        assert await run.run()
    assert farm.updates[-1]["activity"] == 'Failed: unknown command: "dance"'


async def test_an_internal_error_fails_the_task_and_is_named(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def faulty(_values: object, context: CommandContext) -> None:
        raise ZeroDivisionError("oh")

    async with run_of(farm, tmp_path, task(a_command(monkeypatch, "faulty", faulty))) as run:
        assert await run.run()
    assert "ZeroDivisionError: oh" in farm.updates[-1]["activity"]
    assert farm.statuses() == ["active", "failed"]


@pytest.mark.posix
async def test_a_reassigned_task_is_not_started(farm: FakeManager, tmp_path: Path) -> None:
    farm.answers["update"].put_nowait((409, {"message": "not yours"}))
    witness = tmp_path / "witness"
    async with run_of(farm, tmp_path, task(shell(f"touch {witness}"))) as run:
        assert not await run.run()
    assert not witness.exists()


@pytest.mark.posix
async def test_reassigning_a_task_ends_its_program(farm: FakeManager, tmp_path: Path) -> None:
    farm.answers["update"].put_nowait((204, None))
    farm.answers["update"].put_nowait((409, {"message": "not yours any more"}))
    async with run_of(farm, tmp_path, task(shell("echo look; exec sleep 600"))) as run:
        async with asyncio.timeout(60):
            assert not await run.run()
    assert farm.statuses() == ["active"]


async def test_a_task_continues_while_the_farm_is_offline(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.is_offline = True
    async with run_of(farm, tmp_path, task(echo("a"), echo("b"))) as run:
        assert await run.run()
        farm.is_offline = False
        async with asyncio.timeout(60):
            await run.outbox.flush()
    assert farm.statuses() == ["active", "completed"]
    log = "".join(update.get("log", "") for update in farm.updates)
    assert log == 'echo: "a"\necho: "b"\n'


async def test_the_last_report_names_the_saved_files(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, two = tmp_path / "1.png", tmp_path / "2.png"

    async def render(_values: object, context: CommandContext) -> None:
        for path in (one, two, one):
            await asyncio.to_thread(path.write_bytes, b"x")
            await context.saved(str(path))

    previews: list[str] = []
    what = task(a_command(monkeypatch, "render", render), attempt="attempt-1")
    async with run_of(farm, tmp_path, what, previews) as run:
        assert await run.run()
    assert previews == [str(one), str(two), str(one)]
    assert farm.updates[-1]["outputs"] == [str(one), str(two)]
    assert farm.updates[-1]["attempt"] == "attempt-1"


async def test_existing_frames_are_reported_but_get_no_preview(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def render(_values: object, context: CommandContext) -> None:
        context.skipped("/f/1.png")

    previews: list[str] = []
    what = task(a_command(monkeypatch, "render", render))
    async with run_of(farm, tmp_path, what, previews) as run:
        assert await run.run()
    assert farm.updates[-1]["outputs"] == ["/f/1.png"]
    assert previews == []


async def test_a_repeated_attempt_knows_its_finished_files(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    one, old = tmp_path / "1.png", tmp_path / "2.png"
    is_remembered = asyncio.Event()
    add_finished_file = Outbox.add_finished_file

    async def remember(outbox: Outbox, run: str, path: str) -> None:
        await add_finished_file(outbox, run, path)
        is_remembered.set()

    async def die(_values: object, context: CommandContext) -> None:
        await asyncio.to_thread(one.write_bytes, b"x")
        await context.saved(str(one))
        await is_remembered.wait()
        raise asyncio.CancelledError

    monkeypatch.setattr(Outbox, "add_finished_file", remember)

    async def go_on(_values: object, context: CommandContext) -> None:
        if context.known_outputs != {str(one)} or context.stale_outputs != {str(old)}:
            raise CommandFailed("it was forgotten")

    async def afresh(_values: object, context: CommandContext) -> None:
        if context.known_outputs:
            raise CommandFailed("it was not forgotten")

    again = {"attempt": "attempt-1", "stale_outputs": [str(one), str(old)]}
    async with run_of(farm, tmp_path, task(a_command(monkeypatch, "die", die), **again)) as run:
        with pytest.raises(asyncio.CancelledError):
            await run.run()
    what = task(a_command(monkeypatch, "go-on", go_on), **again)
    async with run_of(farm, tmp_path, what) as run:
        assert await run.run()
    assert farm.updates[-1]["outputs"] == [str(one)]
    what = task(a_command(monkeypatch, "afresh", afresh), attempt="attempt-2")
    async with run_of(farm, tmp_path, what) as run:
        assert await run.run()
    assert farm.statuses()[-1] == "completed"


async def test_an_incomplete_character_in_the_log_is_replaced(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def odd(_values: object, context: CommandContext) -> None:
        await context.log("caf\udce9")

    async with run_of(farm, tmp_path, task(a_command(monkeypatch, "odd", odd))) as run:
        assert await run.run()
    assert farm.updates[-1]["log"] == "caf?\n"


def test_the_required_blender_comes_from_the_farm() -> None:
    assert required_blender(None) is None
    assert required_blender(BlenderNeed(version="?")) is None
    assert required_blender(BlenderNeed(version="3.4", newer_allowed=False)) == BlenderRequirement(
        (3, 4), False
    )


async def test_a_task_that_ends_this_program_each_time_fails_at_the_third_beginning(
    farm: FakeManager, tmp_path: Path
) -> None:
    what = task(echo("hello"), attempt="attempt-1")
    for times in range(1, 4):
        async with run_of(farm, tmp_path, what) as run:
            if times < 3:
                await run._begin()  # then the program is gone
            else:
                assert await run.run()
    assert "ended 2 times while it worked on this" in farm.updates[-1]["activity"]


async def test_a_task_is_returned_if_an_update_has_removed_the_programs_files(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    script = Path(flamenco_p2p.__file__).parent / "in_blender/loader.py"

    async def render(*_: object) -> None:
        raise CommandFailed(f"FileNotFoundError: [Errno 2] No such file or directory: '{script}'")

    async with run_of(farm, tmp_path, task(a_command(monkeypatch, "render", render))) as run:
        await run.run()
    ended = farm.updates[-1]
    assert ended["taskStatus"] == "queued"
    assert "Restart it there" in ended["activity"]


async def test_a_task_that_fails_after_an_update_of_the_program_is_returned(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def render(*_: object) -> None:
        monkeypatch.setattr("flamenco_p2p.bundled_files._MARK_AT_START", (0, 0))
        raise CommandFailed("TypeError: serve() takes 1 positional argument but 2 were given")

    async with run_of(farm, tmp_path, task(a_command(monkeypatch, "render", render))) as run:
        await run.run()
    assert farm.updates[-1]["taskStatus"] == "queued"
