"""Who may use a locked farm: its machines by their keys, and other people by links with a role."""

from enum import IntEnum
from typing import Final, Literal

from msgspec import Struct, field

from flamenco_p2p.farm.ids import NodeId, parse_id

ACCESS_PREFIX: Final = "access."
"""Of the rows in the table of settings that hold all this; only `ChangeAccess` writes them."""

LINK_PREFIX: Final = "/as/"

LinkRole = Literal["look", "submit", "everything"]


class Role(IntEnum):
    """What a caller may do in a locked farm; each role includes those before it."""

    OPEN = 0  # anybody
    LOOK = 1
    SUBMIT = 2
    EVERYTHING = 3
    MACHINE = 4  # a person or program on the machine of the node that is asked
    NODE = 5  # an admitted node that has proved its key
    UNDECLARED = 6  # nobody has it


class AdmittedMachine(Struct, frozen=True, kw_only=True):
    node: str  # its id
    name: str
    outside: bool = False  # it is on a remote network
    temporary: bool = False  # its row is deleted when it has left
    applied: bool = False  # it came after the farm was locked


class Admission(Struct, frozen=True, kw_only=True):
    """A key that a lock has let in, and whether it has `removed` that key since."""

    lock: str
    key: bytes
    machine: AdmittedMachine
    removed: bool


class Link(Struct, frozen=True, kw_only=True):
    """An access link for a browser or a program."""

    name: str
    role: LinkRole
    digest: str  # the SHA-256 of its key, in hexadecimal
    created_ms: int
    verifier: str = ""  # the public key with which it can admit machines


class Access(Struct, frozen=True, kw_only=True):
    """The farm's locks, and who is let in.

    `locks`: ids of those in force; parts of a split farm may each have made one. `ended`: of those
    that were unlocked. `machines` and `removed`: by public key. `links` and `used_ms`: by id.
    `name`: of the farm when it was last locked; "" if it never was. `admissions`: of all locks,
    ended ones too, oldest lock first. `unlocks`: each a lock, and the key of the machine that has
    ended it, in hexadecimal; "" in rows of version 0.2.0.
    """

    locks: frozenset[str] = frozenset()
    ended: frozenset[str] = frozenset()
    machines: dict[bytes, AdmittedMachine] = field(default_factory=dict)
    removed: frozenset[bytes] = frozenset()
    links: dict[str, Link] = field(default_factory=dict)
    used_ms: dict[str, int] = field(default_factory=dict)
    name: str = ""
    admissions: dict[NodeId, list[Admission]] = field(default_factory=dict)
    unlocks: frozenset[tuple[str, str]] = frozenset()

    def is_outside(self, node: NodeId) -> bool:
        """Return whether a node was last admitted as an outside one; that outlasts its lock."""
        last = self.admissions.get(node, ())[-1:]
        return any(one.machine.outside and not one.removed for one in last)

    def outside_nodes(self) -> frozenset[NodeId]:
        machines = self.machines.values()
        return frozenset(NodeId(parse_id(one.node) or b"") for one in machines if one.outside)

    def permanent_keys(self) -> frozenset[bytes]:
        """Return the admitted keys that the tables will always have, if only as removed."""
        return frozenset(key for key, one in self.machines.items() if not one.temporary)


class Caller(Struct, frozen=True, kw_only=True):
    role: Role = Role.OPEN
    link: str = ""  # the id of their access link
    key: bytes = b""  # the key that they have proved, admitted or not
    via: bytes = b""  # the key of the admitted node that has sent or forwarded the request
    checked: bool = False  # the farm was locked, or closed on the caller's network


def link_in(url: str) -> str:
    """Return the part of a node's address that makes it a link; "" if it is none."""
    _, prefix, rest = url.partition(LINK_PREFIX)
    return prefix + rest.partition("/")[0]
