"""An observer follows one leader until that leader is silent."""

from flamenco_p2p.cluster.replication.replica import LEADER_SILENT_S, LeaderObserver
from flamenco_p2p.farm.ids import NodeId

ANNA, BERTA = NodeId(b"anna............"), NodeId(b"berta...........")


def test_an_observer_changes_its_leader_only_after_silence() -> None:
    observer = LeaderObserver()
    observer.on_beacon(ANNA, 0.0)
    observer.on_beacon(BERTA, LEADER_SILENT_S)
    assert (observer.leader, observer.leader_silence_s(LEADER_SILENT_S)) == (ANNA, LEADER_SILENT_S)
    observer.on_beacon(ANNA, LEADER_SILENT_S)
    observer.on_beacon(BERTA, 2 * LEADER_SILENT_S)
    assert observer.leader == ANNA
    observer.on_beacon(BERTA, 2 * LEADER_SILENT_S + 0.1)
    assert observer.leader == BERTA
