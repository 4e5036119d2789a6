"""The manager's part of a locked farm: locking, admitting and removing machines, and applicants."""

import asyncio
import hmac
import secrets
from collections.abc import Callable, Collection
from typing import Final

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.client.node_key import is_signed_by_link, verifier_of_link
from flamenco_p2p.common.errors import Conflict, NotAllowed, Refused, Unknown
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm.decisions import ChangeAccess, is_removed
from flamenco_p2p.farm.ids import format_id, parse_id
from flamenco_p2p.farm.lock import Access, AdmittedMachine, Link, LinkRole
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.rules import lock as rules

MAX_LINKS: Final = 1000
_LINK_KEY_BYTES: Final = 16

GONE_AFTER_S: Final = 30.0
# A new manager gives machines this long to repeat their requests to join, as they may first try the
# former manager's machine.
ASK_AGAIN_S: Final = 8.0
MAX_WAITING: Final = 500
MAX_WAITING_PER_ADDRESS: Final = 16
MAX_CODES: Final = 10
MAX_WRONG_CODES: Final = 20

ProofsOf = Callable[[str], rules.CodeProofs]
"""Computes the proofs that a newcomer and the farm know an invitation code or a link's key.

The proofs are valid only for the connection of the present request. This blocks.
"""

ABSENT_ROUNDS: Final = 60
"""A temporary node loses its admission after it was absent at this many checks, one a second.

A node needs some seconds to connect after its admission, or to reach a new manager.
"""


