"""`selftest`: a local node renders, is killed midway, restarts and delivers.

That node connects to no other. For a report of a problem, the machine's own node is examined, too.
"""

import asyncio
import os
import platform
import shutil
import tempfile
import traceback
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

import click
import msgspec
from msgspec import Raw

from flamenco_p2p import __version__, clock, routes
from flamenco_p2p.bundled_files import example_scene, is_standalone
from flamenco_p2p.cli import demo
from flamenco_p2p.cli.doctor import collect_facts, inspect_machine
from flamenco_p2p.cli.errors import find_farm_error
from flamenco_p2p.cli.jobs.progress import JobProgress, LineDisplay, TaskFailure
from flamenco_p2p.cli.jobs.watch import follow, wait_until_midway
from flamenco_p2p.cli.output import print_line, print_note
from flamenco_p2p.cli.selftest_report import (
    STEPS,
    Report,
    Step,
    StepName,
    find_redactions,
    render_report,
)
from flamenco_p2p.cli.status_line import StatusLine
from flamenco_p2p.cli.submitter import Terminal
from flamenco_p2p.cli.target import TargetNode, data_dir_option, target_node
from flamenco_p2p.common.errors import FarmError, InternalError, name_error
from flamenco_p2p.common.text import count_noun, is_or_has
from flamenco_p2p.common.units import size_text
from flamenco_p2p.config import DEFAULT_PORT, PREFIX, load_config, os_name
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.files.copy_folder import CopyFolder
from flamenco_p2p.files.output_folder import find_delivered
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.lookup import connected_node
from flamenco_p2p.library.results import wait_for_results
from flamenco_p2p.rules.doctor import run_checks
from flamenco_p2p.system.background import background
from flamenco_p2p.system.hardware import hardware
from flamenco_p2p.wire.files.transferred_files import MadeFile
from flamenco_p2p.wire.submissions import SubmissionWanted
from flamenco_p2p.worker.embedded import fetch_if_needed
from flamenco_p2p.worker.process import folder_of_this_process
from flamenco_p2p.worker.programs import BlenderRequirement, Programs, find_programs

FRAME_COUNT: Final = 3
PICTURE_SIZE: Final = (448, 252)  # of the example scene
LOG_LINES: Final = 40
NODE_LOG_LINES: Final = 150
_STEP_TIMEOUT_S: Final = 600.0  # the first start of Blender from a slow disk takes minutes
_LOG_FETCH_TIMEOUT_S: Final = 5.0


@click.command()
@click.option(
    "--report",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="File for the report. Default: a new file in the current folder.",
)
@click.option(
    "--with-node",
    is_flag=True,
    help="Also diagnose this machine's own node and its farm, and add the end of its log.",
)
@data_dir_option()
def selftest(*, report: Path | None, with_node: bool) -> None:
    """Test whether this machine can render, and write a report.

    A temporary node renders three frames; it is killed midway, restarts and finishes them. Then the
    doctor checks the machine. This takes a minute or two. The report is only written to a file, for
    you to send. The exit status is 1 if a test failed.
    """
    demo.stop_nodes_on_exit()
    with folder_of_this_process() as temporary:
        test = SelfTest(temporary, target_node().data_dir, target_node() if with_node else None)
        try:
            asyncio.run(test.run())
        finally:  # write a partial report after Ctrl+C, too
            private = find_redactions(test.report, temporary)
            _write_where_possible(render_report(test.report, private), report)
    if not test.report.passed:
        click.get_current_context().exit(1)


def _write_where_possible(text: str, chosen: Path | None) -> None:
    for path in _report_paths(chosen):
        try:
            path.write_text(text, encoding="utf-8")
        except OSError as error:
            print_note(f"The report cannot be written to {path}: {error.strerror}.")
        else:
            print_line(f"The report is in {path}")
            return
    print_line(text)


