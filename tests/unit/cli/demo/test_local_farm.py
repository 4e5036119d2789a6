"""The nodes of the demo."""

import asyncio
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import psutil
import pytest

from flamenco_p2p.cli import demo as local_farm
from flamenco_p2p.cli.demo import AnyLiveNode, DemoNode
from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.common.machine.node_search import ADDRESS_FILE

WITHIN_S = 30.0


def node(folder: Path, number: int, *, ended: bool = False) -> DemoNode:
    data_dir = folder / f"demo-{number}"
    data_dir.mkdir()
    (data_dir / ADDRESS_FILE).write_text(f"http://127.0.0.1:{number}", encoding="utf-8")
    process = cast("object", SimpleNamespace(returncode=-9 if ended else None))
    return DemoNode(f"demo-{number}", data_dir, process)  # type: ignore[arg-type]


def test_clients_use_the_last_node_that_runs(tmp_path: Path) -> None:
    nodes = (node(tmp_path, 1), node(tmp_path, 2), node(tmp_path, 3, ended=True))
    assert AnyLiveNode(nodes[0].data_dir, nodes=nodes).url() == "http://127.0.0.1:2"


async def test_a_node_that_does_not_start_reports_the_reason(tmp_path: Path) -> None:
    made = await DemoNode.start("demo-1", tmp_path, "--join", "no host")
    with pytest.raises(InternalError, match="no host"):
        await made.wait_until_ready()
    await made.shut_down()
    assert not made.alive


START_NODE = """
import asyncio, sys
from pathlib import Path
from flamenco_p2p.cli.demo import DemoNode

async def main():
    node = await DemoNode.start("demo-1", Path(sys.argv[1]), "--no-worker", "--solo")
    await node.wait_until_ready()
    print(node.process.pid, flush=True)
    await asyncio.Event().wait()

asyncio.run(main())
"""


def test_the_nodes_end_with_a_demo_that_is_killed(tmp_path: Path) -> None:
    command = [sys.executable, "-c", START_NODE, str(tmp_path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as demo:
        assert demo.stdout is not None
        started = psutil.Process(int(demo.stdout.readline()))
        demo.kill()
    try:
        started.wait(WITHIN_S)
    finally:
        with suppress(psutil.NoSuchProcess):
            started.kill()


@pytest.mark.posix
async def test_a_node_that_does_not_stop_in_time_is_killed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(local_farm, "STOP_TIMEOUT_S", 0.05)
    sleeping = await asyncio.create_subprocess_exec("sh", "-c", "trap '' TERM; echo; exec sleep 60",
                                                    stdout=asyncio.subprocess.PIPE)  # fmt: skip
    assert sleeping.stdout is not None
    await sleeping.stdout.readline()  # it ignores the signal now
    await DemoNode("demo-1", tmp_path, sleeping).shut_down()
    assert sleeping.returncode == -signal.SIGKILL


INTERRUPT_TWICE = """
import asyncio, signal
from pathlib import Path
from flamenco_p2p.cli import demo as local_farm

class Node:
    data_dir = Path()

    async def wait_until_ready(self):
        return "http://127.0.0.1:1"

    async def shut_down(self):
        signal.raise_signal(signal.SIGINT)
        await asyncio.sleep(0.01)
        print("stopped")

async def start(*_, **__):
    return Node()

async def main():
    async with local_farm.demo_farm(Path()):
        signal.raise_signal(signal.SIGINT)
        await asyncio.sleep(60)

local_farm.stop_nodes_on_exit()
local_farm.DemoNode.start = start
asyncio.run(main())
"""


def test_a_second_interrupt_does_not_keep_nodes_running() -> None:
    command = [sys.executable, "-c", INTERRUPT_TWICE]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=WITHIN_S, check=False)
    assert ended.stdout.split() == ["stopped"] * local_farm.NODE_COUNT
