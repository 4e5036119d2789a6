"""Every named query matches the tables, and reads no more of them than necessary."""

import re
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.store import database
from flamenco_p2p.store.database import open_database, queries
from flamenco_p2p.store.local import output_folders
from flamenco_p2p.store.tables import open_tables

# Those for the database of Flamenco's manager run in the tests of `import` and `export`.
NOUNS = sorted({path.stem for path in (database.HERE / "sql").glob("*.sql")} - {"flamenco"})
NAMES = [(noun, name) for noun in NOUNS for name in queries(noun)]
NAMES.remove(("homes", "other_names_table"))  # it has run when the file is open
# All others belong to the farm's database.
ELSEWHERE = {kind: kind for kind in database.LOCAL_KINDS}

GROWS = {
    "jobs", "tasks", "task_commands", "dependencies", "attempts", "failures", "blocks", "outputs",
    "removed_jobs", "requests", "journal", "results", "holdings", "entries",
}  # fmt: skip
# Queries that may read a whole table, and why that is never much.
SCANS_ALLOWED = {
    "history.merged_lately": "once for a new manager, within an hour of a merge",
    "reads.submitters": "the newest thousand jobs, when a node starts",
    "lists.shot_versions": "all jobs, once when the farm's data is loaded",
    "reads.newest_settings": "the newest thousand jobs, when one is submitted",
    "log.extent": "once, when a node starts",
    "merge.arriving_jobs": "only while a newcomer sends its rows",
    "lists.jobs": "each job may match; there are thousands, not millions",
    "lists.count_jobs": "as above",
    "lists.updated_jobs": "as above",
    "lists.deleted_before": "as above",
    "lists.jobs_since": "as above, for a page that was offline",
    "lists.removed_since": "as above",
    "history.timeline": "as above",
    "history.recent_jobs": "the newest ones; it stops after a few",
    "history.job_before": "each job may match, as for the lists",
    "reads.commands_of_others": "jobs, not tasks; when a person opens a shared frame",
    "reads.uses_of": "once for a job that is deleted; there are thousands, not millions",
    "history.needing_attention": "once, when a node starts",
    "jobs.failed_before": "once for a job that is completed, as above",
    "jobs.unfinished": "only jobs that have not ended, by a partial index",
    "files.holders_of_inputs": "a row per job and node that has its files, by a partial index",
    "files.held_and_rendered_twice": "only in the minute after a reconnection",
    "files.travelling": "jobs, not tasks; there are thousands, not millions",
    "files.sharing_output": "as above; when a person asks for a final video, or looks at a folder",
    "files.lost": "only requeued tasks, by a partial index",
    "history.jobs_at_work": "jobs, not tasks; when a node starts, and after a merge",
    "history.ended_unfinished": "once, when a node starts",
    "jobs.waiting_for": "only jobs that have not ended, by a partial index",
    "hooks.changed_jobs": "jobs, not tasks; only with a hook, and for a tenth of the time at most",
    "hooks.completed_since": "jobs, not tasks; only with mail or chat, about once a minute",
    "hooks.of_jobs": "as above; the journal has a limit",
    "farm.forget_oldest": "runs rarely, and only reads the entries that are kept",
}
# Queries that may read all tasks of a job, and why they must.
WHOLE_JOBS_ALLOWED = {
    "jobs.": "by the key of a job, or to delete all its rows",
    "tasks.rerun_all": "all tasks are requeued",
    "tasks.end_repeated_test": "as above",
    "tasks.roles": "when a job has got tasks: once at its submission, and when people add frames",
    "lists.frames_of_tasks": "when cells of a job are first read, and after it has got tasks",
    "tasks.set_all_counted": "as above",
    "history.recent_jobs": "stops at the first range of an image; else reads its few results",
    "history.may_be_copied": "only in jobs with holds, when the pace is measured anew",
    "history.overridden_ms": "as above",
    "farm.name_of": "as above",
    "merge.is_in_jobs": "as above",
    "history.timeline": "any attempt may belong to that time",
    "history.frame_times": "the last attempts; it stops after a few",
    "reads.commands_of_others": "only jobs of the same minutes, for a file with a doubtful time",
    "reads.commands_before": "once for a task that makes a video of the frames",
    "reads.task_before": "as above, for a final video",
    "reads.blocks_of_job": "has a row per blocked worker, not per task",
    "lists.count_tasks": "each task may match",
    "history.machine_time": "sums up all attempts, when a person asks or the pace is measured anew",
    "files.has_ranges": "once for an image; the first row is one if there are any",
    "history.repeated_ms": "sums up the attempts of the job before, together with its machine time",
    "history.all_": "summarizes all tasks, when a person asks",
    "history.remarks": "collects the remarks of all tasks, when a person asks",
    "history.opened_files": "only in jobs with shared files, together with their remarks",
    "history.copies": "only in jobs with holds, when a person asks or the pace is measured anew",
    "history.tried_before_overrides": "only after a change of overrides; stops at the first result",
    "history.kept_frames": "only in jobs that keep frames, when a person asks",
    "tasks.finished_again": "in jobs with raw passes, when a person asks or a check has failed",
    "tasks.kept": "once at the submission, and after their check has failed",
    "history.untried_frame_tasks": "when a worker has found more holds, or a job has raw passes",
    "tasks.unchecked": "when all frames of a job are finished, and for its next version",
    "tasks.may_have_shortcuts": "only after a check has failed",
    "history.kept_scene": "together with the remarks of all tasks",
    "history.failed_attempts": "has a row per failed task, not per task",
    "history.failed_in_a_row": "reads the job's attempts only while a failed task waits",
    "history.unmet_before": "by the key of a job; stops after a few",
    "history.troubled_before": "only tasks that failed or were canceled",
    "lists.by_name": "only when a person requests frames; names have no index",
    "files.awaited": "a row per undelivered result when a person asks; else only the first",
    "files.away": "as above",
    "files.count_": "counts all results, when a person asks",
    "files.requeued_result": "as above",
    "files.made_video": "when a person lists the results of a job that is not completed",
    "files.video_tasks": "for the whole view of a completed job, like its remarks",
    "files.contested_paths": "compares the results of a script, when a person asks",
    "files.makers": "only for files of added tasks",
    "files.input_pictures": "once for an attempt at a video, and after a merge",
    "history.video_inputs": "after a merge, or when a canceled job is requeued",
    "files.first_paths": "stops after a page",
    "tasks.before_last_pause": "only when people requeue tasks of a job that waits for approval",
    "tasks.up_to_pause": "stops at the pause after test frames; else once for a job",
    "files.waiting": "only for a job of which delivered results are missing here",
    "files.results_at": "only for a name that an unknown file in the output folder has",
    "files.dependencies": "once for a task with dependencies",
    "deadlines.frame_tasks": "only for a job with a deadline, and more rarely for a large one",
    "deadlines.other_attempts": "with `frame_tasks`",
    "deadlines.predecessors": "once for each round of probes",
    "deadlines.restarted_frames": "only when a person accepts fewer samples",
    "history.lacking_": "after a merge, for the jobs that took part",
    "tasks.input_revisions": "for a task with dependencies, in a job with requeued tasks",
    "history.small_tests": "once for a job whose frames the manager compares",
    "history.any_done": "stops at the first; else only if many tasks failed and none succeeded",
    "history.tries_of_type": "only while no task of the job is completed, which soon ends it",
    "history.past_work": "only jobs of the last days; when a node starts, and after a merge",
    "history.task_frames": "once for a job that follows another one frame by frame",
    "hooks.of_tasks": "once for 200 events, and for a tenth of the time at most",
    "hooks.completion": "as above, and only after a merge",
    "hooks.any_undelivered": "stops at the first, by a partial index",
    "jobs.completed_ms": "only for a completed job whose end the journal lacks",
    "lists.dependencies": "once for a page of its tasks, when a person exports",
}


