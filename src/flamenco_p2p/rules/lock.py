"""Rules of a locked farm: its stored rows, roles, invitation codes and newcomers.

Each row belongs to one lock, and no row is ever reset: unlocking, removing and revoking add rows.
So these win in every merge, and nothing from an earlier lock or from another farm opens the present
lock. Only the admission of a temporary machine is deleted, and deleted again if a merge brings it
back.
"""

import hashlib
import hmac
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from itertools import chain, starmap
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct

from flamenco_p2p.common.errors import Locked, NotAllowed, Refused
from flamenco_p2p.farm import lock as records
from flamenco_p2p.farm.ids import NodeId, parse_id
from flamenco_p2p.farm.lock import Access, Admission, AdmittedMachine, Caller, Role
from flamenco_p2p.rules.cluster.row_merge import Row

Rows = dict[str, str]

_LINK_ID_DIGITS: Final = 16

NOT_LOCKED: Final = "This farm is not locked: on a network that it trusts, nobody needs a code."
HOW_TO_LOCK: Final = "To lock it, press “Lock the farm” or run `flamenco-p2p lock`."
_NEEDS: Final = {
    Role.SUBMIT: "Ask for a link with the role “submit”.",
    Role.EVERYTHING: "Use a machine of the farm, or ask for a link with the role “everything”.",
}

CODE_BYTES: Final = 5
CODE_VALID_S: Final = 600

# Crockford's base-32 alphabet has no characters that look alike.
_ALPHABET: Final = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
_LOOK_ALIKES: Final = str.maketrans("OIL", "011", " -")
_CODE_LENGTH: Final = 8


class KnownLock(Struct, frozen=True, kw_only=True):
    """What a node must know of its locked farm even while its tables are missing or behind."""

    locks: frozenset[str]
    # Only the keys of permanent machines are kept. The tables may delete a temporary machine's key
    # before this node has seen it there, and would then seem to be behind.
    keys: frozenset[bytes]
    farms: frozenset[bytes]
    outside: bool = False  # True if this machine is outside the farm's network.
    # True if this node has applied to join the farm. Tables that lack its admission are then not
    # yet those of this farm.
    invited: bool = False


def parse_access(stored: Mapping[str, str | None]) -> Access:
    """Return the farm's locks, machines and links from its stored settings.

    Rows of unknown kinds are ignored.
    """
    rows = [
        (*[*key.removeprefix(records.ACCESS_PREFIX).split(".", 2), "", ""][:3], text)
        for key, text in sorted(stored.items())
        if key.startswith(records.ACCESS_PREFIX) and text is not None
    ]
    removals = {(lock, name) for lock, kind, name, _ in rows if kind == "removed"}
    unlocks = {(lock, name) for lock, kind, name, _ in rows if kind == "unlocked"}
    ended = frozenset(lock for lock, _ in unlocks)
    locks = frozenset(lock for lock, kind, _, _ in rows if kind == "locked") - ended
    admitted: list[Admission] = []
    names: dict[str, tuple[int, str]] = {}
    links: dict[str, records.Link] = {}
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
                    links[name] = msgspec.json.decode(text, type=records.Link)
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
    rows = _rows([lock], "locked", True)
    for key, machine in machines.items():
        rows |= admitting([lock], key, machine)
    return rows


def naming(lock: str, name: str, now_ms: int) -> Rows:
    """Return the rows that keep a locked farm's name when an older farm is merged into it."""
    return _rows([lock], "named", (now_ms, name))


def unlocking(locks: Iterable[str], key: bytes) -> Rows:
    """Return the rows that unlock a farm by ending `locks`, on request of the machine `key`."""
    return _rows(locks, f"unlocked.{key.hex()}", True)


def admitting(locks: Iterable[str], key: bytes, machine: AdmittedMachine) -> Rows:
    return _rows(locks, f"machine.{key.hex()}", machine)


def admissions(locks: Iterable[str], keys: Iterable[bytes]) -> tuple[str, ...]:
    """Return the names of the rows that let these machines in."""
    return tuple(name for key in keys for name in _rows(locks, f"machine.{key.hex()}", None))


def removing(locks: Iterable[str], key: bytes) -> Rows:
    return _rows(locks, f"removed.{key.hex()}", True)


def adding_link(locks: Iterable[str], link: records.Link) -> Rows:
    return _rows(locks, f"link.{link_id(link.digest)}", link)


def revoking(locks: Iterable[str], link: str) -> Rows:
    return _rows(locks, f"revoked.{link}", True)


def using(locks: Iterable[str], link: str, now_ms: int) -> Rows:
    return _rows(locks, f"used.{link}", now_ms)


def _rows(locks: Iterable[str], name: str, value: object) -> Rows:
    text = msgspec.json.encode(value).decode()
    return {f"{records.ACCESS_PREFIX}{lock}.{name}": text for lock in sorted(locks)}


def digest_of(link_key: str) -> str:
    """Return what the farm stores of a link's key. Keys are random, so a quick hash is enough."""
    return hashlib.sha256(link_key.encode(errors="replace")).hexdigest()


