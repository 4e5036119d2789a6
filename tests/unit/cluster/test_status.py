"""What a node answers while its data is incomplete."""

from types import SimpleNamespace
from typing import Any, cast

import pytest

from flamenco_p2p.cluster import status
from flamenco_p2p.cluster.status import ClusterStatus
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import MemberRole


@pytest.fixture(autouse=True)
def _short_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the waiting times."""
    monkeypatch.setattr(status, "RECOVERY_WAIT_S", 0.01)
    monkeypatch.setattr(status, "START_WAIT_S", 0.01)


def new_status(is_replaying_log: bool = False, **replica: Any) -> ClusterStatus:
    """Return the status of a node without a leader."""
    raft_status = SimpleNamespace(role=MemberRole.VOTER, leader=None)
    fake_replica = SimpleNamespace(
        status=raft_status, tables=SimpleNamespace(is_replaying_log=is_replaying_log), **replica
    )
    membership = SimpleNamespace(node=NodeId(b"anna"), replica=fake_replica)
    return ClusterStatus(cast(Any, membership), str)


async def test_tables_are_unavailable_while_the_log_is_replayed() -> None:
    """This is the case in a copied folder while the original node may still answer."""
    cluster_status = new_status(is_replaying_log=True, applied_index=0)
    with pytest.raises(TemporarilyUnavailable, match="restoring the farm's data"):
        await cluster_status.wait_started()
    cluster_status.is_manager = True
    cluster_status.notify_changed()
    await cluster_status.wait_started()


async def test_incomplete_tables_are_shown_after_the_waiting_time(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster_status = new_status(is_replaying_log=True, applied_index=7)
    with pytest.raises(TemporarilyUnavailable):
        await cluster_status.wait_started()
    monkeypatch.setattr(status, "COPIED_FOLDER_WAIT_S", 0.0)
    await cluster_status.wait_started()
    await new_status(is_replaying_log=False, applied_index=0).wait_started()


async def test_tables_of_the_previous_farm_are_unavailable_while_joining() -> None:
    cluster_status = new_status(has_own_generation=False)
    with pytest.raises(TemporarilyUnavailable):
        await cluster_status.wait_own_tables()
    await new_status(has_own_generation=True).wait_own_tables()
