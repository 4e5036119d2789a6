"""The table of trust keeps its promises for any machine, network and history."""

import random
from dataclasses import dataclass

import pytest

from flamenco_p2p.rules.cluster import network_trust
from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_links import DIRECT_LINK, Link, describe_adapters
from flamenco_p2p.rules.cluster.network_trust import TABLE, Hosting, Situation, Verdict, row_for
from flamenco_p2p.rules.cluster.routers import Router

PRIVATE = ("10.4.5", "172.31.0", "192.168.7", "169.254.3")
PUBLIC = ("203.0.113", "192.0.2", "198.18.0", "100.64.0", "172.32.0", "26.3.4")
NO_ROUTER, SILENT, OWN_ROUTER, OTHER_ROUTER = None, "", "02:fc:00:00:00:05", "02:fc:00:00:00:06"
CASES = 4000


def link_in(subnet: str, router: str | None, medium=Medium.CABLE, name="eth0") -> Link:
    routers = {} if router is None else {Router(name, f"{subnet}.1"): router}
    interface = Interface(name, f"{subnet}.20", 24, medium=medium)
    return describe_adapters([interface], routers)[0].links[0]


@dataclass(frozen=True)
class Case:
    """A situation, and whether the promises let a stranger in."""

    situation: Situation
    is_open: bool


def make_case(rng: random.Random) -> Case:
    def sometimes() -> bool:
        return rng.random() < 0.25

    subnet = rng.choice(PUBLIC if sometimes() else PRIVATE)
    router = rng.choice((NO_ROUTER, SILENT, OWN_ROUTER))
    medium = rng.choice((Medium.CABLE, *Medium))
    name = "docker0" if sometimes() else "eth0"
    link = link_in(subnet, router, medium, name)
    is_chosen, is_withdrawn, knows_twin = sometimes(), sometimes(), sometimes()
    twin = f"{OTHER_ROUTER} {subnet}.0/24"  # It has these addresses, or was stored unasked.
    at = Situation(
        link=link,
        hosting=Hosting(can_travel=rng.random() < 0.5, has_container_network=sometimes()),
        chosen=frozenset([link.network_id] * is_chosen + [twin] * knows_twin),
        withdrawn=frozenset([link.network_id] * is_withdrawn),
        is_first=sometimes(),
        is_confirmed=sometimes(),
        has_joined=sometimes(),
        is_called_private=sometimes(),
    )
    if is_withdrawn or subnet in PUBLIC or medium is Medium.TUNNEL:
        return Case(at, is_chosen and not is_withdrawn)
    is_studio = medium is Medium.CABLE and not at.hosting.can_travel
    reasons = (
        is_chosen and (router == OWN_ROUTER or is_studio),
        (is_chosen or knows_twin) and router != OWN_ROUTER and at.is_confirmed,
        at.hosting.has_container_network or (name == "docker0" and router is NO_ROUTER),
        is_studio and at.is_first,
        at.has_joined or at.is_called_private,
    )
    return Case(at, any(reasons))


@pytest.fixture(scope="module")
def cases() -> list[Case]:
    rng = random.Random(1)
    return [make_case(rng) for _ in range(CASES)]


def broken_promises(cases: list[Case]) -> list[Case]:
    return [one for one in cases if row_for(one.situation).verdict.is_open != one.is_open]


def test_each_row_decides_some_cases_and_all_promises_are_kept(cases: list[Case]) -> None:
    assert {row_for(one.situation) for one in cases} == set(TABLE)
    assert not broken_promises(cases)


@pytest.mark.parametrize("row", TABLE, ids=lambda row: row.name)
def test_a_row_with_the_wrong_verdict_is_noticed(row, cases: list[Case], monkeypatch) -> None:
    wrong = row._replace(verdict=Verdict.CLOSED if row.verdict.is_open else Verdict.OPEN)
    monkeypatch.setattr(network_trust, "TABLE", [wrong if one is row else one for one in TABLE])
    assert broken_promises(cases)


@pytest.mark.parametrize("row", TABLE[:-1], ids=lambda row: row.name)
def test_a_missing_row_is_noticed(row, cases: list[Case], monkeypatch) -> None:
    monkeypatch.setattr(network_trust, "TABLE", [one for one in TABLE if one is not row])
    assert broken_promises(cases)


@pytest.mark.parametrize(
    ("link", "stored", "is_open"),
    [
        (link_in("10.4.5", OWN_ROUTER), f"{OWN_ROUTER} 10.4.5.0/24", True),
        (link_in("10.4.5", NO_ROUTER), DIRECT_LINK, True),
        (link_in("10.4.5", OWN_ROUTER), DIRECT_LINK, False),
        (link_in("10.4.5", NO_ROUTER, Medium.VIRTUAL), DIRECT_LINK, False),
        (link_in("203.0.113", NO_ROUTER), DIRECT_LINK, False),
        (link_in("203.0.113", OWN_ROUTER), f"{OWN_ROUTER} 203.0.113.0/24", False),
    ],
)
def test_stored_networks_stay_trusted_unless_they_are_public(link, stored, is_open) -> None:
    at = Situation(link=link, hosting=Hosting(), chosen=frozenset({stored}))
    assert row_for(at).verdict.is_open is is_open
