"""Read and write the rows that say who may use a locked farm.

Each row belongs to one lock, and none is ever reset: unlocking, removing and revoking add rows. So
they win in every merge, and nothing from an earlier lock or from another farm opens this one.
Only the admission of a temporary machine is deleted, and again if a merge brings it back.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from flamenco_p2p.farm.access import ACCESS_PREFIX, Access, Admission, AdmittedMachine, Link
from flamenco_p2p.farm.ids import NodeId, parse_id

Rows = dict[str, str]

_LINK_ID_DIGITS: Final = 16


class KnownLock(Struct, frozen=True, kw_only=True):
    """What a node must know of a locked farm while its own tables do not say it.

    `keys`: of the permanent machines, since the tables may forget others before this node has seen
    them. `farms`: the farm's ids. `outside`: this machine is. `invited`: it has applied, so
    tables without its admission are of another history.
    """

    locks: frozenset[str]
    keys: frozenset[bytes]
    farms: frozenset[bytes]
    outside: bool = False
    invited: bool = False


def parse_access(stored: Mapping[str, str | None]) -> Access:
    """Return what the farm's stored settings say; rows of newer versions are ignored."""
    rows = [
        (*[*key.removeprefix(ACCESS_PREFIX).split(".", 2), "", ""][:3], text)
        for key, text in sorted(stored.items())
        if key.startswith(ACCESS_PREFIX) and text is not None
    ]
    removals = {(lock, name) for lock, kind, name, _ in rows if kind == "removed"}
    unlocks = {(lock, name) for lock, kind, name, _ in rows if kind == "unlocked"}
    ended = frozenset(lock for lock, _ in unlocks)
    locks = frozenset(lock for lock, kind, _, _ in rows if kind == "locked") - ended
    admitted: list[Admission] = []
    names: dict[str, tuple[int, str]] = {}
    links: dict[str, Link] = {}
    used_ms: dict[str, int] = {}
    removed, revoked = set(), set()
    for lock, kind, name, text in rows:
        with suppress(ValueError):
            match kind, lock in locks:
                case "machine", _:
                    one = Admission(
                        lock=lock, key=bytes.fromhex(name), removed=(lock, name) in removals,
                        machine=msgspec.json.decode(text, type=AdmittedMachine),
                    )  # fmt: skip
                    admitted.append(one)
                case "named", _:
                    names[lock] = msgspec.json.decode(text, type=tuple[int, str])
                case "removed", True:
                    removed.add(bytes.fromhex(name))
                case "link", True:
                    links[name] = msgspec.json.decode(text, type=Link)
                case "revoked", True:
                    revoked.add(name)
                case "used", True:
                    used_ms[name] = max(int(text), used_ms.get(name, 0))
                case _:
                    pass

    def recency(lock: str) -> tuple[bool, int, str]:
        return lock in locks, *names.get(lock, (0, ""))

    by_node: dict[NodeId, list[Admission]] = {}
    for one in sorted(admitted, key=lambda one: (recency(one.lock), not one.removed)):
        by_node.setdefault(NodeId(parse_id(one.machine.node) or b""), []).append(one)
    return Access(
        name=max(map(recency, ("", *names)))[2], locks=locks, ended=ended,
        removed=frozenset(removed), used_ms=used_ms, admissions=by_node, unlocks=frozenset(unlocks),
        machines={a.key: a.machine for a in admitted if a.lock in locks and a.key not in removed},
        links={name: one for name, one in links.items() if name not in revoked},
    )  # fmt: skip


def locking(lock: str, machines: Mapping[bytes, AdmittedMachine]) -> Rows:
    """Return the rows that lock the farm with these machines in it."""
    rows = _rows([lock], "locked", True)
    for key, machine in machines.items():
        rows |= admitting([lock], key, machine)
    return rows


def naming(lock: str, name: str, now_ms: int) -> Rows:
    """Return the rows that keep the farm's name when an older farm is merged into it."""
    return _rows([lock], "named", (now_ms, name))


def unlocking(locks: Iterable[str], key: bytes) -> Rows:
    """Return the rows that end these locks, as asked on the machine with this key."""
    return _rows(locks, f"unlocked.{key.hex()}", True)


