"""The log entries of released versions become today's decisions."""

from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.common.notices import causes, errors
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.statuses import DesiredState
from flamenco_p2p.raft.types import Entry, EntryKind
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.migrations import upgrade_entry
from flamenco_p2p.store.migrations.payloads import sent_columns
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.rows import JobRow
from flamenco_p2p.wire.cluster.decisions import decode_batch, encode_batch
from tests.support.old_folders import RELEASES, reported, unpack
from tests.unit.store.in_memory_farm import GID, HERE
from tests.unit.wire.cluster.test_decisions import envelope

JOB = WORKER = b"0123456789abcdef"
SENT_COLUMNS = Path(__file__).with_name("sent_columns.golden.txt")


def upgraded(*decisions):
    payload = b"\x02" + msgspec.msgpack.encode((HERE, [(1, one, None) for one in decisions]))
    entry = upgrade_entry(Entry(1, GID, 1, EntryKind.WORK, payload))
    return [one.decision for one in decode_batch(entry.payload)[1]]


@pytest.mark.parametrize("from_the_start", [False, True])
@pytest.mark.parametrize("release", RELEASES)
def test_a_converted_log_gives_the_jobs_that_the_old_program_had(release, from_the_start, tmp_path):
    unpack(release, tmp_path)
    with (
        closing(FarmState(tmp_path / ("new.db" if from_the_start else "farm.db"))) as state,
        closing(RaftLog(tmp_path / "raft.db")) as log,
    ):
        tail = [*map(upgrade_entry, log.load(state.applied_index).entries)]
        assert len(tail) > 50
        assert [*map(upgrade_entry, tail)] == tail
        state.apply(tail)
        assert state.applied_index == log.last
        rows = JobRow.load_all(state.db, "SELECT * FROM jobs")
        jobs = {row.name: row.record(state.db) for row in rows}
        assert not state.db.execute("SELECT 1 FROM tasks WHERE role = ''").fetchall()
    expected = {name: job["status"] for name, job in reported(release)["jobs"].items()}
    assert {name: job.status for name, job in jobs.items()} == expected
    for when in ("early", "late", "merged"):
        failed = jobs[f"{when} no camera"]
        assert (failed.error.code, failed.frames.total) == (errors.NO_CAMERA, 2)


def test_an_entry_of_today_stays_as_it_is():
    pause = jd.SetDesiredState(job=JOB, desired=DesiredState.PAUSED, activity="Paused: no cause")
    entry = Entry(1, GID, 1, EntryKind.WORK, encode_batch(HERE, [envelope(pause)]))
    assert upgrade_entry(entry) == entry


def test_levels_and_old_hashes_are_dropped():
    assert upgraded({"type": "RaiseLevel", "level": 9}, {"type": "CheckState"}) == []


@pytest.mark.parametrize(
    ("fields", "cause"),
    [
        ({"activity": "Test frames are rendered again"}, Cause.TEST_REPEATED),
        ({"activity": "Test frames are rendered again", "cause": ""}, Cause.OTHER),
        ({"activity": "Paused: lunch", "cause": ""}, Cause.PAUSED),
        ({"activity": "Paused: lunch", "cause": "test-frames"}, Cause.TEST_FRAMES),
        ({"activity": "3 of 5 tasks have failed"}, Cause.OTHER),
    ],
)
def test_a_missing_cause_is_read_from_the_activity(fields, cause):
    (decision,) = upgraded({"type": "SetDesired", "job": JOB, "desired": "paused"} | fields)
    assert decision.cause is cause


def test_a_failure_gets_its_error_with_the_details_as_values():
    error = (
        "An earlier frame, on which this one depends, went wrong; see the first one that has "
        "failed. Blender crashed. (command exited abnormally with code -1) (at frame 7)"
    )
    (decision,) = upgraded(
        {
            "type": "FailTask", "job": JOB, "task": 1, "worker": WORKER, "attempt": None,
            "task_type": "blender", "hard": True, "block": False, "epoch": 2, "retry": [],
            "fail_job": f"All its tasks fail alike, on anna and ben: {error}",
            "activity": f"Failed: {error}",
        }
    )  # fmt: skip
    assert (decision.cause, decision.notice.code) == (Cause.SCENE, errors.CRASHED)
    details = {"earlier": True, "frame": 7, "exit_code": -1, "workers": "anna and ben"}
    assert decision.notice.values == {"text": "Blender crashed.", **details}


def test_only_known_endings_of_attempts_get_a_notice():
    returned = {"type": "HandBackTasks", "worker": WORKER}
    known, other = upgraded(
        returned | {"activity": "Its machine stopped reporting"}, returned | {"activity": "Lunch"}
    )
    assert (known.notice.code, other.notice) == (causes.STOPPED_REPORTING, None)


def test_each_result_of_a_batch_gets_its_completion():
    result = {"task": 1, "attempt": b"a", "epoch": 1, "files": [], "activity": "Completed"}
    measured = result | {"activity": "Completed (rendering 2.00 s)"}
    remarked = result | {"completion": {"remarks": "Frames may look wrong."}}
    first = {"type": "CompleteWithResults", "job": JOB, "worker": WORKER, **measured}
    (decision,) = upgraded(first | {"batch": [remarked, result]})
    assert decision.completion.times.rendering == 2
    assert [*map(str, decision.batch[0].completion.notices)] == ["Frames may look wrong."]
    assert not decision.batch[1].completion


def test_a_temporary_worker_is_known_by_its_software():
    (decision,) = upgraded(
        {
            "type": "SignOnWorker", "worker": WORKER, "name": "cloud", "address": "",
            "software": "flamenco-p2p 0.2.0 (temporary)", "task_types": [], "can_restart": False,
        }
    )  # fmt: skip
    assert decision.is_temporary


def test_the_end_of_requests_for_machines_is_known_by_its_note():
    saved = {"type": "SaveHookProgress", "hook": "provider", "progress": "{}"}
    decisions = upgraded(saved, saved | {"note": "stopped requesting machines: none has come"})
    assert [one.stops_requests for one in decisions] == [False, True]


def test_the_migrations_name_every_column_that_old_payloads_lack():
    """Each line has a table, its format less 6, and the columns that a release has sent."""
    for line in SENT_COLUMNS.read_text(encoding="ascii").splitlines():
        table, number, columns = line.split()
        assert sent_columns(table, int(number) + 6) == columns.split(","), line
