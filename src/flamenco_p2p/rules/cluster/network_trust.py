"""The table that says on which networks an open farm lets everybody in.

The first row that fits a network decides, on every kind of machine. The manual has the same table,
under “Trusted networks”.
"""

from collections.abc import Callable
from enum import Enum, auto
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.network_links import DIRECT_LINK, Link


class Hosting(Struct, frozen=True, kw_only=True):
    """Where a node runs. With `has_container_network`, it sees only networks inside its host."""

    can_travel: bool = False
    has_container_network: bool = False


class Situation(Struct, frozen=True, kw_only=True):
    """All that decides whether the farm is open on one network of a machine.

    `chosen` has the ids of the networks that the farm or the node has stored as trusted, and
    `withdrawn` those that a person has closed. `is_first` says that the node first ran on this
    network.

    The other fields are about the machine's present stay there. `is_confirmed`: a person has
    trusted the network, or a member that cannot travel answers on it. `has_joined`: the node is
    connected with a machine there that a person has named. `is_called_private`: by Windows.
    """

    link: Link
    hosting: Hosting
    chosen: frozenset[str] = frozenset()
    withdrawn: frozenset[str] = frozenset()
    is_first: bool = False
    is_confirmed: bool = False
    has_joined: bool = False
    is_called_private: bool = False

    @property
    def is_wired_in_place(self) -> bool:
        return self.link.interface.medium is Medium.CABLE and not self.hosting.can_travel


class Verdict(Enum):
    OPEN = auto()
    OPEN_FROM_NOW_ON = auto()  # The node stores the network as trusted.
    CLOSED = auto()
    UNDECIDED = auto()  # The farm is closed, and a person is asked once another node appears.

    @property
    def is_open(self) -> bool:
        return self in (Verdict.OPEN, Verdict.OPEN_FROM_NOW_ON)


class Row(NamedTuple):
    name: str
    fits: Callable[[Situation], bool]
    verdict: Verdict


def _is_stored(at: Situation) -> bool:
    link = at.link
    is_bare_cable = link.interface.medium is Medium.CABLE and link.is_ambiguous
    is_direct = is_bare_cable and not link.has_router and DIRECT_LINK in at.chosen
    return link.network_id in at.chosen or is_direct


def _is_recognised(at: Situation) -> bool:
    return _is_stored(at) and (not at.link.is_ambiguous or at.is_wired_in_place)


def _is_confirmed(at: Situation) -> bool:
    # The prefix is enough, as the stored id may have a router's address that is hidden now.
    prefix = f" {at.link.interface.network}"
    looks_trusted = _is_stored(at) or any(one.endswith(prefix) for one in at.chosen - at.withdrawn)
    return at.link.is_ambiguous and looks_trusted and at.is_confirmed


def _is_inside_machine(at: Situation) -> bool:
    return at.link.is_for_guests or at.hosting.has_container_network


TABLE: Final = (
    Row("withdrawn", lambda at: at.link.network_id in at.withdrawn, Verdict.CLOSED),
    Row("trusted", _is_recognised, Verdict.OPEN),
    Row("confirmed", _is_confirmed, Verdict.OPEN),
    Row("public", lambda at: at.link.is_public, Verdict.CLOSED),
    Row("VPN", lambda at: at.link.interface.is_tunnel, Verdict.CLOSED),
    Row("inside the machine", _is_inside_machine, Verdict.OPEN),
    Row("first cable", lambda at: at.is_first and at.is_wired_in_place, Verdict.OPEN_FROM_NOW_ON),
    Row("joined", lambda at: at.has_joined, Verdict.OPEN_FROM_NOW_ON),
    Row("private for Windows", lambda at: at.is_called_private, Verdict.OPEN),
    Row("any other", lambda _: True, Verdict.UNDECIDED),
)


def row_for(situation: Situation) -> Row:
    return next(row for row in TABLE if row.fits(situation))
