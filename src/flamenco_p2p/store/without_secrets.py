"""Makes the log entries and snapshots for temporary nodes, which lack the farm's secret settings.

The rows are left out, not emptied, so no merge can bring an empty value back into the farm.
"""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final

from msgspec import structs

from flamenco_p2p.farm.decisions import AnyDecision, ChangeSettings, MergeRows
from flamenco_p2p.raft.types import Entry, EntryKind
from flamenco_p2p.rules.secrets import SECRET_PREFIXES
from flamenco_p2p.store import payloads
from flamenco_p2p.store.database import queries
from flamenco_p2p.wire.cluster.decisions import decode_batch, encode_batch

FARM = queries("farm")

_MARKS: Final = tuple(prefix.encode() for prefix in SECRET_PREFIXES)


def entry_without_secrets(entry: Entry) -> Entry:
    has_decisions = entry.kind in (EntryKind.SETUP, EntryKind.WORK)
    # Searching is much faster than decoding, and few entries change such a setting.
    if not has_decisions or not any(mark in entry.payload for mark in _MARKS):
        return entry
    node, batch = decode_batch(entry.payload)
    batch = [structs.replace(one, decision=_without_secrets(one.decision)) for one in batch]
    return structs.replace(entry, payload=encode_batch(node, batch))


def _without_secrets(decision: AnyDecision) -> AnyDecision:
    match decision:
        case ChangeSettings(values=values):
            kept = {key: text for key, text in values.items() if _is_harmless(key)}
            return ChangeSettings(values=kept)
        case MergeRows(payload=payload):
            sections = payloads.unpack(payload)
            for section in (one for one in sections if one.table == "settings"):
                at = section.columns.index("key")
                section.values[:] = [row for row in section.values if _is_harmless(row[at])]
            return MergeRows(payload=payloads.pack(one for one in sections if one.values))
        case _:
            return decision


def _is_harmless(key: str) -> bool:
    return not key.startswith(SECRET_PREFIXES)


def copy_without_secrets(snapshot: Path, target: Path) -> None:
    """Blocks; raises `OSError` and `sqlite3.Error`."""
    shutil.copyfile(snapshot, target)
    with closing(sqlite3.connect(target, isolation_level=None)) as db:
        db.execute("PRAGMA journal_mode = OFF")
        secret = [(key,) for key, _ in db.execute(FARM["settings"]) if not _is_harmless(key)]
        db.executemany(FARM["delete_setting"], secret)
        db.execute("VACUUM")  # Free pages still hold deleted and former values.