def admitting(locks: Iterable[str], key: bytes, machine: AdmittedMachine) -> Rows:
    """Return the rows that let a machine in."""
    return _rows(locks, f"machine.{key.hex()}", machine)


def admissions(locks: Iterable[str], keys: Iterable[bytes]) -> tuple[str, ...]:
    """Return the names of the rows that let these machines in."""
    return tuple(name for key in keys for name in _rows(locks, f"machine.{key.hex()}", None))


def removing(locks: Iterable[str], key: bytes) -> Rows:
    """Return the rows that keep a key out for good."""
    return _rows(locks, f"removed.{key.hex()}", True)


def adding_link(locks: Iterable[str], link: Link) -> Rows:
    """Return the rows of a new link."""
    return _rows(locks, f"link.{link_id(link.digest)}", link)


def revoking(locks: Iterable[str], link: str) -> Rows:
    """Return the rows that end a link for good."""
    return _rows(locks, f"revoked.{link}", True)


def using(locks: Iterable[str], link: str, now_ms: int) -> Rows:
    """Return the rows that say when a link was last used."""
    return _rows(locks, f"used.{link}", now_ms)


def _rows(locks: Iterable[str], name: str, value: object) -> Rows:
    text = msgspec.json.encode(value).decode()
    return {f"{ACCESS_PREFIX}{lock}.{name}": text for lock in sorted(locks)}


def digest_of(link_key: str) -> str:
    """Return what the farm stores of a link's key. Keys are random, so a quick hash is enough."""
    return hashlib.sha256(link_key.encode(errors="replace")).hexdigest()


def link_id(digest: str) -> str:
    """Return the id of the link with this digest."""
    return digest[:_LINK_ID_DIGITS]


def find_link(access: Access, link_key: str) -> str | None:
    """Return the id of the valid link with this key, or None."""
    digest = digest_of(link_key)
    link = access.links.get(link_id(digest))
    return link_id(digest) if link is not None and link.digest == digest else None


def known_lock(access: Access, key: bytes, farms: Iterable[bytes]) -> KnownLock | None:
    """Return what the node with this key keeps of its tables; None if the farm is open."""
    if not access.locks:
        return None
    own = access.machines.get(key, AdmittedMachine(node="", name=""))
    return KnownLock(
        locks=access.locks, keys=access.permanent_keys(), farms=frozenset(farms),
        outside=own.outside, invited=own.applied and not own.temporary,
    )  # fmt: skip


def valid_access(stored: Access, known: KnownLock | None, key: bytes) -> Access:
    """Return what counts of a node's tables: after an invitation, nothing until they have it."""
    own = (one.lock for ones in stored.admissions.values() for one in ones if one.key == key)
    if known and known.invited and key in known.keys and known.locks.isdisjoint(own):
        return Access()
    return stored


def is_ahead_of(known: KnownLock, access: Access) -> bool:
    """Return whether a node knows more than its tables: it is joining, or has lost them."""
    in_tables = access.machines.keys() | access.removed
    return bool(known.locks - access.ended) and not known.keys <= in_tables


def admitted_keys(access: Access, known: KnownLock | None) -> frozenset[bytes] | None:
    """Return the keys with which a node talks; None if the farm is open."""
    if known is not None and is_ahead_of(known, access):
        return (known.keys | frozenset(access.machines)) - access.removed
    return frozenset(access.machines) if access.locks else None


def may_introduce(access: Access, manager: bytes) -> bool:
    """Return whether to tell others a manager's key; some may have missed an unlock."""
    return manager in access.machines if access.locks else bool(access.ended)


def introduced_keys(access: Access, managers: Mapping[bytes, bytes]) -> frozenset[bytes]:
    """Return the unknown keys of the managers that admitted machines follow. `managers`: by those.

    A node hears of admissions only from the manager, so it must talk with one that is new to it.
    """
    known = {b"", *(one.key for ones in access.admissions.values() for one in ones)}
    return frozenset(managers[key] for key in managers.keys() & access.machines.keys()) - known
