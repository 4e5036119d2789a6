"""The formats of the farm's data, and the migration that leads to each of them.

The first released format is 7. Old rows get the default of a new column from `schema`, unless the
migration gives them another value. Migrations read no clock and leave `mod` alone: machines migrate
the same rows on their own, and a later merge must find them equal and unchanged.
"""

import sqlite3
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from flamenco_p2p.rules.cluster.row_merge import Row
from flamenco_p2p.store.migrations import conversions


class Migration(NamedTuple):
    """How to get from the previous format to this one.

    `added` names the new columns that a merge sends, by table; a register's stamp is implied.
    `rows` has, by table, a function that returns the changed values of a row, whether it is stored
    or in a merge payload. `finish` derives values from several rows; it runs on today's tables,
    after all rows are converted.
    """

    added: Mapping[str, str] = {}
    rows: Mapping[str, Callable[[Row], Row]] = {}
    finish: Callable[[sqlite3.Connection], None] | None = None


MIGRATIONS: Final = {
    # `since` and `given_up` hold times from here on. Their old values, epochs, stay: they keep
    # their order, precede every time, and are part of the ids of journal entries.
    8: Migration({"jobs": "overrides warnings", "tasks": "stopped stopped_as"}),
    9: Migration(
        {"jobs": "after_jobs not_before max_machines limits dismissed", "attempts": "completion"}
    ),
    10: Migration(
        {"jobs": "device chosen_blender cause", "tasks": "repeats_test", "workers": "is_temporary"},
        rows={
            "jobs": conversions.split_needs_and_cause,
            "tasks": conversions.mark_repeated_test,
            "workers": conversions.mark_temporary,
        },
    ),
    11: Migration({"jobs": "note"}),
    12: Migration({"jobs": "done_by outlook in_set holds hold_finding held_frames"}),
    13: Migration(
        {"jobs": "overridden_ms", "tasks": "revision", "attempts": "overridden_ms input_revisions"}
    ),
    14: Migration({"jobs": "undivided"}),
    15: Migration(
        {
            "jobs": "confirmed of_set reached notices keeps restarted rerun_ms error",
            "tasks": "role frames verdicts",
            "attempts": "input_pictures cause",
        },
        finish=conversions.derive_roles_and_counts,
    ),
    16: Migration({"jobs": "shared_files finish_again"}),
    17: Migration(
        {"jobs": "check_plan shot version", "removed_jobs": "version shot project"},
        finish=conversions.number_versions,
    ),
    18: Migration(),  # Only the JSON of completions has new fields.
    19: Migration(
        rows={
            "jobs": conversions.parse_job_texts,
            "attempts": conversions.parse_attempt_message,
            "journal": conversions.parse_journal_detail,
        }
    ),
}

FORMAT: Final = max(MIGRATIONS)
"""Today's format of the farm's tables, of decisions and of merge payloads."""


def migrations_after(old_format: int) -> list[Migration]:
    return [migration for number, migration in MIGRATIONS.items() if number > old_format]