class AccessChanges(ManagerPart):
    """Changes which machines and links have access to a locked farm. Requests are idempotent."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._locking = asyncio.Lock()
        # This counts at how many checks in a row each temporary node was absent, by the node's
        # public key.
        self._absent: dict[bytes, int] = {}

    async def access(self) -> Access:
        return rules.parse_access(await self._reads.settings())

    async def locked_access(self) -> Access:
        access = await self.access()
        if not access.locks:
            raise Conflict(rules.NOT_LOCKED, remedy=rules.HOW_TO_LOCK)
        return access

    async def members(self) -> dict[bytes, AdmittedMachine]:
        """Return the machines that would be admitted if the farm were locked now, by their keys."""
        (_, recorded, _), access = await self._reads.identity(), await self.access()
        nodes = {node: (name, key, False) for node, name, key in recorded if not is_removed(key)}
        # Online nodes are added, as temporary nodes are never recorded, and other nodes only a
        # moment after they have joined.
        nodes |= {
            one.id: (one.name, one.public_key, one.temporary)
            for one in self._nodes()
            if one.online and one.public_key and one.id not in {row[0] for row in recorded}
        }
        return {
            key: AdmittedMachine(
                node=format_id(node), name=name, temporary=temporary,
                outside=access.is_outside(node),
            )
            for node, (name, key, temporary) in nodes.items()
        }  # fmt: skip

    async def lock(self, own_key: bytes, seen: Collection[str] | None, name: str) -> None:
        """Lock the farm under the name `name`, admitting its present machines.

        `seen` are the keys of the machines that a person has agreed to, or None for all. Raises
        `Conflict` if another machine has joined since.
        """
        async with self._locking:
            if (await self.access()).locks:
                return
            machines = await self.members()
            for key, machine in machines.items():
                if seen is not None and key != own_key and key.hex() not in seen:
                    raise Conflict(
                        f"“{machine.name}” has just joined, so the farm was not locked.",
                        remedy="Check the list of machines, and lock it again.",
                    )
            lock = secrets.token_hex(8)
            values = rules.locking(lock, machines) | rules.naming(lock, name, clock.now_ms())
            await self._change(values, "locked")

    async def unlock(self, locks: Collection[str], key: bytes) -> None:
        """Unlock the farm by ending the locks with these ids.

        `key` is the public key of the machine on which that was requested.
        """
        if locks:
            await self._change(rules.unlocking(locks, key), "unlocked")

    async def admit(self, key: bytes, machine: AdmittedMachine, deed: str = "admitted") -> None:
        """Admit a machine to the locked farm.

        `deed` is the word that the journal records for this.
        """
        access = await self.locked_access()
        await self._change(rules.admitting(access.locks, key, machine), deed, machine.name)

    async def remove(self, key: bytes) -> None:
        access = await self.access()
        if (machine := access.machines.get(key)) is not None:
            await self._change(rules.removing(access.locks, key), "locked-out", machine.name)

    async def add_link(self, name: str, role: LinkRole) -> tuple[str, str]:
        """Create an access link, and return its id and its secret key."""
        access, name = await self.locked_access(), printable_name(name)
        if not name:
            raise Refused("A link needs a name.", remedy="Name the person or program it is for.")
        if len(access.links) >= MAX_LINKS:
            raise Refused(f"A farm can have {MAX_LINKS} links.", remedy="Revoke some first.")
        key = secrets.token_hex(_LINK_KEY_BYTES)
        link = Link(
            name=name,
            role=role,
            digest=rules.digest_of(key),
            created_ms=clock.now_ms(),
            verifier=verifier_of_link(key),
        )
        await self._change(rules.adding_link(access.locks, link), "link-added", name, role)
        return rules.link_id(link.digest), key

    async def revoke_link(self, link: str) -> None:
        access = await self.locked_access()
        if link not in access.links:
            raise Unknown(
                "There is no such link.",
                remedy="See the settings under “Access”, or `flamenco-p2p links`.",
            )
        name = access.links[link].name
        await self._change(rules.revoking(access.locks, link), "link-revoked", name)

    async def record_use(self, link: str) -> None:
        access = await self.access()
        if link in access.links:
            await self._change(rules.using(access.locks, link, clock.now_ms()))

    async def expire_temporary_keys(self) -> None:
        """Withdraw the admission of temporary nodes that have been gone for a while.

        Call this once a second. A node that is only silent stays admitted for as long as its worker
        is listed.
        """
        access = self._settings.access
        temporary = {key: one.node for key, one in access.machines.items() if one.temporary}
        if not temporary:
            self._absent.clear()
            return
        present = {one.id for one in self._nodes() if one.online or not one.temporary}
        present |= {one.node for one in self._live_state.workers.values() if one.node}
        self._absent = {
            key: self._absent.get(key, 0) + 1
            for key, node in temporary.items()
            if parse_id(node) not in present
        }
        if gone := [key for key, rounds in self._absent.items() if rounds >= ABSENT_ROUNDS]:
            deleted = rules.admissions(access.locks, gone)
            await self._proposer.propose(ChangeAccess(rows={}, deleted=deleted))
            self._absent = {key: rounds for key, rounds in self._absent.items() if key not in gone}

    async def _change(
        self, values: rules.Rows, deed: str = "", name: str = "", detail: str = ""
    ) -> None:
        await self._proposer.propose(ChangeAccess(rows=values, deed=deed, name=name, detail=detail))


def printable_name(name: str) -> str:
    return normalize_name("".join(filter(str.isprintable, name)))[:80].strip()


class Applicant(Struct, kw_only=True):
    """A node or one of Flamenco's workers that asks to join a locked farm.

    Only a node has a `machine`. `admitted` is None until a person has decided.
    """

    name: str
    address: str
    machine: AdmittedMachine | None = None
    admitted: bool | None = None
    seen_s: float = 0.0


class Code(Struct, kw_only=True):
    until_s: float
    outside: bool  # True if the code is for a machine outside the farm's network.
    wrong: int = 0  # This counts the wrong codes that anybody has tried since this code was made.
    # The machine with this key has used the code, and may send it again if the answer was lost.
    used_by: bytes | None = None


class WaitingRoom:
    """Holds the machines that ask to join a locked farm, and the valid invitation codes.

    Both are only in memory, since applicants ask again, and a new code takes one click.
    """

    def __init__(self, *, takes_over: bool = False) -> None:
        """`takes_over` says that machines may have asked a former manager to let them join."""
        self._applicants: dict[str, Applicant] = {}
        self._codes: dict[str, Code] = {}
        # Proofs are checked one at a time, so that strangers can occupy one core at most.
        self._checking = asyncio.Lock()
        self._complete_s = clock.steady_s() + ASK_AGAIN_S * takes_over

    @property
    def is_complete(self) -> bool:
        """Whether all applicants have had the time to ask this manager since it took over."""
        return clock.steady_s() >= self._complete_s

    def waiting(self) -> dict[str, Applicant]:
        return {name: one for name, one in self._present().items() if one.admitted is None}

    def _present(self) -> dict[str, Applicant]:
        since_s = clock.steady_s() - GONE_AFTER_S
        self._applicants = {
            name: one for name, one in self._applicants.items() if one.seen_s > since_s
        }
        return self._applicants

    def register(self, applicant_id: str, applicant: Applicant) -> Applicant:
        """Add or refresh an applicant; return the stored record. Raises `NotAllowed`."""
        present = self._present()
        if applicant_id not in present:
            neighbours = sum(one.address == applicant.address for one in present.values())
            if len(present) >= MAX_WAITING or neighbours >= MAX_WAITING_PER_ADDRESS:
                raise NotAllowed("Too many machines ask to join.", remedy="Use a code or a link.")
        known = present.setdefault(applicant_id, applicant)
        known.seen_s = clock.steady_s()
        return known

    async def find(self, applicant_id: str) -> Applicant:
        """Return an applicant, waiting if it may so far have asked only the former manager.

        Raises `Unknown`.
        """
        while applicant_id not in self._present() and not self.is_complete:  # noqa: ASYNC110 -- or a time
            await asyncio.sleep(0.1)
        if (applicant := self._present().get(applicant_id)) is None:
            raise Unknown("That machine does not ask to join any more.", remedy="Is it still on?")
        return applicant

    def leave(self, applicant_id: str) -> None:
        self._applicants.pop(applicant_id, None)

    def clear(self) -> None:
        self._applicants.clear()
        self._codes.clear()

    def new_code(self, *, outside: bool) -> str:
        """Return a new invitation code.

        If there are too many codes, a used code becomes invalid, or else the oldest code.
        """
        code = rules.format_code(secrets.token_bytes(rules.CODE_BYTES))
        self._codes[code] = Code(until_s=clock.steady_s() + rules.CODE_VALID_S, outside=outside)
        used_first = sorted(self._codes.items(), key=lambda one: one[1].used_by is None)
        self._codes = dict(used_first[-MAX_CODES:])
        return code

    async def check_link(self, link: Link | None, proof: bytes, proofs_of: ProofsOf) -> bytes:
        """Check a newcomer's proof that it knows an access link that may admit machines.

        Returns the farm's own proof for the newcomer. Raises `NotAllowed`.
        """
        if link is not None and link.role == "everything":
            async with self._checking:
                proofs = await asyncio.to_thread(proofs_of, link.digest)
            if is_signed_by_link(link.verifier, proofs.newcomer, proof):
                return proofs.farm
        raise NotAllowed("Only a valid link with the role “everything” lets machines in.")

    async def redeem(self, key: bytes, proof: bytes, proofs_of: ProofsOf) -> tuple[Code, bytes]:
        """Use up the invitation code that a newcomer proves to know.

        Returns the code's record, and the farm's own proof for the newcomer. Raises `NotAllowed`.
        """
        async with self._checking:
            self._codes = {
                text: code
                for text, code in self._codes.items()
                if code.until_s > clock.steady_s() and code.wrong < MAX_WRONG_CODES
            }
            codes = [one for one in self._codes.items() if one[1].used_by in (None, key)]
            for text, code in reversed(codes):
                proofs = await asyncio.to_thread(proofs_of, text)
                if hmac.compare_digest(proof, proofs.newcomer) and text in self._codes:
                    code.used_by = key
                    return code, proofs.farm
            for _, code in codes:
                code.wrong += 1
        raise NotAllowed(
            "This code is wrong, was used already, or is older than ten minutes.",
            remedy="Check it, or get a new one on a machine of the farm: “Make a code”, or "
            "`flamenco-p2p invite`.",
            is_for_other_machine=True,
        )
