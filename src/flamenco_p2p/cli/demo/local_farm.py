"""Runs nodes on this machine for the demo and the self-test, and kills one of them.

Each node is a process with its own data folder. The nodes find each other by --join only, so they
never meet another farm.
"""

from __future__ import annotations

import asyncio
import os
import shutil
import signal
import sys
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType
from typing import BinaryIO, Final, Self

import psutil

from flamenco_p2p import clock
from flamenco_p2p.bundled_files import is_standalone
from flamenco_p2p.cli.farm_requests import AnyJson
from flamenco_p2p.cli.output import print_note
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.distribution.installation import program_command
from flamenco_p2p.farm.errors import FarmError, InternalError, Refused
from flamenco_p2p.library.job_builder import Scene
from flamenco_p2p.system.node_search import ADDRESS_FILE, read_address
from flamenco_p2p.worker.programs import (
    LIBRARIES_DEBIAN,
    BlenderRequirement,
    NoBlender,
    Programs,
    find_programs,
)

NODE_COUNT: Final = 3
START_TIMEOUT_S: Final = 120.0  # a virus scanner may read each module first
FORMATION_TIMEOUT_S: Final = 30.0
ALL_VOTERS_TIMEOUT_S: Final = (
    8.0  # until all three vote; two voters survive the loss of a third node
)
STOP_TIMEOUT_S: Final = 5.0
_POLL_INTERVAL_S: Final = 0.05
_LOCALHOST: Final = "127.0.0.1"
_PREFIX: Final = "FLAMENCO_P2P_"
# If the killed node was rendering, its task is requeued sooner than by default.
_SETTINGS: Final = {f"{_PREFIX}WORKER_TIMEOUT_S": "10"}
_OUTPUT: Final = "output.txt"


def stop_nodes_on_exit() -> None:
    """Exit as after Ctrl+C on SIGINT and SIGTERM, so that the nodes are stopped."""
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))


