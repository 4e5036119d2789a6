"""Only temporary nodes that are gone lose their keys."""

from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import ChangeAccess
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.farm.lock import AdmittedMachine
from flamenco_p2p.manager.lock import ABSENT_ROUNDS, AccessChanges
from flamenco_p2p.rules.lock import locking
from tests.unit.manager.small_farm import SmallFarm


async def test_nodes_that_are_connected_silent_or_permanent_keep_their_keys(
    farm: SmallFarm,
) -> None:
    nodes = {name: NodeId(name.encode().ljust(16)) for name in ("on", "silent", "off", "gone")}
    machines = {
        node * 2: AdmittedMachine(node=format_id(node), name=name, temporary=name != "off")
        for name, node in nodes.items()
    }
    await farm.replica.propose(ChangeAccess(rows=locking("one", machines)))
    farm.nodes.append(NodeView(id=nodes["on"], name="on", online=True, temporary=True))
    await farm.worker("silent", node=nodes["silent"])
    manager = farm.manager
    keys = AccessChanges(manager.context)
    for _ in range(ABSENT_ROUNDS):
        assert len(manager.settings.access.machines) == 4
        await keys.expire_temporary_keys()
    left = (await manager.access.access()).machines.values()
    assert {one.name for one in left} == {"on", "silent", "off"}
    assert (nodes["gone"] * 2).hex() not in repr(await farm.reads.settings())
