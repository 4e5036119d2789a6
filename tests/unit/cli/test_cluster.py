"""The output of `status`, `nodes` and `accept`."""

from typing import Any

import pytest

from flamenco_p2p.cli.cluster import find_other_farm, role_label
from flamenco_p2p.cli.status import status_lines
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.wire.farm_info import Cluster

ANNA = {"id": "a", "name": "anna", "role": "leader", "online": True}
BERT = {"id": "b", "name": "bert", "role": "voter", "online": True}
CLEO = {"id": "c", "name": "cleo", "role": "observer", "online": False}
WEST = {
    "farm": "11111111-0000-4000-8000-000000000000", "name": "West", "node": "w",
    "node_name": "wim", "url": "http://192.168.7.9:8080", "seen_s": 2.0,
}  # fmt: skip
EAST = {**WEST, "farm": "22222222-0000-4000-8000-000000000000", "name": "East"}


def farm(**changes: Any) -> Cluster:
    return as_record({
        "farm": "Studio", "generation": "0123456789abcdef0123456789abcdef", "depth": 0, "term": 3,
        "manager": {"id": "a", "name": "anna", "url": "http://192.168.7.2:8080"},
        "nodes": [ANNA, BERT, CLEO], "voters": ["a", "b"], "sealed": False, "provisional": False,
        "age_s": 0.1, "strangers": [], "notes": [], **changes,
    }, Cluster)  # fmt: skip


def status_text(**changes: Any) -> str:
    return "\n".join(status_lines(farm(**changes)))


def test_a_healthy_farm_has_three_status_lines() -> None:
    assert status_text().splitlines() == [
        "Manager: anna, http://192.168.7.2:8080",
        "Connected: 2 of 3 machines with flamenco-p2p.",
    ]


@pytest.mark.parametrize(
    ("changes", "line"),
    [
        ({"manager": None}, "Manager: none can be reached"),
        ({"provisional": True}, "provisional until a missing machine is back"),
        ({"sealed": True}, "merged into a larger one"),
        ({"age_s": 70.0}, "The manager reported this 1 min ago"),
        ({"notes": ["dora is missing."]}, "dora is missing."),
        ({"strangers": [WEST]}, f"flamenco-p2p accept {WEST['farm']}"),
    ],
)
def test_each_problem_has_its_own_status_line(changes: Any, line: str) -> None:
    assert line in status_text(**changes)
    assert line not in status_text()


def test_a_role_is_shown_with_an_explanation() -> None:
    assert role_label(farm().nodes[0], farm()) == "manager"
    assert role_label(farm().nodes[1], farm()) == "voter: keeps a copy and votes"
    assert role_label(farm().nodes[0], farm(manager=None)) == "voter: keeps a copy and votes"


@pytest.mark.parametrize("text", ["West", "1111", WEST["farm"]])
def test_another_farm_is_found_by_name_or_by_the_beginning_of_its_id(text: str) -> None:
    strangers = [WEST, EAST, {**WEST, "node": "x"}]
    assert find_other_farm(text, farm(strangers=strangers).strangers).name == "West"


@pytest.mark.parametrize("text", ["", "North", "3"])
def test_an_unknown_farm_cannot_be_accepted(text: str) -> None:
    with pytest.raises(Refused, match="No other farm"):
        find_other_farm(text, farm(strangers=[WEST, EAST]).strangers)


def test_a_name_of_two_farms_is_refused_with_both_ids() -> None:
    with pytest.raises(Refused, match=f"{WEST['farm']}.*{EAST['farm']}"):
        find_other_farm("West", farm(strangers=[WEST, {**EAST, "name": "West"}]).strangers)