@dataclass(eq=False, slots=True)
class DemoNode:
    """A node's process and data folder."""

    name: str
    data_dir: Path
    process: asyncio.subprocess.Process

    @classmethod
    async def start(
        cls,
        name: str,
        folder: Path,
        *options: str,
        settings: Mapping[str, str] = MappingProxyType({}),
    ) -> Self:
        """Start or restart a node; it serves after a second or two.

        `settings`: further environment variables.
        """
        data_dir = folder / name
        environ = {key: text for key, text in os.environ.items() if not key.startswith(_PREFIX)}
        with await asyncio.to_thread(_open_output, data_dir) as output:
            process = await asyncio.create_subprocess_exec(
                *program_command(),
                *("--data-dir", str(data_dir), "--name", name, "--farm", "Demo"),
                *("--host", _LOCALHOST, "--port", "0", "--no-discovery", *options),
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
        """Whether the process runs."""
        return self.process.returncode is None

    async def wait_until_ready(self) -> str:
        """Return its address once it serves. Raises `InternalError` if it does not start."""
        with suppress(TimeoutError):
            async with asyncio.timeout(START_TIMEOUT_S):
                while self.alive:
                    if (url := await asyncio.to_thread(read_address, self.data_dir)) is not None:
                        return url
                    await asyncio.sleep(_POLL_INTERVAL_S)
        raise InternalError(
            f"The node {self.name} did not start: {await asyncio.to_thread(self._last_line)}"
        )

    def kill(self) -> None:
        """Kill the node and its child processes at once, as a power cut would. Blocks."""
        with suppress(psutil.Error):
            node = psutil.Process(self.process.pid)
            for process in (*node.children(recursive=True), node):
                with suppress(psutil.Error):
                    process.kill()

    async def shut_down(self) -> None:
        """Ask the node to stop; kill it if it does not."""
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

    def _last_line(self) -> str:
        return next(reversed(self.output_lines()), "it printed nothing.")


def _open_output(data_dir: Path) -> BinaryIO:
    """Prepare the data folder for a start: a killed node leaves its address there. Blocks."""
    data_dir.mkdir(exist_ok=True)
    (data_dir / ADDRESS_FILE).unlink(missing_ok=True)
    return (data_dir / _OUTPUT).open("ab")


class AnyLiveNode(TargetNode, frozen=True, kw_only=True):
    """One of the nodes that run, so that a client survives the loss of any node."""

    nodes: tuple[DemoNode, ...]

    def answering_folder(self) -> Path:
        """Return the data folder of the last node that runs, or else of the first node."""
        node = next((node for node in reversed(self.nodes) if node.alive), self.nodes[0])
        return node.data_dir


@dataclass(frozen=True, slots=True)
class Takeover:
    """The killed manager, the new one, and the seconds without a manager."""

    killed: str
    manager: str
    seconds: float


class DemoFarm:
    """The three nodes of the demo."""

    def __init__(self, nodes: Sequence[DemoNode]) -> None:
        self.nodes = tuple(nodes)
        self.target = AnyLiveNode(nodes[0].data_dir, nodes=self.nodes)

    async def wait_until_formed(self) -> AnyJson:
        """Return the farm's status once all nodes are members. Raises `InternalError`."""
        began_s = clock.steady_s()
        while (waited_s := clock.steady_s() - began_s) < FORMATION_TIMEOUT_S:
            cluster = await self._cluster()
            if cluster is not None and cluster["manager"] is not None:
                online = sum(node["online"] for node in cluster["nodes"])
                voters = len(cluster["voters"])
                if online == NODE_COUNT and (
                    voters == NODE_COUNT or (voters > 1 and waited_s > ALL_VOTERS_TIMEOUT_S)
                ):
                    return cluster
            self._require_alive()
            await asyncio.sleep(_POLL_INTERVAL_S)
        raise InternalError(
            f"The demo's nodes did not become one farm within {FORMATION_TIMEOUT_S:.0f} s.",
            remedy="Look for the cause with `flamenco-p2p doctor`.",
        )

    async def manager(self) -> DemoNode:
        """Return the present manager. Raises `InternalError` if there is none for long."""
        name = (await self.wait_until_formed())["manager"]["name"]
        return next(node for node in self.nodes if node.name == name)

    async def wait_for_successor(self, killed: DemoNode, since_s: float) -> Takeover:
        """Return the takeover once another node is the manager."""
        while True:
            cluster = await self._cluster()
            manager = None if cluster is None else cluster["manager"]
            if manager is not None and manager["name"] != killed.name:
                seconds = round(clock.steady_s() - since_s, 2)
                return Takeover(killed.name, manager["name"], seconds)
            await asyncio.sleep(_POLL_INTERVAL_S)

    async def _cluster(self) -> AnyJson | None:
        try:
            async with FarmClient(await asyncio.to_thread(self.target.url)) as farm:
                return await farm.cluster()
        except FarmError:
            return None

    def _require_alive(self) -> None:
        for node in self.nodes:
            if not node.alive:
                raise InternalError(f"The demo's node {node.name} has stopped unexpectedly.")


@asynccontextmanager
async def demo_farm(folder: Path) -> AsyncIterator[DemoFarm]:
    """Run three nodes in folders below `folder` while the context lasts; two of them render.

    Raises `InternalError` if one does not start.
    """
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
    """Let nothing interrupt the end of the nodes, which takes seconds at most.

    `timeout` sends its signal twice, and people press Ctrl+C again.
    """
    before = signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        yield
    finally:
        signal.signal(signal.SIGINT, before)


# --- Finds the programs that the demo and the self-test need.
# As root, missing system libraries are installed with apt-get. A node never does this: it starts
# without any program, and reports what is missing.

_HOW_TO_GET_BLENDER: Final = (
    f"Or install Blender as a Python package: `{sys.executable} -m pip install bpy` "
    "(for Python 3.11 and 3.13)."
)


async def programs_for_scene(scene: Scene) -> tuple[Programs, str]:
    """Return this machine's programs, and a description of the Blender that fits the scene.

    Raises `Refused` if there is none.
    """
    requirement = BlenderRequirement(scene.saved_by, newer_allowed=True)
    programs = await find_programs()
    choice = programs.choose_blender(requirement)
    if (
        isinstance(choice, NoBlender)
        and programs.libraries_missing
        and await asyncio.to_thread(_can_install_libraries)
    ):
        await _install_libraries()
        programs = await find_programs()
    return programs, await require_blender(programs, requirement)


async def require_blender(programs: Programs, requirement: BlenderRequirement) -> str:
    """Return a description of the Blender to use. Raises `Refused` if there is none."""
    choice = programs.choose_blender(requirement)
    if isinstance(choice, NoBlender):
        installable = not (programs.libraries_missing or await asyncio.to_thread(is_standalone))
        raise Refused(choice.reason, remedy=_HOW_TO_GET_BLENDER if installable else "")
    return f"{'.'.join(map(str, choice.version))} ({choice.kind}), {choice.path}"


def _can_install_libraries() -> bool:
    root = sys.platform != "win32" and os.geteuid() == 0
    return root and shutil.which("apt-get") is not None


async def _install_libraries() -> None:
    """Install the libraries that the embedded Blender needs. Raises `Refused` if that fails."""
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
