"""A new version judges itself; the supervisor only reads `has_joined`."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p import routes
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.cluster.network.admission import HandshakeFailed, PeerAdmission
from flamenco_p2p.farm.software import Build, UpdateOrder
from flamenco_p2p.features.software import updater, updates
from flamenco_p2p.features.software.updates import Canary, UpdateState
from flamenco_p2p.wire.cluster.peer_protocol import CloseCode, Greeting
from tests.integration.farm.nodes import node
from tests.integration.farm.test_wrong_rows import eventually, two_vote, until

NEW = Build(id="b" * 16, version="91.0")


@pytest.fixture
async def laptop_port(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> int:
    """Leave the data folders of a desk and a laptop that are one farm."""
    monkeypatch.setattr("flamenco_p2p.raft.voter_selection.STABLE_BEFORE_VOTING_S", 0.2)
    monkeypatch.setattr(updater, "LOOK_EVERY_S", 0.05)
    async with node(tmp_path, "desk") as desk, node(tmp_path, "laptop", join=desk) as laptop:
        await until(desk, two_vote)
        await eventually(lambda: len(desk.cluster._membership.nodes) == 2)
        return laptop.port


def begin_canary(folder: Path, monkeypatch: pytest.MonkeyPatch, trial_s: float) -> None:
    package = updates.build_folder(folder, NEW) / "flamenco_p2p"
    package.mkdir(parents=True)
    (package / "__init__.py").touch()
    order = UpdateOrder(build=NEW, source="", attempt=1, trial_s=trial_s)
    updates.write_state(folder, UpdateState(canary=Canary(order=order)))
    monkeypatch.setattr(updates, "is_running", NEW.__eq__)


def has_joined(folder: Path) -> bool:
    return updates.read_state(folder).canary.has_joined


@pytest.mark.usefixtures("laptop_port")
async def test_a_version_passes_although_the_other_machine_has_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await asyncio.to_thread(begin_canary, tmp_path / "desk", monkeypatch, trial_s=0.1)
    async with node(tmp_path, "desk"):
        await eventually(lambda: updates.read_state(tmp_path / "desk").current == NEW)


async def test_an_update_that_has_converted_the_data_is_not_undone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await asyncio.to_thread(begin_canary, tmp_path / "desk", monkeypatch, trial_s=0)
    state = UpdateState(current=NEW, former=updates.FormerVersion(build=None, formats="older"))
    await asyncio.to_thread(updates.write_state, tmp_path / "desk", state)
    async with node(tmp_path, "desk") as desk, FarmClient(desk.url) as farm:
        with pytest.raises(FarmSaid, match="newer format"):
            await farm.call(routes.UNDO_UPDATE)
    assert (await asyncio.to_thread(updates.read_state, tmp_path / "desk")).current == NEW


@pytest.mark.parametrize("caller", ["desk", "laptop"])
async def test_a_version_fails_that_cannot_talk_to_a_machine_that_returns(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, laptop_port: int, caller: str
) -> None:
    await asyncio.to_thread(begin_canary, tmp_path / "desk", monkeypatch, trial_s=600)
    monkeypatch.setattr(updater, "CUT_OFF_LIMIT_S", 0.2)

    def refuse(_: object, own: Greeting, peer: Greeting, remote: str) -> None:
        raise HandshakeFailed(CloseCode.PROTOCOL_ERROR, "broken on purpose", peer)

    monkeypatch.setattr(PeerAdmission, "_check_peer", refuse)
    async with node(tmp_path, "desk") as desk:
        await eventually(lambda: has_joined(tmp_path / "desk"))
        # Each has a new port, so only the one that is told of it can call the other.
        known = {"port": laptop_port} if caller == "desk" else {"join": desk}
        if caller == "desk":  # not even its handshake begins
            monkeypatch.setattr(desk.cluster._membership.transport, "_should_dial", lambda _: False)
        async with node(tmp_path, "laptop", **known):
            await eventually(lambda: not has_joined(tmp_path / "desk"))
