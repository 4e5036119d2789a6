"""A stranger tries every route, on a generated machine and network for each row of the table."""

import random
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace

import pytest

from flamenco_p2p.rules.cluster.network_trust import TABLE
from tests.integration.network.lab.enter import POWER_SUPPLIES
from tests.integration.network.lab.namespaces import ROOT
from tests.integration.network.lab.travel import SILENT_ROUTER, Travel, check_every_door
from tests.integration.network.test_vpn import StudioFactory

PRIVATE = ("10.4.5", "172.31.0", "192.168.7")
PUBLIC = ("203.0.113", "192.0.2", "198.18.0", "100.64.0")
CHANGED_PROGRAM = """#!{python}
import sys
sys.path.insert(0, {source!r})
from flamenco_p2p.cli import main
from flamenco_p2p.cluster.network import trusted_networks
from flamenco_p2p.rules.cluster import network_trust as rules
{change}
main(prog_name="flamenco-p2p")
"""
AS_WINDOWS = "trusted_networks.adapters_called_private = lambda: {'eth0', 'wlan0'}"
OPENS_ROW = "rules.TABLE = [one._replace(verdict=rules.Verdict.OPEN) if one.name == {!r} else one"
OPENS_ROW += " for one in rules.TABLE]"


@dataclass(frozen=True)
class Place:
    """A machine and its network. `command` is run after the start; `change` patches the program."""

    subnet: str
    card: str
    router: str  # "known", "silent" or "none"
    has_battery: bool
    has_fixed_host: bool
    command: tuple[str, ...] = ()
    has_desk: bool = False
    joins: bool = False
    is_in_vpn: bool = False
    change: str = ""


def any_place(rng: random.Random) -> Place:
    return Place(
        subnet=rng.choice(PRIVATE),
        card=rng.choice(("eth0", "wlan0")),
        router=rng.choice(("known", "silent", "none")),
        has_battery=rng.random() < 0.5,
        has_fixed_host=rng.random() < 0.5,
    )


def undecided_place(rng: random.Random) -> Place:
    place = any_place(rng)
    return replace(place, has_battery=place.has_battery or place.card == "eth0")


def studio_place(rng: random.Random) -> Place:
    return replace(any_place(rng), card="eth0", has_battery=False)


# For each row, this says whether the stranger gets in, and generates a place.
PLACES: dict[str, tuple[bool, Callable[[random.Random], Place]]] = {
    "withdrawn": (False, lambda rng: replace(studio_place(rng), command=("home", "--undo"))),
    "trusted": (True, lambda rng: replace(undecided_place(rng), router="known", command=("home",))),
    "confirmed": (
        True,
        lambda rng: replace(undecided_place(rng), router="none", command=("home",), has_desk=True),
    ),
    "public": (False, lambda rng: replace(studio_place(rng), subnet=rng.choice(PUBLIC))),
    "VPN": (False, lambda rng: replace(studio_place(rng), has_fixed_host=False, is_in_vpn=True)),
    "inside the machine": (True, lambda rng: replace(any_place(rng), card="virbr0", router="none")),
    "first cable": (True, studio_place),
    "joined": (True, lambda rng: replace(undecided_place(rng), has_desk=True, joins=True)),
    "private for Windows": (True, lambda rng: replace(undecided_place(rng), change=AS_WINDOWS)),
    "any other": (False, undecided_place),
}


def arrive(travel: Travel, place: Place) -> None:
    studio, laptop, desk = travel.studio, travel.laptop, travel.desk
    travel.lan.readdress(f"{place.subnet}.{number}" for number in range(1, 6))
    travel.rename_card(place.card)
    if place.router != "none":
        silent = SILENT_ROUTER.replace("10.77.0", place.subnet)
        router = silent if place.router == "silent" else travel.home.address
        travel.lan.set_router(laptop.number, router)
    laptop.hidden = [POWER_SUPPLIES] * place.has_battery
    options = ["--host", laptop.address] * place.has_fixed_host
    if place.has_desk:
        studio.start([desk])
    if place.change:
        program = studio.folder / "changed-program"
        source = str(ROOT / "src")
        program.write_text(
            CHANGED_PROGRAM.format(python=sys.executable, source=source, change=place.change)
        )
        program.chmod(0o755)
        laptop.start_installed(program, *options)
    else:
        laptop.start(*options, *["--join", desk.address] * place.joins)
    travel.first_status()
    if place.command:
        laptop.run(*place.command)
    if place.has_desk:
        studio.wait(lambda: len(desk.cluster().online) == 2, "they are one farm")


def check_place(travel: Travel, place: Place, *, is_open: bool) -> None:
    arrive(travel, place)
    if is_open:
        travel.wait_status(200)
    elif place.is_in_vpn:
        with travel.vpn("tun0", "10.8.0.1/16", "10.8.77.2/16"):
            check_every_door(travel)
    else:
        check_every_door(travel)


@pytest.mark.parametrize("seed", [0, *(pytest.param(n, marks=pytest.mark.long) for n in (1, 2, 3))])
@pytest.mark.parametrize("row", [row.name for row in TABLE])
def test_a_stranger_gets_in_only_where_the_table_says_so(
    make_studio: StudioFactory, row: str, seed: int
) -> None:
    is_open, generate = PLACES[row]
    place = generate(random.Random(f"{row} {seed}"))
    check_place(Travel(make_studio(5)), place, is_open=is_open)


@pytest.mark.parametrize("row", [row for row, (is_open, _) in PLACES.items() if not is_open])
def test_the_stranger_notices_a_row_that_opens_by_mistake(
    make_studio: StudioFactory, row: str
) -> None:
    place = replace(PLACES[row][1](random.Random(row)), change=OPENS_ROW.format(row))
    with pytest.raises(AssertionError, match=r"^(GET|POST|PUT|PATCH|DELETE) /"):
        check_place(Travel(make_studio(5)), place, is_open=False)
