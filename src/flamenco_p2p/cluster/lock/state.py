"""Whether this node's farm is locked, and which keys are admitted.

Both facts are in the farm's tables. A file has them, too, for a node that is just joining, and so
that a node whose tables are lost or behind is never open for a moment.
"""

import asyncio
import logging
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.farm.events import SettingsChanged
from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.farm.lock import ACCESS_PREFIX, Access
from flamenco_p2p.raft.messages import AccessRecord
from flamenco_p2p.rules import lock as rules
from flamenco_p2p.rules.lock import KnownLock
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.system.background import ProblemLog
from flamenco_p2p.system.disk import read_ids, read_json, write_atomically, write_ids

log = logging.getLogger(__name__)

FILE_NAME: Final = "admitted.json"


class LockState:
    """Follows the farm's lock, and tells this node's connections which keys to admit.

    `stored` is the lock as the tables have it. `access` is the same, but it is empty while the
    tables are still those from before this node was admitted. The function `farms` returns the
    farm's ids from the tables.
    """

    def __init__(
        self, folder: Path, node: NodeId, reads: FarmReads, farms: Callable[[], Iterable[FarmId]]
    ) -> None:
        self.connector = lines_of(node)
        self._node, self.own_key = node, self.connector.own.public
        self._removed_by_path = folder / "removed-by"
        # The members of the farms that have removed this node, each encoded by `_member`.
        self._removed_by = frozenset[bytes]()
        self.access = self.stored = Access()
        self._path = folder / FILE_NAME
        self._reads = reads
        self._farms = farms
        self._rows: dict[str, str | None] = {}
        self._known: KnownLock | None = None
        self._managers: dict[bytes, bytes] = {}
        self._unsaved = asyncio.Event()
        self._saving = asyncio.Lock()
        self._listeners: list[Callable[[], None]] = []
        self._problem_log = ProblemLog(log, f"Cannot write {self._path}")

    @property
    def locks(self) -> frozenset[str]:
        """The ids of the locks that are in force."""
        known = frozenset() if self._known is None else self._known.locks
        return (self.access.locks | known) - self.access.ended

    @property
    def joining(self) -> frozenset[FarmId]:
        """The ids of the farm that has just admitted this node; empty once its tables are here."""
        if self._known is None or not rules.is_ahead_of(self._known, self.access):
            return frozenset()
        return frozenset(map(FarmId, self._known.farms))

    @property
    def is_outside(self) -> bool:
        """Whether this machine is outside the network of its locked farm."""
        return self._known is not None and self._known.outside

    @property
    def record(self) -> AccessRecord:
        """This node's admissions to locked farms, and all unlockings, as its own tables have them.

        Other parts of the farm tell from this record whether the node is a newcomer, whose data was
        written outside the farm.
        """
        return rules.record_of(self.stored, self._node)

    def is_newcomer(self, node: NodeId, record: AccessRecord) -> bool:
        return rules.is_newcomer(self.access, node, record)

    def may_introduce(self, manager: bytes) -> bool:
        return rules.may_introduce(self.access, manager)

    async def record_removal(self, told_by: bytes) -> None:
        """Remember that the farm of the member with the key `told_by` has removed this node.

        The node then keeps away from members that have missed the removal, because they would still
        merge all of its data into the farm.
        """
        admitted = [one for ones in self.access.admissions.values() for one in ones]
        locks = {one.lock for one in admitted if one.key == told_by}
        locks -= rules.ended_by_others(self.access, self.own_key)
        if locks and not all(self.has_missed_removal(told_by, [lock]) for lock in locks):
            self._removed_by |= {self._member(a.lock, a.key) for a in admitted if a.lock in locks}
            await asyncio.to_thread(write_ids, self._removed_by_path, self._removed_by)

    def has_missed_removal(self, key: bytes, locks: Iterable[str]) -> bool:
        """Return whether this node was removed from a locked farm of the member with `key`.

        If such a member still lets this node in, it has not heard of the removal.
        """
        ended = rules.ended_by_others(self.access, self.own_key)
        return any(self._member(lock, key) in self._removed_by for lock in {*locks} - ended)

    def _member(self, lock: str, key: bytes) -> bytes:
        """Return an id for a member, which stops matching once the lock or our own key changes."""
        return lock.encode() + key + self.own_key

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` after each change; it must be quick and must not fail."""
        self._listeners.append(listener)

    def read_file(self, *, has_left: bool) -> None:
        """Read the lock that was saved before the restart. Blocks.

        With `has_left`, this node has left its farm, and the saved lock is deleted instead.
        """
        if has_left:
            self._path.unlink(missing_ok=True)
        self._known = read_json(self._path, KnownLock, warns=True) or self._known
        self._removed_by = read_ids(self._removed_by_path)

    async def load(self) -> None:
        stored = await self._reads.settings()
        self._rows = {key: text for key, text in stored.items() if key.startswith(ACCESS_PREFIX)}
        self._update()

    def on_event(self, event: SettingsChanged) -> None:
        rows = {k: text for k, text in event.values.items() if k.startswith(ACCESS_PREFIX)}
        if rows:
            self._rows = {k: text for k, text in (self._rows | rows).items() if text}
            self._update()

    async def accept(self, invitation: KnownLock) -> None:
        """Take over the lock of the farm that has just admitted this node, and save it."""
        self._known = invitation
        self._unsaved.set()
        self._update()
        await self._save()

    def set_managers(self, managers: dict[bytes, bytes]) -> None:
        """Also admit the managers that connected members name, if this node does not know them yet.

        `managers` maps the key of each connected node to the key of its manager.
        """
        before = rules.introduced_keys(self.access, self._managers)
        self._managers = managers
        if rules.introduced_keys(self.access, managers) != before:
            self._update()

    def withdraw(self) -> None:
        """Stop waiting for the farm that has admitted this node, and use our own tables again."""
        if self._known is not None and self._known.invited:
            self._known = msgspec.structs.replace(self._known, invited=False)
            self._unsaved.set()
            self._update()

    def _update(self) -> None:
        self.stored = rules.parse_access(self._rows)
        self.access = access = rules.valid_access(self.stored, self._known, self.own_key)
        if not self.joining:
            known = rules.known_lock(access, self.own_key, self._farms())
            if known != self._known:
                self._known = known
                self._unsaved.set()
        admitted = rules.admitted_keys(access, self._known)
        self.connector.admit_only(
            admitted and admitted | rules.introduced_keys(access, self._managers)
        )
        for listener in self._listeners:
            listener()

    async def run(self) -> None:
        """Keep the file up to date until cancelled."""
        try:
            while True:
                await self._unsaved.wait()
                await self._save()
        finally:
            await self._save()

    async def _save(self) -> None:
        async with self._saving:
            if not self._unsaved.is_set():
                return
            self._unsaved.clear()
            with self._problem_log.catching():
                if self._known is None:
                    await asyncio.to_thread(self._path.unlink, missing_ok=True)
                else:
                    content = msgspec.json.encode(self._known)
                    await asyncio.to_thread(write_atomically, self._path, content, private=True)
