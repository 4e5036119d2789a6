"""`demo`: renders an example scene on three local nodes, and kills their manager.

Each node is a process with its own data folder. They find each other by --join only, so they never
meet another farm. The job's files are not copied, so no frame has to be delivered by a node that
may be killed.
"""

import asyncio
import os
import shutil
import signal
import sys
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO, Final, Self

import click
import psutil
from PIL import Image

from flamenco_p2p import clock, routes
from flamenco_p2p.bundled_files import example_scene
from flamenco_p2p.cli.jobs.progress import Display, JobProgress, display
from flamenco_p2p.cli.jobs.watch import follow, wait_until_midway
from flamenco_p2p.cli.output import duration, print_json, print_line, print_note
from flamenco_p2p.cli.status_line import StatusLine
from flamenco_p2p.cli.submitter import Terminal
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, InternalError, Refused
from flamenco_p2p.common.machine.node_search import ADDRESS_FILE, data_folder_in, read_address
from flamenco_p2p.common.text import is_or_has
from flamenco_p2p.config import PREFIX
from flamenco_p2p.data_folder import mark_data_folder
from flamenco_p2p.distribution.blender_wheel import PYTHON_VARIABLE
from flamenco_p2p.distribution.installation import program_command
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.job_builder import JobRequest, Scene
from flamenco_p2p.library.submission import Submitted
from flamenco_p2p.rules.frames.frame_ranges import count_frames
from flamenco_p2p.wire.farm_info import Cluster
from flamenco_p2p.worker.embedded import fetch_if_needed
from flamenco_p2p.worker.process import folder_of_this_process
from flamenco_p2p.worker.programs import (
    LIBRARIES_DEBIAN,
    BlenderRequirement,
    NoBlender,
    Programs,
    find_programs,
    format_version,
)

NODE_COUNT: Final = 3
START_TIMEOUT_S: Final = 120.0  # a virus scanner may read each module first
FORMATION_TIMEOUT_S: Final = 30.0
ALL_VOTERS_TIMEOUT_S: Final = 8.0  # after that, two voters are enough to survive the kill
STOP_TIMEOUT_S: Final = 5.0
_POLL_INTERVAL_S: Final = 0.05
# If the killed node was rendering, its task is requeued sooner than by default.
_SETTINGS: Final = {f"{PREFIX}WORKER_TIMEOUT_S": "10"}
_OUTPUT: Final = "output.txt"


@dataclass(frozen=True, slots=True)
class Result:
    """What `--json` prints. Paths are absolute. `takeover`: null if no manager was killed."""

    status: str
    blender: str
    folder: str
    frames: list[str]
    video: str | None
    seconds: float
    takeover: Takeover | None


@click.command()
@click.option(
    "--keep",
    type=click.Path(file_okay=False, path_type=Path),
    default=Path("flamenco-demo"),
    show_default=True,
    help="Folder for the frames and the video.",
)
@click.option("--frames", default="1-16", show_default=True, help="Frames to render.")
@click.option("--json", "as_json", is_flag=True, help="Print the result as JSON.")
def demo(*, keep: Path, frames: str, as_json: bool) -> None:
    """Render an example scene on a temporary farm that survives a crash.

    Three nodes run on this machine for a minute. Their manager is killed while they render, and the
    other two finish the job. Only the frames and the video are kept.
    """
    stop_nodes_on_exit()
    request = JobRequest(
        file=example_scene(),
        job_type="simple-blender-render",
        settings={
            "frames": frames,
            "chunk_size": "2",  # starting Blender takes longer than rendering one frame
            "render_output_root": str(keep.absolute()),
        },
    )
    scene = job_builder.check_request(request)
    assert scene is not None  # noqa: S101 -- the request has a file
    started_s = clock.steady_s()
    programs, blender = asyncio.run(programs_for_scene(scene))
    print_note(f"Blender: {blender}")
    with folder_of_this_process() as temporary:
        ended = asyncio.run(_run_demo(temporary, request, scene, programs, quiet=as_json))
    status, folder, takeover = ended
    result = Result(
        status=status,
        blender=blender,
        folder=str(folder),
        frames=sorted(str(path) for path in folder.glob("*.png") if picture_size(path)),
        video=next((str(path) for path in folder.glob("*.mp4") if path.stat().st_size), None),
        seconds=round(clock.steady_s() - started_s, 1),
        takeover=takeover,
    )
    if as_json:
        print_json(result)
    if status != "completed":
        print_note(f"The demo's job {is_or_has(status)}.")
        click.get_current_context().exit(1)
    missing = "" if result.video else "the video is missing"
    if len(result.frames) != count_frames(frames):
        missing = f"only {len(result.frames)} of {count_frames(frames)} frames are complete"
    if missing:
        raise InternalError(f"The job is completed, but {missing}.", remedy=f"Look at {folder}.")
    if not as_json:
        print_line(f"Done in {duration(result.seconds)}. The demo farm is removed. Its results:")
        print_line(f"  {len(result.frames)} frames  {result.folder}")
        print_line(f"  video      {result.video}")
        print_line("Start a node with `flamenco-p2p`, then submit your own scene:")
        print_line("  flamenco-p2p submit FILE.blend --wait")


