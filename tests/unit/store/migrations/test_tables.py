"""Old tables become today's, with their facts in columns."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p.common.notices import causes, errors, remarks
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.jobs import ChosenBlender
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.store.schema import COMPLETION, NOTICE, TABLES
from flamenco_p2p.store.tables import FORMAT, open_tables, state_hash
from tests.support.old_folders import RELEASES, unpack

AT_FORMAT = {7: "94193a1", 9: "c575d9c", 14: "2173952", 16: "48c2a13"}


def old_tables(folder: Path, old_format: int, changes: str = "") -> Path:
    path = unpack(AT_FORMAT[old_format], folder) / "farm.db"
    with closing(sqlite3.connect(path)) as db:
        assert db.execute("PRAGMA user_version").fetchone() == (old_format,)
        db.executescript(changes)
    return path


def definitions(db):
    return sorted(db.execute("SELECT name, sql FROM sqlite_schema"))


def mods(db):
    return {table: sorted(db.execute(f"SELECT mod FROM {table}")) for table in TABLES}  # noqa: S608


def job_named(db, name):
    (row,) = JobRow.load_all(db, "SELECT * FROM jobs WHERE name = ?", name)
    return row.record(db)


@pytest.fixture(scope="module")
def new_definitions(tmp_path_factory):
    with closing(open_tables(tmp_path_factory.mktemp("new") / "farm.db")) as db:
        return definitions(db)


@pytest.mark.parametrize("release", RELEASES)
def test_upgraded_tables_equal_new_ones_and_no_row_counts_as_changed(
    release, tmp_path, new_definitions
):
    path = unpack(release, tmp_path / "one") / "farm.db"
    with closing(sqlite3.connect(path)) as db:
        before, meta = mods(db), sorted(db.execute("SELECT * FROM meta"))
    other = unpack(release, tmp_path / "other") / "farm.db"
    with closing(open_tables(path)) as db, closing(open_tables(other)) as other_db:
        assert db.execute("PRAGMA user_version").fetchone() == (FORMAT,)
        assert definitions(db) == new_definitions
        assert (mods(db), sorted(db.execute("SELECT * FROM meta"))) == (before, meta)
        assert state_hash(db) == state_hash(other_db)
        rendered = job_named(db, "early render").frames
        assert (rendered.total, rendered.done) == (2, 2)
        assert job_named(db, "early no camera").error.code == errors.NO_CAMERA


def test_tables_that_were_half_created_are_completed(tmp_path, new_definitions):
    with closing(sqlite3.connect(tmp_path / "farm.db")) as db:
        db.executescript(
            "CREATE TABLE jobs (job_id BLOB PRIMARY KEY, mod INTEGER NOT NULL) STRICT;"
            "CREATE INDEX jobs_alive ON jobs (job_id); PRAGMA user_version = 1"
        )
    with closing(open_tables(tmp_path / "farm.db")) as db:
        assert definitions(db) == new_definitions


def test_needs_causes_and_marks_move_from_texts_into_columns(tmp_path):
    changes = """
    UPDATE jobs SET blender = '3.4+ gpu >8192 uses:WEBP with:5.0@1',
                    activity = 'Its test frames are there: look at them, then let it go on';
    UPDATE tasks SET activity = 'Test frames are rendered again' WHERE task_no = 2;
    UPDATE workers SET software = 'flamenco-p2p 0.2.0 (temporary)';
    """
    with closing(open_tables(old_tables(tmp_path, 9, changes))) as db:
        job = job_named(db, "early paused")
        assert job.spec.device == DeviceNeed(gpu=True, larger_than_mib=8192, features=("WEBP",))
        assert job.spec.blender.chosen == ChosenBlender(epoch=1, major=5, minor=0)
        assert job.cause is Cause.TEST_FRAMES
        assert [*db.execute("SELECT DISTINCT task_no FROM tasks WHERE repeats_test")] == [(2,)]
        assert [*db.execute("SELECT is_temporary FROM workers")] == [(1,)]


@pytest.mark.parametrize("old_format", [14, 16])
def test_the_messages_of_older_attempts_give_their_causes_and_completions(old_format, tmp_path):
    changes = f"""
    UPDATE attempts SET completion = '' {", cause = ''" * (old_format > 14)};
    UPDATE attempts SET outcome = 'handed-back', message = 'Its machine has restarted';
    UPDATE attempts SET outcome = 'completed', message =
        'Completed with up to 1.50 GB of memory (rendering 2.00 s, starting 0.50 s). The image is'
        || ' missing: a.png. Something may be missing in the frames.' WHERE task_no = 2;
    """  # noqa: S608
    with closing(open_tables(old_tables(tmp_path, old_format, changes))) as db:
        query = "SELECT DISTINCT cause, completion FROM attempts WHERE task_no = ?"
        ((cause, no_completion),) = db.execute(query, (1,))
        ((no_cause, stored),) = db.execute(query, (2,))
    assert (NOTICE.read(cause).code, no_completion, no_cause) == (causes.RESTARTED, "", "")
    completion = COMPLETION.read(stored)
    assert (completion.peak_bytes, completion.times.starting) == (1_500_000_000, 0.5)
    (remark,) = completion.notices
    assert (remark.code, remark.values["path"]) == (remarks.MISSING, "a.png")


def test_a_failure_that_is_dated_by_an_epoch_still_counts(tmp_path):
    with closing(open_tables(old_tables(tmp_path, 7))) as db:
        assert job_named(db, "early given up").status == "failed"


def test_jobs_of_one_shot_keep_the_numbers_that_were_counted(tmp_path):
    changes = "UPDATE jobs SET name = 'shot' WHERE name IN ('early paused', 'early requeued')"
    with closing(open_tables(old_tables(tmp_path, 16, changes))) as db:
        numbered = "SELECT status, version FROM jobs WHERE version ORDER BY created_ms"
        assert [*db.execute(numbered)] == [("paused", 1), ("completed", 2)]


def test_a_damaged_value_does_not_stop_the_upgrade(tmp_path):
    changes = "UPDATE jobs SET blender = 'x with:y' WHERE name = 'early paused'"
    with closing(open_tables(old_tables(tmp_path, 9, changes))) as db:
        assert job_named(db, "early render").frames.done == 2
        assert db.execute("SELECT 1 FROM jobs WHERE name = 'early paused'").fetchone()