@pytest.fixture(scope="module")
def databases(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dict[str, sqlite3.Connection]]:
    """An empty database of each kind."""
    folder: Path = tmp_path_factory.mktemp("queries")
    opened = {kind: open_database(folder / f"{kind}.db", kind, durable=False) for kind in ELSEWHERE}
    output_folders._prepare_folders(opened["homes"])
    opened["farm"] = open_tables(folder / "farm.db")
    yield opened
    for db in opened.values():
        db.close()


def plan(db: sqlite3.Connection, sql: str) -> list[str]:
    """Return a statement's query plan."""
    values: list[object] | dict[str, object] = dict.fromkeys(re.findall(r":(\w+)", sql), None)
    if not values:
        numbers = [int(number) for number in re.findall(r"\?(\d+)", sql)]
        values = [None] * (max(numbers) if numbers else sql.count("?"))
    return [row[3] for row in db.execute(f"EXPLAIN QUERY PLAN {sql}", values)]


def goes_through_a_job(lines: list[str]) -> bool:
    """Return whether a plan reads all rows of a job in a table; some tables have only one."""
    pattern = (
        r"SEARCH (?!jobs |removed_jobs |this ).*(PRIMARY KEY|failures_by_worker) \(job_id=\?\)$"
    )
    return any(re.search(pattern, line) for line in lines)


def scanned(lines: list[str]) -> set[str]:
    """Return the tables that a plan reads completely."""
    return {found[1] for line in lines if (found := re.match(r"SCAN (\w+)", line))} & GROWS


@pytest.mark.parametrize(("noun", "name"), NAMES, ids=[f"{n}.{m}" for n, m in NAMES])
def test_a_query_matches_the_tables_and_reads_no_more_than_necessary(
    databases: dict[str, sqlite3.Connection], noun: str, name: str
) -> None:
    lines = plan(databases[ELSEWHERE.get(noun, "farm")], queries(noun)[name])
    if f"{noun}.{name}" in SCANS_ALLOWED:
        assert scanned(lines), "no longer scans: take it off the list"
    else:
        assert not scanned(lines), lines
    if not f"{noun}.{name}".startswith(tuple(WHOLE_JOBS_ALLOWED)):
        assert not goes_through_a_job(lines), lines


@pytest.mark.parametrize(
    ("query", "index"),
    [
        ("tasks.held_by_worker", "tasks_held_by_worker"),
        ("tasks.held_of_job", "tasks_held_of_job"),
        ("tasks.in_trouble", "tasks_in_trouble"),
        ("tasks.count_ready", "tasks_ready"),
        ("farm.forget_requests", "requests_by_age"),
        ("reads.ready_tasks", "tasks_ready"),
        ("reads.held_tasks", "tasks_held_by_worker"),
        ("reads.failed_tasks_of_worker", "failures_by_worker"),
    ],
)
def test_a_query_for_few_of_many_rows_uses_its_index(
    databases: dict[str, sqlite3.Connection], query: str, index: str
) -> None:
    noun, name = query.split(".")
    assert any(index in line for line in plan(databases["farm"], queries(noun)[name]))


def test_the_exceptions_name_only_existing_queries() -> None:
    assert set(SCANS_ALLOWED) <= {f"{noun}.{name}" for noun, name in NAMES}
