"""A node at the address of one that is gone, and with its name, is the same machine."""

import pytest

from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.rules.cluster.members import replaced_machines

OLD, NEW = NodeId(b"o" * 16), NodeId(b"n" * 16)
PLACE = "http://10.0.0.5:8080"


@pytest.mark.parametrize(
    ("name", "url", "online", "is_replaced"),
    [
        ("anna", PLACE, False, True),
        ("anna", PLACE, True, False),
        ("berta", PLACE, False, False),
        ("anna", "http://10.0.0.5:8081", False, False),
        ("anna", "", False, False),
    ],
)
def test_a_machine_is_recognized_by_its_name_and_address(
    name: str, url: str, online: bool, is_replaced: bool
) -> None:
    old = NodeView(id=OLD, name=name, public_url=url, online=online)
    new = NodeView(id=NEW, name="anna", public_url=PLACE, online=True)
    assert replaced_machines([old, new], {OLD}) == ([(OLD, NEW)] if is_replaced else [])


def test_unknown_addresses_are_not_equal() -> None:
    nodes = [NodeView(id=OLD, name="anna"), NodeView(id=NEW, name="anna", online=True)]
    assert replaced_machines(nodes, {OLD}) == []


def test_the_manager_recognizes_its_old_self_whose_address_it_does_not_know() -> None:
    own = NodeView(id=NEW, name="anna", public_url=PLACE, online=True, role="leader")
    others = [NodeView(id=OLD, name="anna"), NodeView(id=NodeId(b"b" * 16), name="berta")]
    assert replaced_machines([own, *others], {OLD}) == [(OLD, NEW)]


def test_a_machine_that_the_manager_never_met_is_replaced_by_name_if_it_has_no_worker() -> None:
    new = NodeView(id=NEW, name="anna", public_url="http://10.0.0.5:8080", online=True)
    nodes = [NodeView(id=OLD, name="anna"), new]
    assert replaced_machines(nodes, with_workers={OLD}) == []
    assert replaced_machines(nodes, with_workers={NEW}) == [(OLD, NEW)]
