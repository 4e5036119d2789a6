"""A node says at its start which farm it belongs to, or why it is alone."""

import pytest
from msgspec import structs

from flamenco_p2p.cli.node.run import farm_line
from flamenco_p2p.farm.cluster import ClusterView, ForeignFarmView, NodeView
from flamenco_p2p.farm.ids import FarmId, NodeId

OWN, ANNA = NodeId(b"o" * 16), NodeView(id=NodeId(b"a" * 16), name="anna", online=True)
OFF = structs.replace(ANNA, online=False)
ALONE = ClusterView(
    farm="Paper", farm_id=None, generation=b"", depth=1, term=1, manager=OWN, sealed=False,
    provisional=False, age_s=0.0, nodes=(), voters=(), strangers=(), notes=(),
)  # fmt: skip
OTHER = ForeignFarmView(
    farm=FarmId(b"\xab" * 16), name="Studio", node=ANNA.id, node_name="anna",
    url="http://10.0.0.5:8080", seen_s=1.0,
)  # fmt: skip


def test_a_node_that_others_cannot_reach_names_the_setting() -> None:
    line = farm_line(ALONE, [], (), "127.0.0.1")
    assert "only listens on 127.0.0.1" in line
    assert "--host" in line
    assert "alone until other machines start" in farm_line(ALONE, [], (), "0.0.0.0")  # noqa: S104


@pytest.mark.parametrize(
    ("view", "others", "join", "said"),
    [
        (ALONE, [ANNA], (), "with anna; this machine manages it"),
        (structs.replace(ALONE, manager=ANNA.id), [ANNA], (), "“anna” manages it"),
        (ALONE, [OFF], (), "whose other machines cannot be reached"),
        (ALONE, [], (), "alone until other machines start"),
        (ALONE, [], ("anna:8081",), "alone until a node answers at anna:8081"),
        (structs.replace(ALONE, strangers=(OTHER,)), [], ("x",), "flamenco-p2p accept abababab"),
    ],
)
def test_the_farm_is_named_with_what_helps(
    view: ClusterView, others: list[NodeView], join: tuple[str, ...], said: str
) -> None:
    line = farm_line(view, others, join)
    assert line.startswith("“Paper”")
    assert said in line