def link_id(digest: str) -> str:
    return digest[:_LINK_ID_DIGITS]


def find_link(access: Access, link_key: str) -> str | None:
    """Return the id of the valid link with this key, or None."""
    digest = digest_of(link_key)
    link = access.links.get(link_id(digest))
    return link_id(digest) if link is not None and link.digest == digest else None


def known_lock(access: Access, key: bytes, farms: Iterable[bytes]) -> KnownLock | None:
    """Return what the node with this key saves about its lock; None if the farm is open."""
    if not access.locks:
        return None
    own = access.machines.get(key, AdmittedMachine(node="", name=""))
    return KnownLock(
        locks=access.locks, keys=access.permanent_keys(), farms=frozenset(farms),
        outside=own.outside, invited=own.applied and not own.temporary,
    )  # fmt: skip


def valid_access(stored: Access, known: KnownLock | None, key: bytes) -> Access:
    """Return the access rules that count for a node: normally `stored`, as its tables have them.

    After a farm has admitted the node, its old tables count as empty until the farm's tables, with
    that admission, have arrived.
    """
    own = (one.lock for ones in stored.admissions.values() for one in ones if one.key == key)
    if known and known.invited and key in known.keys and known.locks.isdisjoint(own):
        return Access()
    return stored


def is_ahead_of(known: KnownLock, access: Access) -> bool:
    """Return whether a node's saved lock is ahead of its tables: it is joining, or lost them."""
    in_tables = access.machines.keys() | access.removed
    return bool(known.locks - access.ended) and not known.keys <= in_tables


def admitted_keys(access: Access, known: KnownLock | None) -> frozenset[bytes] | None:
    """Return the keys of the machines with which a node talks; None if the farm is open."""
    if known is not None and is_ahead_of(known, access):
        return (known.keys | frozenset(access.machines)) - access.removed
    return frozenset(access.machines) if access.locks else None


def may_introduce(access: Access, manager: bytes) -> bool:
    """Return whether this node may tell its peers the public key of the manager.

    It still may after the farm was unlocked, as some peers may not have heard of that.
    """
    return manager in access.machines if access.locks else bool(access.ended)


def introduced_keys(access: Access, managers: Mapping[bytes, bytes]) -> frozenset[bytes]:
    """Return the keys of managers that admitted machines follow, but this node does not know.

    `managers` maps the key of each connected machine to the key of its manager. A node hears of
    admissions only from the manager, so it must talk even with a manager that is new to it.
    """
    known = {b"", *(one.key for ones in access.admissions.values() for one in ones)}
    return frozenset(managers[key] for key in managers.keys() & access.machines.keys()) - known


def refusal(caller: Caller, needed: Role) -> NotAllowed | None:
    if caller.role >= needed:
        return None
    if needed is Role.NODE:
        return Locked("This farm is locked, and only its own nodes may do that.")
    if caller.role is Role.OPEN:
        return Locked(
            "This farm is locked.",
            remedy="Use a link as its address. People on its machines make one with "
            "`flamenco-p2p links add NAME`, or with “Make a link” under Settings, Access.",
        )
    what = {Role.LOOK: "only look", Role.SUBMIT: "only look and manage jobs"}
    return NotAllowed(
        f"This link may {what[caller.role]}." if caller.role in what else "No link may do that.",
        remedy=_NEEDS.get(needed, "Do it on the node's own machine."),
    )


def closed_network() -> Locked:
    return Locked(
        "This farm is closed here, as it does not trust this network.",
        remedy="If the network is yours, press “Trust This Network” on a machine of the farm, "
        "under Settings on its own page.",
    )


def is_still_valid(caller: Caller, access: Access, admitted: frozenset[bytes]) -> bool:
    is_link_valid = not caller.link or caller.link in access.links
    return is_link_valid and (not caller.via or caller.via in admitted)


class CodeProofs(NamedTuple):
    """What each side sends to show that it knows the join code, without revealing the code."""

    newcomer: bytes
    farm: bytes


def format_code(random: bytes) -> str:
    """Return a code such as 7KQ2-M9XD."""
    return _in_groups(random, _CODE_LENGTH)


def parse_secret(text: str) -> tuple[str, str]:
    """Parse a typed join code or access link. Raises `Refused`.

    Return the secret that both sides share, and the link's key, which is "" for a code.
    """
    if key := records.link_in(text.strip()).removeprefix(records.LINK_PREFIX):
        return digest_of(key), key
    plain = text.strip().upper().translate(_LOOK_ALIKES)
    if len(plain) != _CODE_LENGTH or not set(plain) <= set(_ALPHABET):
        raise Refused(
            "A code has eight letters and digits, such as 7KQ2-M9XD.",
            remedy="Get one on a machine of the farm: “Make a code”, or `flamenco-p2p invite`.",
            is_for_other_machine=True,
        )
    return f"{plain[:4]}-{plain[4:]}", ""


