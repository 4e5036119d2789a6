"""A newer version of this program, which knows more levels of the farm's tables."""

import pytest

from flamenco_p2p.store.tables import newest_level

SCRIPTS: dict[int, str] = {}
NEWEST = newest_level()
A_COLUMN = """-- A comment; with a semicolon.
ALTER TABLE nodes ADD COLUMN colour TEXT NOT NULL DEFAULT 'red; green';
CREATE TABLE flags (
    flag TEXT PRIMARY KEY -- one; each
) WITHOUT ROWID, STRICT;
"""
NOTHING = "-- From here on the log may hold a decision that older programs do not know.\n"


def knows(patch: pytest.MonkeyPatch, *more: str) -> None:
    """Let this program know a further level for each of these scripts, and no others."""
    for level in [level for level in SCRIPTS if level > NEWEST]:
        patch.delitem(SCRIPTS, level)
    for level, script in enumerate(more, start=NEWEST + 1):
        patch.setitem(SCRIPTS, level, script)
