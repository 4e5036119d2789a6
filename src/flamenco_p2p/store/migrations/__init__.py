"""Upgrades what older versions have stored. No other package knows old formats."""

import re
import sqlite3
from typing import Final

from flamenco_p2p.store import database, released, task_roles
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.store.schema import TABLES

_SCRIPTS: Final = {
    7: """
-- Values of this node alone.
CREATE TABLE meta (key TEXT PRIMARY KEY, value ANY) WITHOUT ROWID, STRICT;
CREATE INDEX jobs_alive ON jobs (job_id)
    WHERE status NOT IN ('completed', 'failed', 'canceled') OR delete_requested_ms IS NOT NULL;
CREATE INDEX tasks_ready ON tasks (job_id, type, priority DESC, task_no) WHERE ready = 1;
CREATE INDEX tasks_held_by_worker ON tasks (worker_id) WHERE attempt_id IS NOT NULL;
CREATE INDEX tasks_held_of_job ON tasks (job_id, task_no) WHERE attempt_id IS NOT NULL;
CREATE INDEX tasks_in_trouble ON tasks (job_id, task_no) WHERE state IN (1, 2) OR failed_at > 0;
CREATE INDEX tasks_touched_by_worker ON tasks (worker_id, touched_ms) WHERE worker_id IS NOT NULL;
CREATE INDEX tasks_away ON tasks (job_id, task_no) WHERE away = 1;
CREATE INDEX tasks_lost ON tasks (job_id, task_no) WHERE lost > 0 AND state = 0;
CREATE INDEX attempts_open ON attempts (worker_id) WHERE ended_ms IS NULL;
CREATE INDEX failures_by_worker ON failures (job_id, worker_id, task_type);
CREATE INDEX holdings_of_inputs ON holdings (job_id) WHERE task_no = 0;
CREATE INDEX journal_by_age ON journal (hlc, id);
CREATE INDEX requests_by_age ON requests (hlc);
""",
    9: "CREATE INDEX attempts_failed ON attempts (worker_id, ended_ms) WHERE outcome = 'failed';",
    12: """
CREATE INDEX jobs_by_set ON jobs (json_extract(in_set, '$.id')) WHERE json_valid(in_set);
CREATE INDEX jobs_of_sets_by_age ON jobs (updated_ms) WHERE in_set <> '';
""",
    15: """
DROP VIEW IF EXISTS made;
CREATE INDEX tasks_judged ON tasks (job_id) WHERE verdicts <> '';
CREATE INDEX attempts_with_reads
    ON attempts (job_id, iif(json_valid(completion), json_extract(completion, '$.reads'), NULL))
    WHERE iif(json_valid(completion), json_extract(completion, '$.reads'), NULL) IS NOT NULL;
""",
    17: """
CREATE INDEX jobs_by_version ON jobs (iif(shot = '', name, shot), version);
CREATE INDEX removed_versions ON removed_jobs (shot, project, version) WHERE version > 0;
-- Jobs keep the numbers that were counted until now.
UPDATE jobs SET version = counted.number
  FROM (SELECT job_id, row_number() OVER (shot ORDER BY created_ms, job_id) AS number,
               count(*) OVER shot AS versions
          FROM jobs WHERE complete = 1
        WINDOW shot AS (
               PARTITION BY name, coalesce(json_extract(CAST(metadata AS TEXT), '$.project'), ''))
       ) AS counted
 WHERE jobs.job_id = counted.job_id AND versions > 1;
""",
}
"""The SQL that each format needs besides its columns."""


def upgrade_tables(db: sqlite3.Connection) -> None:
    """Bring older tables into today's shape, within the open transaction.

    The caller records the new format.
    """
    (stored,) = db.execute("PRAGMA user_version").fetchone()
    for version in range(max(stored, 7), 19):
        _add_columns(db, version)
        if version <= stored:
            continue
        if version == 10:
            released.migrate(db)
        # A released version may have been stopped while it created the tables.
        script = re.sub(r"CREATE \w+", r"\g<0> IF NOT EXISTS", _SCRIPTS.get(version, ""))
        database.migrate(db, script, version)
        if version == 15:
            db.execute(task_roles.FILL)
    if stored < 15:
        for job in JobRow.load_all(db, "SELECT * FROM jobs"):
            job.status = job.derive_status()
            job.save(db)  # This fills the job's new columns that count its frames.


def _add_columns(db: sqlite3.Connection, version: int) -> None:
    for name, table in TABLES.items():
        shape = layout(table, version)
        present = {one for (one,) in db.execute("SELECT name FROM pragma_table_info(?)", (name,))}
        missing = [one.definition for one in shape.stored.values() if one.column not in present]
        if present:
            for definition in missing:
                db.execute(f"ALTER TABLE {name} ADD COLUMN {definition}")
        else:
            parts = ", ".join([*missing, f"PRIMARY KEY ({', '.join(shape.key)})"])
            db.execute(f"CREATE TABLE {name} ({parts}) WITHOUT ROWID, STRICT")