def _report_paths(chosen: Path | None) -> Iterator[Path]:
    name = f"flamenco-p2p-selftest-{clock.local_now():%Y-%m-%d-%H%M%S}.txt"
    yield (chosen or Path(name)).absolute()
    with suppress(RuntimeError):  # this user has no home folder
        yield Path.home() / name
    yield Path(tempfile.gettempdir()) / name


class SelfTest:
    """Runs all steps. `report` is valid at any time, also after a cancellation."""

    def __init__(self, folder: Path, data_dir: Path, own_node: TargetNode | None = None) -> None:
        """`folder`: a temporary folder. `data_dir`: the data folder of this machine's own node.

        `own_node`: that node, if the report covers it, too.
        """
        self.report = Report(covers_own_node=own_node is not None)
        self._folder = folder
        self._data_dir = data_dir
        self._own_node = own_node
        self._results = folder / "results"
        self._blenders: tuple[str, ...] = ()
        self._programs = Programs()
        self._node: demo.DemoNode | None = None
        self._job = JobProgress("", "")
        self._display = _RecordingDisplay()

    async def run(self) -> None:
        if self._own_node is not None:
            await self._add_log("Log of this machine's node", self._data_dir, NODE_LOG_LINES)
        try:
            can_render = await self._run_step("machine", self._inspect_machine)
            starts = await self._run_step("start", self._start)
            # Each step needs the one before.
            has_rendered = can_render and starts and await self._run_step("render", self._render)
            if has_rendered and await self._run_step("restart", self._restart):
                await self._run_step("results", self._check_results)
        finally:
            if self._node is not None:
                with demo.ignored_interrupts():
                    await self._node.shut_down()
        await self._run_step("doctor", self._ask_doctor)

    async def _run_step(self, name: StepName, work: Callable[[], Awaitable[str]]) -> bool:
        """The machine's step has no limit: it may fetch Blender, and its probes have their own."""
        print_note(f"{STEPS[name]}?")
        began_s = clock.steady_s()
        passed, remedy = False, ""
        try:
            async with asyncio.timeout(None if name == "machine" else _STEP_TIMEOUT_S):
                message = await work()
            passed = True
        except asyncio.CancelledError:
            seconds = clock.steady_s() - began_s
            self.report.steps.append(Step(name, False, seconds, "The test was interrupted."))
            await self._collect_logs()
            raise
        except TimeoutError:
            message = (
                f"This was not finished within {_STEP_TIMEOUT_S / 60:.0f} minutes. "
                f"{self._display.last_notice}"
            )
        except Exception as error:
            if (farm_error := find_farm_error(error)) is not None:
                message, remedy = farm_error.problem, farm_error.remedy
            else:
                message = f"flamenco-p2p has an internal error ({name_error(error)})."
                lines = "".join(traceback.format_exception(error)).splitlines()
                self.report.logs["Traceback"] = lines
        step = Step(name, passed, clock.steady_s() - began_s, message, remedy)
        self.report.steps.append(step)
        print_note(f"  {step}")
        if not passed and name != "doctor":
            await self._collect_logs()
        return passed

    async def _collect_logs(self) -> None:
        """Add the logs to the report, before the temporary folder is deleted."""
        logs = self.report.logs
        for failure in self._display.task_failures:
            logs[f"Log of the task {failure.task}"] = failure.log
        if self._node is None:
            return
        with suppress(FarmError, TimeoutError):  # the node may be what failed
            async with asyncio.timeout(_LOG_FETCH_TIMEOUT_S), self._target.connect() as farm:
                for task in () if self._job.is_finished else self._job.active_tasks():
                    lines = (
                        await farm.call(routes.FETCH_TASK_LOG_TAIL, task.id) or ""
                    ).splitlines()
                    logs[f"Log of the running task {task.name}"] = lines[-LOG_LINES:]
        logs["Output of the node"] = (await asyncio.to_thread(self._node.output_lines))[-LOG_LINES:]
        await self._add_log("Log of the node", self._node.data_dir, LOG_LINES)

    async def _add_log(self, title: str, data_dir: Path, line_count: int) -> None:
        log = data_dir / "logs" / "node.log"
        with suppress(OSError):  # the node may have stopped before it created one
            text = await asyncio.to_thread(log.read_text, "utf-8", "replace")
            self.report.logs[title] = text.splitlines()[-line_count:]

    async def _inspect_machine(self) -> str:
        facts = self.report.machine
        facts |= await asyncio.to_thread(_program_and_system)
        settings = await asyncio.to_thread(load_config, self._data_dir, os.environ, {})
        copies = await asyncio.to_thread(CopyFolder(self._data_dir).blenders)
        self._blenders = (*settings.config.blenders, *copies)
        facts |= await asyncio.to_thread(_hardware, self._folder)
        self._programs = await find_programs(self._blenders)
        scene = await asyncio.to_thread(_scene)
        requirement = BlenderRequirement(scene.saved_by, newer_allowed=True)
        with closing(StatusLine(quiet=False)) as status:
            if await fetch_if_needed(self._programs, requirement, status.show):
                self._programs = await find_programs(self._blenders)
        facts["Programs"] = " ".join(f"{each.rstrip('.')}." for each in self._programs.describe())
        return f"Found Blender {demo.require_blender(self._programs, requirement)}."

    async def _start(self) -> str:
        settings = {f"{PREFIX}BLENDERS": os.pathsep.join(self._blenders)} if self._blenders else {}
        self._node = await demo.DemoNode.start(
            "selftest", self._folder, "--solo", settings=settings
        )
        await self._node.wait_until_ready()
        return ""

    async def _render(self) -> str:
        """Submit a job with its own files, and wait until its first frame is rendered."""
        scene = await asyncio.to_thread(_scene)
        request = job_builder.JobRequest(
            holds=False,
            file=scene.path,
            job_type="simple-blender-render",
            settings={"frames": f"1-{FRAME_COUNT}", "render_output_root": str(self._results)},
        )
        submitter = await asyncio.to_thread(Terminal, self._target, quiet=True)
        async with job_builder.scene_in_blender(request, scene, self._programs) as open_scene:
            job = await submitter.build_job(request, open_scene)
        submission_request = SubmissionWanted(
            blendfile=str(scene.path),
            job=Raw(msgspec.json.encode(job)),
            way="peer",  # so that the farm records a checksum of each result
            output=str(self._results),
        )
        submission = await submitter.submit_files(submission_request, may_lack_files=False)
        self._job = JobProgress(submission.job_id or "", "The job")
        async with background(follow(self._target, self._job, self._display)):
            await wait_until_midway(self._job, lambda cells: "completed" in cells)
        return (
            "All frames are rendered." if self._is_completed() else "The first frame is rendered."
        )

    async def _restart(self) -> str:
        assert self._node is not None  # noqa: S101 -- it has rendered
        too_late = self._is_completed()
        await asyncio.to_thread(self._node.kill)
        await self._node.process.wait()
        await self._start()
        await follow(self._target, self._job, self._display)
        self._is_completed()
        return "The job was completed before the kill." if too_late else "The job is completed."

    async def _check_results(self) -> str:
        await wait_for_results(
            self._target, self._job.id, str(self._results), self._display.notice, print_note
        )
        async with connected_node(self._target) as farm:
            outputs = [one async for one in farm.made_files(self._job.id)]
            remarks = (await farm.call(routes.FETCH_JOB_DETAILS, self._job.id)).remarks
        problems = await asyncio.to_thread(find_result_errors, self._results, outputs)
        if problems:
            raise InternalError(" ".join((*problems, *remarks)))
        return f"{FRAME_COUNT} frames and a video, {size_text(sum(one.size for one in outputs))}."

    async def _ask_doctor(self) -> str:
        if self._own_node is None:
            facts, _ = await asyncio.to_thread(inspect_machine, self._data_dir, DEFAULT_PORT)
            self.report.findings = [each for each in run_checks(facts) if each.name != "node"]
        else:
            facts = await collect_facts(self._own_node, farm_only=False)
            self.report.findings = run_checks(facts)
            machines = filter(None, (facts.own_node, *facts.other_nodes))
            self.report.machine_names = [one.name for one in machines]
        for finding in self.report.findings:
            if finding.verdict == "problem":
                raise InternalError(finding.finding, remedy=finding.remedy)
        warnings = sum(each.verdict == "warning" for each in self.report.findings)
        return f"{count_noun(warnings, 'warning')}." if warnings else "No warnings."

    @property
    def _target(self) -> demo.AnyLiveNode:
        assert self._node is not None  # noqa: S101 -- asked after its start only
        return demo.AnyLiveNode(self._node.data_dir, nodes=(self._node,))

    def _is_completed(self) -> bool:
        """Return whether the job is completed. Raises `InternalError` if it ended otherwise."""
        if self._job.is_finished and self._job.status != "completed":
            why = "".join(one.headline() for one in self._display.task_failures[-1:])
            raise InternalError(f"The job {is_or_has(self._job.status)}. {why}".rstrip())
        return self._job.is_finished


