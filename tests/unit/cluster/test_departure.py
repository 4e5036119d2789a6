"""A node leaves its farm only if the other members have all data."""

import asyncio
from pathlib import Path
from types import SimpleNamespace

import pytest

from flamenco_p2p.cluster import upkeep as departure_module
from flamenco_p2p.cluster.membership import Membership
from flamenco_p2p.cluster.persistence.recovery import LEFT_FARM_MARK
from flamenco_p2p.cluster.upkeep import Departure
from flamenco_p2p.common.errors import FarmError, NodeRestarting, TemporarilyUnavailable
from flamenco_p2p.common.machine.node_search import LEFT_FARMS_FILE
from flamenco_p2p.config import Config
from flamenco_p2p.data_folder import Identity
from flamenco_p2p.farm.ids import FarmId
from flamenco_p2p.raft import voter_selection
from tests.unit.cluster.replicas import Member, Network, alone, node_id, up

FARM = FarmId(b"the farm" * 2)


@pytest.fixture(autouse=True)
def _vote_soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make new members voters almost at once."""
    monkeypatch.setattr(voter_selection, "STABLE_BEFORE_VOTING_S", 0.2)


class LeavingMember:
    """A member with its `Departure`, whose files for the next start are in `folder`."""

    def __init__(self, member: Member, folder: Path) -> None:
        self.errors: list[FarmError] = []
        self.goodbyes = 0
        self.folder = folder
        self.membership = membership = Membership(
            Config(host="127.0.0.1"), Identity(member.id, b""), member.replica, folder, lambda: 0
        )
        membership.farms = {FARM: "Paper"}
        membership.nodes = {node_id(number): ("", b"") for number in (1, 2)}
        membership.transport = SimpleNamespace(
            peers=SimpleNamespace(all_connections=list),
            connected=lambda: member.network.members.keys() - {member.id},
            retry_rejected=lambda: None,
        )
        self.departure = Departure(membership, self.errors.append)
        member.on_status_changed = self.departure.notify_status

    async def say_goodbye(self) -> None:
        """Count the calls."""
        self.goodbyes += 1

    def saved_files(self) -> set[str]:
        """Return the names of the files for the next start."""
        return {path.name for path in self.folder.iterdir()}


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """An empty folder."""
    folder = tmp_path / "memory"
    folder.mkdir()
    return folder


async def test_leaving_removes_the_node_from_the_voters(tmp_path: Path, folder: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2) as b:
        await network.voters(2)
        leaving_member = LeavingMember(b, folder)
        await leaving_member.departure.leave_farm(leaving_member.say_goodbye)
        assert leaving_member.saved_files() == {LEFT_FARM_MARK, LEFT_FARMS_FILE}
        assert [type(reason) for reason in leaving_member.errors] == [NodeRestarting]
        assert leaving_member.goodbyes == 1
        await network.voters(1)


async def test_leaving_waits_for_a_manager_that_is_slow_for_some_seconds(
    tmp_path: Path, folder: Path
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        await network.voters(2)
        network.cut.add(a.id)
        asyncio.get_running_loop().call_later(3, network.cut.clear)
        leaving_member = LeavingMember(b, folder)
        await leaving_member.departure.leave_farm(leaving_member.say_goodbye)
        assert leaving_member.saved_files() == {LEFT_FARM_MARK, LEFT_FARMS_FILE}


async def test_another_node_manages_after_handing_over(tmp_path: Path, folder: Path) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2):
        leader = await network.voters(2)
        await LeavingMember(leader, folder).departure.hand_over()
        assert await network.voters(2) is not leader


async def test_the_only_member_cannot_leave(tmp_path: Path, folder: Path) -> None:
    async with alone(tmp_path / "a") as a:
        leaving_member = LeavingMember(a, folder)
        with pytest.raises(TemporarilyUnavailable):
            await leaving_member.departure.leave_farm(leaving_member.say_goodbye)
        assert leaving_member.saved_files() == set()
        assert leaving_member.errors == []


async def test_a_failed_departure_is_cancelled(
    tmp_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(departure_module, "FINAL_LEAVE_TIMEOUT_S", 0.1)
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        leader = await network.voters(2)
        network.cut |= {a.id, b.id}
        leaving_member = LeavingMember(leader, folder)
        with pytest.raises(TemporarilyUnavailable):
            await leaving_member.departure.leave_farm(leaving_member.say_goodbye)
        assert not leader.replica.members()[0].leaving


async def test_a_node_that_cannot_save_its_departure_stays_a_member(
    tmp_path: Path,
) -> None:
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2) as b:
        await network.voters(2)
        leaving_member = LeavingMember(b, tmp_path / "no such folder")
        with pytest.raises(OSError, match="left-farms"):
            await leaving_member.departure.leave_farm(leaving_member.say_goodbye)
        await network.voters(2)
        assert leaving_member.errors == []


async def test_the_node_rejoins_after_a_cancelled_shutdown(
    tmp_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(departure_module, "SHUTDOWN_CANCELLED_AFTER_S", 0.0)
    network = Network()
    async with up(network, tmp_path / "a", 1), up(network, tmp_path / "b", 2) as b:
        await network.voters(2)
        await LeavingMember(b, folder).departure.before_shutdown()
        assert b.replica.status.has_left
        await network.until(lambda: not b.replica.status.has_left or None)
        await network.voters(2)


async def test_the_node_rejoins_after_sleep(
    tmp_path: Path, folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(departure_module, "FINAL_LEAVE_TIMEOUT_S", 0.1)
    network = Network()
    async with up(network, tmp_path / "a", 1) as a, up(network, tmp_path / "b", 2) as b:
        await network.voters(2)
        leaving_member = LeavingMember(b, folder)
        await leaving_member.departure.before_sleep()
        assert b.replica.status.has_left
        leaving_member.departure.cancel_leave()
        await network.voters(2)
        network.cut.add(a.id)
        with pytest.raises(TemporarilyUnavailable):
            await leaving_member.departure.leave_farm(leaving_member.say_goodbye)
