"""Lock and unlock the farm, admit and remove machines, and make and revoke links."""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Collection
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.client.node_key import verifier_of_link
from flamenco_p2p.farm.access import Access, AdmittedMachine, Link, LinkRole
from flamenco_p2p.farm.decisions import ChangeAccess, is_removed
from flamenco_p2p.farm.errors import Conflict, Refused, Unknown
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.text import normalize_name
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.jobs.control import OlderMembers
from flamenco_p2p.rules.access import rows
from flamenco_p2p.store.database import LOCKING

MAX_LINKS: Final = 1000
_LINK_KEY_BYTES: Final = 16
_LEVEL_WAIT_S: Final = 5.0  # a new farm raises its level after a moment
_LEVEL_POLL_S: Final = 0.05


class AccessChanges(ManagerPart):
    """Carries out what people request. Repeating a request changes nothing more."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._locking = asyncio.Lock()

    async def access(self) -> Access:
        """Return who is let in."""
        return rows.parse_access(await self._reads.settings())

    async def locked_access(self) -> Access:
        """Return who is let in. Raises `Conflict` in an open farm."""
        access = await self.access()
        if not access.locks:
            raise Conflict(
                "This farm is not locked, so everybody on its network is let in.",
                remedy="To lock it, run `flamenco-p2p lock`.",
            )
        return access

    async def members(self) -> dict[bytes, AdmittedMachine]:
        """Return the machines that a lock would admit now, by key."""
        (_, recorded, _), access = await self._reads.identity(), await self.access()
        nodes = {node: (name, key, False) for node, name, key in recorded if not is_removed(key)}
        # Temporary nodes are never recorded, and others only a moment after they have joined.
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
        """Lock the farm `name`. `seen`: the keys that a person has agreed to. Raises `Conflict`."""
        async with self._locking:
            if (await self.access()).locks:
                return
            until_s = clock.steady_s() + _LEVEL_WAIT_S
            while await self._reads.level() < LOCKING:
                if clock.steady_s() > until_s:
                    raise OlderMembers("Update them first, or `flamenco-p2p forget` them.")
                await asyncio.sleep(_LEVEL_POLL_S)
            machines = await self.members()
            for key, machine in machines.items():
                if seen is not None and key != own_key and key.hex() not in seen:
                    raise Conflict(
                        f"“{machine.name}” has just joined, so the farm was not locked.",
                        remedy="Check the list of machines, and lock it again.",
                    )
            lock = secrets.token_hex(8)
            values = rows.locking(lock, machines) | rows.naming(lock, name, clock.now_ms())
            await self._change(values, "locked")

    async def unlock(self, locks: Collection[str], key: bytes) -> None:
        """End these locks, as asked on the machine with this key."""
        if locks:
            await self._change(rows.unlocking(locks, key), "unlocked")

    async def admit(self, key: bytes, machine: AdmittedMachine, deed: str = "admitted") -> None:
        """Let a machine in. `deed`: for the journal."""
        access = await self.locked_access()
        await self._change(rows.admitting(access.locks, key, machine), deed, machine.name)

    async def remove(self, key: bytes) -> None:
        """Keep a machine out for good."""
        access = await self.access()
        if (machine := access.machines.get(key)) is not None:
            await self._change(rows.removing(access.locks, key), "locked-out", machine.name)

    async def add_link(self, name: str, role: LinkRole) -> tuple[str, str]:
        """Return the id and the key of a new link."""
        access, name = await self.locked_access(), printable_name(name)
        if not name:
            raise Refused("A link needs a name.", remedy="Name the person or program it is for.")
        if len(access.links) >= MAX_LINKS:
            raise Refused(f"A farm can have {MAX_LINKS} links.", remedy="Revoke some first.")
        key = secrets.token_hex(_LINK_KEY_BYTES)
        link = Link(
            name=name,
            role=role,
            digest=rows.digest_of(key),
            created_ms=clock.now_ms(),
            verifier=verifier_of_link(key),
        )
        await self._change(rows.adding_link(access.locks, link), "link-added", name, role)
        return rows.link_id(link.digest), key

    async def revoke_link(self, link: str) -> None:
        """End a link for good. Raises `Unknown`."""
        access = await self.locked_access()
        if link not in access.links:
            raise Unknown("There is no such link.", remedy="List them with `flamenco-p2p links`.")
        name = access.links[link].name
        await self._change(rows.revoking(access.locks, link), "link-revoked", name)

    async def record_use(self, link: str) -> None:
        """Record that a link is being used."""
        access = await self.access()
        if link in access.links:
            await self._change(rows.using(access.locks, link, clock.now_ms()))

    async def _change(
        self, values: rows.Rows, deed: str = "", name: str = "", detail: str = ""
    ) -> None:
        await self._proposer.propose(ChangeAccess(rows=values, deed=deed, name=name, detail=detail))


def printable_name(name: str) -> str:
    """Return a name that somebody has sent, fit to be shown."""
    return normalize_name("".join(filter(str.isprintable, name)))[:80].strip()