class _RecordingDisplay(LineDisplay):
    """Prints progress, and keeps what the report needs."""

    def __init__(self) -> None:
        super().__init__()
        self.task_failures: list[TaskFailure] = []

    def task_failed(self, failure: TaskFailure) -> None:
        self.task_failures.append(failure)
        print_note(failure.headline())


def find_result_errors(folder: Path, outputs: Sequence[MadeFile]) -> list[str]:
    """Return a sentence for each result that is missing or incomplete. Blocks."""
    newest = {one.path: one for one in sorted(outputs, key=lambda one: one.at)}
    problems = [
        f"{path} is missing, or differs from the farm's record."
        for path, one in newest.items()
        if not find_delivered(folder, path, Blob(one.sha, one.size), os_name())
    ]
    frames = [folder / path for path in newest if path.endswith(".png")]
    problems += [
        f"{path.name} is not a complete image."
        for path in frames
        if demo.picture_size(path) != PICTURE_SIZE
    ]
    if len(frames) != FRAME_COUNT:
        problems.append(f"There are {len(frames)} frames instead of {FRAME_COUNT}.")
    videos = [folder / path for path in newest if path.endswith(".mp4")]
    problems += [
        f"{path.name} is not a complete video." for path in videos if not is_whole_video(path)
    ]
    if not videos:
        problems.append("There is no video.")
    return problems


