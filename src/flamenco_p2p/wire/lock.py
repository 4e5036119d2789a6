"""Requests and answers about a locked farm: its machines, links, codes and requests to join."""

from typing import Annotated, Final, Literal

from msgspec import Meta, Struct

from flamenco_p2p.farm.lock import Caller, LinkRole, Role
from flamenco_p2p.wire.json import Timestamp

PROOF_HEADER: Final = "X-Flamenco-Proof"
"""A node's key and its signature for the receiver. Only inside TLS, and never in a log."""

CALLER_HEADER: Final = "X-Flamenco-Caller"
"""Who has sent a forwarded request, as the first node has found out."""

LOCKED_HEADER: Final = "X-Flamenco-Locked"
"""In a refusal of a request that no admitted node has signed."""

CLOSED_HEADER: Final = "X-Flamenco-Closed"
"""Beside `LOCKED_HEADER`, if the farm is open, but does not trust the caller's network."""

_Name = Annotated[str, Meta(max_length=256)]
_Short = Annotated[bytes, Meta(max_length=64)]


class ShownMachine(Struct, frozen=True, kw_only=True):
    """A machine that is admitted, or would be. `id`: its key.

    `replaced`: a newer machine of its name has its place, so the next lock leaves it out.
    """

    id: str
    node: str
    name: str
    fingerprint: str
    online: bool
    outside: bool
    replaced: bool = False
    temporary: bool = False


class ShownWorker(Struct, frozen=True, kw_only=True):
    """One of Flamenco's workers, which has a password of its own."""

    id: str
    name: str
    address: str


class ShownLink(Struct, frozen=True, kw_only=True):
    """A link without its key. `used`: exact to ten minutes; null: never."""

    id: str
    name: str
    role: LinkRole
    created: Timestamp
    used: Timestamp | None


class JoinRequest(Struct, frozen=True, kw_only=True):
    """A machine, or one of Flamenco's workers, that waits to be let in."""

    id: str
    kind: Literal["machine", "worker"]
    name: str
    address: str
    fingerprint: str


class FarmAccess(Struct, frozen=True, kw_only=True):
    """Whether the farm is locked, and the caller's role. The lists need the role `everything`.

    `effects`: what locking changes and what it leaves open, in sentences. `more_requests`: the
    manager has just changed, so `requests` may be incomplete for some seconds.
    """

    locked: bool
    role: LinkRole
    machines: tuple[ShownMachine, ...] = ()
    workers: tuple[ShownWorker, ...] = ()
    links: tuple[ShownLink, ...] = ()
    requests: tuple[JoinRequest, ...] = ()
    effects: tuple[str, ...] = ()
    more_requests: bool = False


class Locking(Struct, frozen=True, kw_only=True):
    """`machines`: the ids that a person has seen; the farm is not locked if it has others."""

    machines: tuple[str, ...] | None = None


class LinkWanted(Struct, frozen=True, kw_only=True):
    """A new link. `name`: for whom it is."""

    name: _Name
    role: LinkRole = "look"


class NewLink(Struct, frozen=True, kw_only=True):
    """A link with its key, which the farm cannot show again."""

    id: str
    key: str
    url: str


class LockedFarm(Struct, frozen=True, kw_only=True):
    """`link`: for a caller that is on no machine of the farm, so that it stays in; else null."""

    link: NewLink | None


class CodeWanted(Struct, frozen=True, kw_only=True):
    """`outside`: the machine is distant, although its address may look near, as in a VPN."""

    outside: bool = False


class NewCode(Struct, frozen=True, kw_only=True):
    """A code that lets one machine in. `address`: HOST:PORT of a node of the farm.

    `nearby`: on the farm's network, the address can be left out.
    """

    code: str
    valid_s: int
    address: str
    nearby: bool = True


class Joining(Struct, frozen=True, kw_only=True):
    """A code, and HOST[:PORT] of a node of the locked farm; "": the farm that was found nearby."""

    code: _Name
    address: _Name = ""


class Application(Struct, frozen=True, kw_only=True):
    """A node that wants to join. `locks`: of its present farm. `nonce`, `proof`: with a code.

    `link`: the id of a link that serves as the code.
    """

    node: _Name
    name: _Name
    locks: Annotated[tuple[_Name, ...], Meta(max_length=64)] = ()
    temporary: bool = False
    link: _Name = ""
    nonce: _Short = b""
    proof: _Short = b""


class Invitation(Struct, frozen=True, kw_only=True):
    """What an admitted node needs to connect. `proof`: that the farm knows the code."""

    name: _Name
    locks: tuple[_Name, ...]
    keys: tuple[_Short, ...]
    farms: tuple[Annotated[bytes, Meta(min_length=16, max_length=16)], ...]
    outside: bool = False
    proof: _Short = b""


class JoinedFarm(Struct, frozen=True, kw_only=True):
    """The name of the farm that has admitted this node."""

    name: str


def format_caller(caller: Caller) -> str:
    return f"{caller.role.name},{caller.link},{caller.key.hex()}"


def parse_caller(text: str, via: bytes) -> Caller:
    """Return the caller that a node with the key `via` names; a stranger if it names none."""
    try:
        role, link, key = text.split(",")
        return Caller(
            role=min(Role[role], Role.NODE), link=link, key=bytes.fromhex(key), via=via,
            checked=True,
        )  # fmt: skip
    except KeyError, ValueError:
        return Caller(via=via, checked=True)
