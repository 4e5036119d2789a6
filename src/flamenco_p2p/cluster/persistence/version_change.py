"""Take over the data that another version of the program has left, at the node's start.

The node saves a copy, migrates the tables, and applies the rest of the log with today's code. Then
it begins a generation of its own, and cuts the log, so that no older entry is read or sent again.
A kill at any moment is harmless: the next start restores the copy, and begins again.
"""

import logging
import random
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from flamenco_p2p import __version__, clock
from flamenco_p2p.cluster.persistence import recovery
from flamenco_p2p.cluster.persistence.recovery import RAFT_DB, SNAPSHOT_FOLDER, RecoveredState
from flamenco_p2p.cluster.persistence.way_back import WayBack
from flamenco_p2p.common.errors import ProgramTooOld
from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.data_folder import WRITE_FAILED_MARK
from flamenco_p2p.raft.new_version import branch_off
from flamenco_p2p.raft.types import Entry, MemberId, node_id_of
from flamenco_p2p.store import database
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.migrations import upgrade_entry
from flamenco_p2p.store.snapshots import FARM_DB, INCOMING, make_snapshot
from flamenco_p2p.store.tables import FORMAT
from flamenco_p2p.system import disk
from flamenco_p2p.system.tools import text_of

log = logging.getLogger(__name__)

VERSION_FILE: Final = "data-version"
"""It names the version that has written the log, and after a space the format of the tables."""

_OWN_DATABASES: Final = {
    "homes.db": "homes", "digests.db": "digests", "worker/outbox.sqlite": "outbox",
}  # fmt: skip
"""They are not replicated. Only a new format makes a former version go back to their copies."""


def open_as_this_version(folder: Path, member_id: MemberId, way_back: WayBack) -> RecoveredState:
    """Open the databases like `recovery.open_databases`, whichever version has used them last.

    If that version could no longer read them, the way back stays open. Blocks.
    """
    own = own_version()
    if (saved_by := way_back.load()) and not saved_by == text_of(folder / VERSION_FILE) == own:
        way_back.restore(_replicated_files(folder))
    # Older tables may also have come from a backup, which has left the file of the version alone.
    has_older_tables = 0 < database.stored_version(folder / FARM_DB) < FORMAT
    if (former := text_of(folder / VERSION_FILE)) != own or has_older_tables:
        converted = [
            folder / name
            for name, kind in _OWN_DATABASES.items()
            if 0 < database.stored_version(folder / name) < database.newest_version(kind)
        ]
        if any(map(Path.exists, _replicated_files(folder))):
            way_back.save([*_replicated_files(folder), *converted], own)
            (folder / VERSION_FILE).unlink(missing_ok=True)
            try:
                _migrate(folder, member_id)
            except ProgramTooOld:
                way_back.restore(_replicated_files(folder))
                raise
        disk.write_atomically(folder / VERSION_FILE, own.encode(), private=True)
        disk.flush(folder)
        # Programs that wrote no such file cannot go back, and the others need no copy of data that
        # they can still read.
        if not former or (former.endswith(f" {FORMAT}") and not converted):
            way_back.give_up()
    return recovery.open_databases(folder, member_id)


def own_version() -> str:
    return f"{__version__} {FORMAT}"


def _replicated_files(folder: Path) -> list[Path]:
    """Return the files that describe the farm's data together, whether or not they exist."""
    names = (VERSION_FILE, RAFT_DB, FARM_DB, INCOMING, WRITE_FAILED_MARK, recovery.LEFT_FARM_MARK)
    return [*(folder / name for name in names), *_snapshots(folder)]


def _snapshots(folder: Path) -> list[Path]:
    found = files_in(folder / SNAPSHOT_FOLDER, SNAPSHOT_FOLDER)
    return [path for path in found if path.suffix == ".db"]


def _migrate(folder: Path, member_id: MemberId) -> None:
    recovery.mark_untrusted(folder)  # Damage can be repaired only while the log is whole.
    opened = recovery.open_databases(folder, member_id)  # This upgrades the tables.
    raft_log, state = opened.files
    with closing(raft_log), closing(state):
        _apply(state, [*map(upgrade_entry, opened.entries)])
        for snapshot in _snapshots(folder):
            snapshot.unlink()
        if not state.applied_index:
            return
        rng, now_ms = random.SystemRandom(), clock.now_ms()
        branch = branch_off(state.base, node_id_of(member_id), rng, now_ms)
        raft_log.save([branch])
        _apply(state, branch.entries)
        make_snapshot(folder / FARM_DB, folder / SNAPSHOT_FOLDER)  # Repairs begin with it.
        raft_log.compact(state.checkpoint())
    log.info("version %s goes on with the data, after entry %d", __version__, raft_log.last - 1)


def _apply(state: FarmState, entries: Sequence[Entry]) -> None:
    while entries and state.applied_index < entries[-1].index:
        state.apply(entries)  # It stops at each entry that asks for the hash of the rows.