def is_whole_video(path: Path) -> bool:
    """Return whether an MP4 file is complete. Blocks."""
    try:
        content = path.read_bytes()
    except OSError:
        return False
    parts, at = set(), 0
    while at + 8 <= len(content):
        length = int.from_bytes(content[at : at + 4], "big")
        parts.add(content[at + 4 : at + 8])
        at += max(8, length)
    return at == len(content) and {b"ftyp", b"moov", b"mdat"} <= parts


def _scene() -> job_builder.Scene:
    """Return the example scene. Raises `Refused`. Blocks."""
    return job_builder.Scene(*check_blend_file(example_scene()))


def _program_and_system() -> dict[str, str]:
    kind = "a download with its own Python" if is_standalone() else "a Python package"
    return {
        "flamenco-p2p": f"{__version__}, {kind}",
        "Python": f"{platform.python_implementation()} {platform.python_version()}",
        "System": platform.platform(),
    }


def _hardware(folder: Path) -> dict[str, str]:
    machine = hardware(folder)
    cards = [
        f"{card.name} ({size_text(card.memory_bytes)})" if card.memory_bytes else card.name
        for card in machine.graphics
    ]
    return {
        "System": f"{machine.system}, {platform.platform()}",
        "Processor": f"{machine.processor}, {machine.cores} cores",
        "Memory": size_text(machine.memory_bytes),
        "Free disk": f"{size_text(shutil.disk_usage(folder).free)} for temporary files",
        "Graphics": ", ".join(cards) or "none found",
    }