async def _run_demo(
    folder: Path, request: JobRequest, scene: Scene, programs: Programs, *, quiet: bool
) -> tuple[str, Path, Takeover | None]:
    """Run a farm until it has rendered one job; return the job's status and output folder."""
    async with demo_farm(folder) as farm:
        manager = await farm.manager()
        print_note(f"The demo farm has {len(farm.nodes)} nodes. Its manager is {manager.name}.")
        submitter = await asyncio.to_thread(Terminal, farm.target, quiet=True)
        async with job_builder.scene_in_blender(request, scene, programs) as open_scene:
            job = await submitter.build_job(request, open_scene)
        submitted = Submitted(await submitter.send_job(job))
        output = Path(submitted.folder)
        print_note(f"Frames and video go to {output}")
        progress = JobProgress(submitted.job.id, submitted.job.name)
        with display(quiet=quiet) as screen:
            async with asyncio.TaskGroup() as group:
                kill = group.create_task(_kill_manager(farm, progress, screen))
                await follow(farm.target, progress, screen)
    return progress.status, output, kill.result()


async def _kill_manager(farm: DemoFarm, job: JobProgress, screen: Display) -> Takeover | None:
    """Kill the manager once a quarter is rendered; return which node replaced it, if in time."""
    await wait_until_midway(job, lambda cells: cells.count("completed") >= len(cells) // 4)
    if job.is_finished:
        return None
    manager = await farm.manager()
    screen.message(f"Killing the manager, {manager.name} (process {manager.process.pid}).")
    killed_s = clock.steady_s()
    await asyncio.to_thread(manager.kill)
    await manager.process.wait()
    takeover = await farm.wait_for_successor(manager, killed_s)
    screen.message(
        f"{takeover.manager} became manager after {takeover.seconds:.1f} s. The job continues."
    )
    return takeover


def picture_size(path: Path) -> tuple[int, int] | None:
    """Return the width and height of an image; None if it is incomplete."""
    try:
        with Image.open(path) as image:
            image.load()
            return image.size
    except OSError, SyntaxError:  # `SyntaxError`: a PNG that is cut off at certain places
        return None


def stop_nodes_on_exit() -> None:
    """Exit as after Ctrl+C on SIGINT and SIGTERM, so that the nodes are stopped."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))


@dataclass(eq=False, slots=True)
class DemoNode:
    name: str
    data_dir: Path
    process: asyncio.subprocess.Process

    @classmethod
    async def start(
        cls, name: str, folder: Path, *options: str, settings: Mapping[str, str] = {}
    ) -> Self:
        """Start or restart a node. `settings`: further environment variables."""
        data_dir = await asyncio.to_thread(data_folder_in, folder / name)
        environ = {
            key: text
            for key, text in os.environ.items()
            if key == PYTHON_VARIABLE or not key.startswith(PREFIX)
        }
        with await asyncio.to_thread(_open_output, data_dir) as output:
            process = await asyncio.create_subprocess_exec(
                *program_command(),
                *("--data-dir", str(data_dir), "--name", name, "--farm", "Demo"),
                *("--host", "127.0.0.1", "--port", "0", "--no-discovery", *options),
                "--until-input-ends",
                stdin=asyncio.subprocess.PIPE,  # ends with the demo, even if that is killed
                stdout=output,
                stderr=asyncio.subprocess.STDOUT,
                start_new_session=True,  # Ctrl+C reaches only the demo, which stops its nodes
                env={**environ, **_SETTINGS, **settings},
            )
        return cls(name, data_dir, process)

    @property
    def alive(self) -> bool:
        return self.process.returncode is None

    async def wait_until_ready(self) -> str:
        """Return its address once it serves. Raises `InternalError` if it does not start."""
        with suppress(TimeoutError):
            async with asyncio.timeout(START_TIMEOUT_S):
                while self.alive:
                    if (url := await asyncio.to_thread(read_address, self.data_dir)) is not None:
                        return url
                    await asyncio.sleep(_POLL_INTERVAL_S)
        lines = await asyncio.to_thread(self.output_lines) or ["it printed nothing."]
        raise InternalError(f"The node {self.name} did not start: {lines[-1]}")

    def kill(self) -> None:
        """Kill the node and its child processes at once, as a power cut would. Blocks."""
        with suppress(psutil.Error):
            node = psutil.Process(self.process.pid)
            for process in (*node.children(recursive=True), node):
                with suppress(psutil.Error):
                    process.kill()

    async def shut_down(self) -> None:
        if self.alive and sys.platform != "win32":  # there, Blender would keep running
            with suppress(ProcessLookupError):
                self.process.terminate()
            with suppress(TimeoutError):
                await asyncio.wait_for(self.process.wait(), STOP_TIMEOUT_S)
        if self.alive:
            await asyncio.to_thread(self.kill)
        await self.process.wait()

    def output_lines(self) -> list[str]:
        """Return the lines that the node has printed. Blocks."""
        lines = (self.data_dir / _OUTPUT).read_text("utf-8", "replace").split("\n")
        return [line for line in lines if line.strip()]


def _open_output(data_dir: Path) -> BinaryIO:
    """Prepare the data folder for a start: a killed node leaves its address there. Blocks."""
    data_dir.mkdir(exist_ok=True)
    mark_data_folder(data_dir)
    (data_dir / ADDRESS_FILE).unlink(missing_ok=True)
    return (data_dir / _OUTPUT).open("ab")


class AnyLiveNode(TargetNode, frozen=True, kw_only=True):
    """One of the nodes that run, so that a client survives the loss of any node."""

    nodes: tuple[DemoNode, ...]

    def answering_folder(self) -> Path:
        node = next((node for node in reversed(self.nodes) if node.alive), self.nodes[0])
        return node.data_dir


@dataclass(frozen=True, slots=True)
class Takeover:
    killed: str
    manager: str  # the new one
    seconds: float  # without a manager


class DemoFarm:
    def __init__(self, nodes: Sequence[DemoNode]) -> None:
        self.nodes = tuple(nodes)
        self.target = AnyLiveNode(nodes[0].data_dir, nodes=self.nodes)

    async def manager(self) -> DemoNode:
        """Return the manager once all nodes are members. Raises `InternalError`."""
        began_s = clock.steady_s()
        while (waited_s := clock.steady_s() - began_s) < FORMATION_TIMEOUT_S:
            cluster = await self._cluster()
            if cluster is not None and cluster.manager is not None:
                online = sum(node.online for node in cluster.nodes)
                voters = len(cluster.voters)
                if online == NODE_COUNT and (
                    voters == NODE_COUNT or (voters > 1 and waited_s > ALL_VOTERS_TIMEOUT_S)
                ):
                    return next(node for node in self.nodes if node.name == cluster.manager.name)
            if dead := [node.name for node in self.nodes if not node.alive]:
                raise InternalError(f"The demo's node {dead[0]} has stopped unexpectedly.")
            await asyncio.sleep(_POLL_INTERVAL_S)
        raise InternalError(
            f"The demo's nodes did not become one farm within {FORMATION_TIMEOUT_S:.0f} s.",
            remedy="Look for the cause with `flamenco-p2p doctor`.",
        )

    async def wait_for_successor(self, killed: DemoNode, since_s: float) -> Takeover:
        while True:
            cluster = await self._cluster()
            if cluster and (manager := cluster.manager) and manager.name != killed.name:
                return Takeover(killed.name, manager.name, round(clock.steady_s() - since_s, 2))
            await asyncio.sleep(_POLL_INTERVAL_S)

    async def _cluster(self) -> Cluster | None:
        try:
            async with FarmClient(await asyncio.to_thread(self.target.url)) as farm:
                return await farm.call(routes.GET_CLUSTER)
        except FarmError:
            return None


@asynccontextmanager
async def demo_farm(folder: Path) -> AsyncIterator[DemoFarm]:
    """Run three nodes, of which two render. Raises `InternalError` if one does not start."""
    nodes: list[DemoNode] = []
    try:
        nodes.append(await DemoNode.start("demo-1", folder, "--no-worker"))
        first = (await nodes[0].wait_until_ready()).removeprefix("http://").rstrip("/")
        for number in range(2, NODE_COUNT + 1):
            # One by one: only nodes in the list are stopped at the end.
            node = await DemoNode.start(f"demo-{number}", folder, "--join", first)
            nodes.append(node)
        for node in nodes:
            await node.wait_until_ready()
        yield DemoFarm(nodes)
    finally:
        with ignored_interrupts():
            async with asyncio.TaskGroup() as group:
                for node in nodes:
                    group.create_task(node.shut_down())


@contextmanager
def ignored_interrupts() -> Iterator[None]:
    """For the seconds in which nodes stop: `timeout` signals twice, and people repeat Ctrl+C."""
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


async def programs_for_scene(scene: Scene) -> tuple[Programs, str]:
    """Return this machine's programs, and which Blender fits the scene. Raises `Refused`.

    As root, this installs missing system libraries with apt-get. A node never does.
    """
    requirement = BlenderRequirement(scene.saved_by, newer_allowed=True)
    programs = await find_programs()
    with closing(StatusLine(quiet=False)) as status:
        if await fetch_if_needed(programs, requirement, status.show):
            programs = await find_programs()
    lacks_blender = isinstance(programs.choose_blender(requirement), NoBlender)
    is_root = sys.platform != "win32" and os.geteuid() == 0
    apt_get = await asyncio.to_thread(shutil.which, "apt-get")
    if lacks_blender and programs.libraries_missing and is_root and apt_get:
        await _install_libraries()
        programs = await find_programs()
    return programs, require_blender(programs, requirement)


def require_blender(programs: Programs, requirement: BlenderRequirement) -> str:
    """Return a description of the Blender to use. Raises `Refused` if there is none."""
    choice = programs.choose_blender(requirement)
    if isinstance(choice, NoBlender):
        raise Refused(choice.reason)
    return f"{format_version(choice.version)} ({choice.kind}), {choice.path}"


async def _install_libraries() -> None:
    line = f"apt-get install -y {LIBRARIES_DEBIAN}"
    print_note(f"The embedded Blender needs more system libraries. Installing them: {line}")
    await _apt_get("update")  # if this fails, the present package lists may suffice
    status, last_line = await _apt_get(*line.split()[1:])
    if status != 0:
        raise Refused(
            f"The system libraries could not be installed: {last_line}",
            remedy=f"Run `apt-get update && {line}` yourself, then start the demo again.",
        )


async def _apt_get(*arguments: str) -> tuple[int | None, str]:
    """Run apt-get; return its exit status and last line."""
    process = await asyncio.create_subprocess_exec(
        "apt-get",
        *arguments,
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        env={**os.environ, "DEBIAN_FRONTEND": "noninteractive"},
    )
    lines = (await process.communicate())[0].decode("utf-8", "replace").split("\n")
    return process.returncode, next((line for line in reversed(lines) if line.strip()), "nothing")
