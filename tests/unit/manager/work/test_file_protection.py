"""While the manager is older, one newer node protects people's files in its place."""

from collections.abc import AsyncIterator
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p import __version__
from flamenco_p2p.clock import fresh_attempt_id
from flamenco_p2p.farm.cluster import NodeRole, NodeView
from flamenco_p2p.farm.ids import JobId, NodeId
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.rules.jobs.overwritten_files import stand_in
from flamenco_p2p.system.background import background
from tests.unit.integrations.notifying_node import until
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm


def node(number: int, version: str, role: NodeRole = "voter", *, online: bool = True) -> NodeView:
    id_ = NodeId(bytes([number]) * 16)
    return NodeView(id=id_, name=str(number), version=version, role=role, online=online)


@pytest.mark.parametrize(
    ("manager", "expected"), [("0.4.0", node(4, "").id), ("0.5.0", None), ("0.10.1", None)]
)
def test_the_first_able_node_stands_in_for_an_older_manager(manager, expected) -> None:
    unable = node(1, "0.4.0"), node(2, "0.5.0", online=False), node(3, "0.5.0", "guest")
    able = node(4, "0.5.0"), node(5, "0.5.0")
    assert stand_in([*unable, *able, node(6, manager, "leader")]) == expected


@pytest.fixture
def nas(tmp_path: Path) -> Path:
    (folder := tmp_path / "nas").mkdir()
    for name in ("0001.png", "0002.png"):
        (folder / name).write_text("painted")
    return folder


@pytest.fixture
async def member(tmp_path: Path, nas: Path) -> AsyncIterator[SmallFarm]:
    own = node(2, __version__)
    async with small_farm(tmp_path / "node", node=own.id) as farm:
        farm.nodes += node(1, "0.4.0", "leader"), own
        await farm.set(shared_storage_path=str(nas))
        yield farm


async def two_frames(farm: SmallFarm, nas: Path) -> JobId:
    def frame(number: str) -> Task:
        parameters = {"args": ["-o", f"{nas}/####", "-f", number]}
        command = {"name": "blender-render", "parameters": parameters}
        return Task(commands=msgspec.json.encode([command]))

    return await farm.job(frame("1"), frame("2"), settings=b'{"format": "PNG"}')


async def until_both_are_copied(farm: SmallFarm, nas: Path) -> None:
    async with background(*(work() for work in farm.manager.work)):
        await until(lambda: [one.read_text() for one in nas.glob("*.old")] == ["painted"] * 2)


async def test_an_assigned_frame_and_the_next_one_are_copied(member: SmallFarm, nas: Path) -> None:
    job = await two_frames(member, nas)
    worker = await member.worker(software="flamenco-p2p 0.4.0")
    await member.management.stop_managing()
    assigned = AssignTask(job=job, task=1, worker=worker, attempt=fresh_attempt_id())
    await member.replica.propose(assigned)
    await until_both_are_copied(member, nas)


async def test_the_first_frames_are_copied_once_a_job_may_run(member: SmallFarm, nas: Path) -> None:
    await member.worker(software="flamenco-p2p 0.4.0")
    await member.management.stop_managing()
    await two_frames(member, nas)
    await until_both_are_copied(member, nas)