def fingerprint(key: bytes) -> str:
    """Return twelve characters by which people recognise a key."""
    return _in_groups(hashlib.sha256(key).digest(), 12)


def code_proofs(code: str, *, newcomer: bytes, member: bytes, nonce: bytes) -> CodeProofs:
    """Return the proofs by which a newcomer and a member show that they know a join code.

    The proofs are bound to the keys of both and to the newcomer's random `nonce`. A machine in the
    middle sees other keys, and would have to try 2^40 codes in ten minutes. So this function is
    slow on purpose: it takes a tenth of a second.
    """
    salt = b"flamenco-p2p code 1\0" + newcomer + member + nonce
    secret = hashlib.scrypt(code.encode(), salt=salt, n=1 << 15, r=8, p=1, maxmem=1 << 26)
    return CodeProofs(*(hmac.digest(secret, side, "sha256") for side in (b"newcomer", b"farm")))


def _in_groups(data: bytes, length: int) -> str:
    number = int.from_bytes(data)
    text = "".join(_ALPHABET[number >> 5 * place & 31] for place in range(length))
    return "-".join(text[start : start + 4] for start in range(0, length, 4))


def record_of(access: Access, node: NodeId) -> tuple[str, ...]:
    """Return a node's *record*: each time that it was admitted, and each unlocking of the farm."""
    own = map(_admission, access.admissions.get(node, ()))
    return (*own, *starmap(_unlock, sorted(access.unlocks)))


def _admission(one: Admission) -> str:
    return f"{one.lock}+{one.key.hex():.16}"


def _unlock(lock: str, key: str) -> str:
    return f"{lock}-{key:.16}"


def is_newcomer(access: Access, node: NodeId, record: Collection[str]) -> bool:
    """Return whether a node is new to the locked farm, judging by the `record` that it sends.

    A newcomer's history was written outside the farm. Either it lacks what has let the machine in
    (its admission or, after its removal, the unlock), or a removed machine has unlocked it. The
    farm never merges into such a history, and takes only new jobs from it. A machine that was off
    when the farm was locked lacks its admission, too, but is no newcomer, as it did not apply.
    """
    if unknown := {*record}.difference(record_of(access, node)):
        removed = (one for one in chain(*access.admissions.values()) if one.removed)
        if any(_unlock(one.lock, one.key.hex()) in unknown for one in removed):
            return True
    for one in reversed(access.admissions.get(node, ())):
        if _admission(one) in record:
            unlocks = {_unlock(lock, key) for lock, key in access.unlocks if lock == one.lock}
            has_new_key = any(name.startswith(f"{one.lock}+") for name in unknown)
            return one.removed and unlocks.isdisjoint(record) and not has_new_key
        if one.machine.applied and one.lock in access.locks:
            return True
    return False


def ended_by_others(access: Access, key: bytes) -> frozenset[str]:
    """Return the ids of the locks that were ended, unless by a removed machine or by `key`."""
    removed = (one for one in chain(*access.admissions.values()) if one.removed or one.key == key)
    return access.ended - {
        one.lock for one in removed if (one.lock, one.key.hex()) in access.unlocks
    }


class NewcomerRows:
    """Selects the table rows that a locked farm takes over from a machine that has just joined.

    The rows arrive in several payloads, and an instance handles one of them. Tables must come in
    the order of `store/schema`. `exists` tells by table and id whether the farm has a job, a worker
    or a tag. `arriving` has the jobs that earlier payloads have begun, and that do not exist yet.
    """

    def __init__(
        self, node: NodeId, exists: Callable[[str, bytes], bool], arriving: Iterable[bytes]
    ) -> None:
        self._node = node
        self._exists = exists
        self.jobs = set(arriving)

    def select(self, table: str, rows: list[Row]) -> list[Row]:
        """Return the rows to merge: the newcomer's own jobs, and the tags and workers they name."""
        if key := {"jobs": "job_id", "workers": "worker_id", "worker_tags": "tag_id"}.get(table):
            rows = [row for row in rows if not self._exists(table, row[key])]
        if table == "jobs":
            # A deleted job is left out: it may be a job of the farm that only another part of the
            # farm has so far, and would be deleted there.
            self.jobs -= {row["job_id"] for row in rows}
            self.jobs |= {row["job_id"] for row in rows if not _is_deleted(row)}
        if table == "journal":
            return [row for row in rows if row["about"] in self.jobs]
        if table == "workers":
            return [self._worker(row) for row in rows]
        if table == "worker_tags":
            return rows
        return [row for row in rows if table != "removed_jobs" and row.get("job_id") in self.jobs]

    def _worker(self, worker: Row) -> Row:
        """Mark a worker as deleted unless it is the newcomer's own, so its password is useless."""
        if worker["node_id"] != self._node and worker["deleted_ms"] is None:
            return worker | {"deleted_ms": worker["updated_ms"]}
        return worker


def _is_deleted(job: Row) -> bool:
    return bool(job["binned"] or job["delete_requested_ms"])
