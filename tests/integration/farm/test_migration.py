"""`import` and `export`, with a folder that Flamenco's own manager has written."""

import json
import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

from flamenco_p2p.cli.program import program
from tests.integration.farm.studio import P2P, Studio, studio_in

WRITTEN_BY_FLAMENCO = Path(__file__).with_name("written_by_flamenco")


@pytest.fixture
def studio(tmp_path: Path) -> Iterator[Studio]:
    with studio_in(tmp_path / "data") as farm:
        yield farm


@pytest.fixture
def old(tmp_path: Path) -> Path:
    return Path(shutil.copytree(WRITTEN_BY_FLAMENCO, tmp_path / "old"))


def sql(folder: Path, script: str) -> list[Any]:
    with closing(sqlite3.connect(folder / "flamenco-manager.sqlite")) as db:
        if script.startswith("SELECT"):
            return db.execute(script).fetchall()
        db.executescript(script)
    return []


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_everything_arrives_and_a_second_import_changes_nothing(studio: Studio, old: Path) -> None:
    before = contents(old)
    said = studio.run("import", old, "--yes")
    assert "14 jobs with 42 tasks: 8 completed, 3 queued" in said
    assert "Logs and previews" in said
    jobs = studio.by_name()
    assert {name: (job["status"], job["priority"]) for name, job in jobs.items()} == {
        name: (status, priority)
        for name, status, priority in sql(old, "SELECT name, status, priority FROM jobs")
    }
    assert jobs["with metadata"]["metadata"] == {"project": "Spring", "user.name": "artist"}
    assert jobs["echo"]["created"] == "2026-12-19T22:47:51.442Z"
    assert studio.statuses(jobs["waiting"]["id"]) == ["canceled"] * 4
    imported = studio.everything()
    (tag,), (worker,) = imported["tags"]["tags"], imported["workers"]
    assert (tag["name"], jobs["for the tag"]["worker_tag"]) == ("gpu", tag["id"])
    assert (worker["tags"], worker["sleep_schedule"]["end_time"]) == ([tag], "18:00")
    assert imported["configuration"]["shared_storage_path"] == "/srv/flamenco/shared"
    assert imported["configuration"]["variables"]["blender"]["values"][0]["platform"] == "linux"
    journal = studio.own("/journal")["lines"]
    assert [line["deed"] for line in journal if line["topic"] == "jobs"] == ["submitted"] * 14

    assert "nothing new" in studio.run("import", old)
    assert (studio.everything(), studio.own("/journal")["lines"]) == (imported, journal)
    assert contents(old) == before


def test_nothing_is_imported_without_a_yes(studio: Studio, old: Path) -> None:
    before = studio.everything()
    assert "tag gpu" in studio.run("import", old, typed="n\n", expect=1)
    assert len(json.loads(studio.run("import", old, "--check", "--json"))["jobs"]) == 14
    assert studio.everything() == before


def test_only_the_unfinished_tasks_run_and_the_machine_gets_its_tags(
    studio: Studio, old: Path
) -> None:
    sql(old, """
        UPDATE sleep_schedules SET is_active = 0;
        UPDATE jobs SET status = 'active' WHERE id = 11;
        UPDATE tasks SET status = 'completed' WHERE job_id = 11 AND index_in_job <= 2;
        UPDATE tasks SET status = 'active' WHERE job_id = 11 AND index_in_job = 3;
    """)  # fmt: skip
    studio.run("import", old, "--yes")
    worker = studio.worker("realworker", "misc")
    done = []
    while (answer := worker.ask()).status == 200:
        done.append(answer.json()["job"])
        worker.completes(answer.json()["uuid"])
    jobs = studio.by_name()
    in_order = (("for the tag", 2), ("with metadata", 4), ("waiting again", 4))
    assert done == [jobs[name]["id"] for name, count in in_order for _ in range(count)]
    (shown,) = studio.everything()["workers"]
    assert (shown["id"], shown["sleep_schedule"]["end_time"]) == (worker.id, "18:00")
    assert "nothing new" in studio.run("import", old)


def test_a_machine_that_is_in_the_farm_already_gets_its_tags(studio: Studio, old: Path) -> None:
    sql(old, "UPDATE workers SET name = 'Anna.studio.lan'")
    worker = studio.worker("anna")
    studio.run("import", old, "--yes")
    (shown,) = studio.everything()["workers"]
    assert (shown["id"], shown["tags"][0]["name"]) == (worker.id, "gpu")


def test_damaged_rows_are_named_and_the_rest_is_imported(studio: Studio, old: Path) -> None:
    sql(old, """
        UPDATE jobs SET settings = '{"cut' WHERE id = 1;
        UPDATE tasks SET commands = x'ff00' WHERE id = 4;
        UPDATE jobs SET status = 'sleepy' WHERE id = 4;
        UPDATE jobs SET created_at = 'yesterday' WHERE id = 5;
        INSERT INTO task_dependencies SELECT min(id), max(id) FROM tasks WHERE job_id = 6;
        DELETE FROM tasks WHERE job_id = 7 AND index_in_job = 1;
        DELETE FROM jobs WHERE id = 8;
        DELETE FROM tasks WHERE job_id = 9 AND index_in_job = 2;
        UPDATE sleep_schedules SET end_time = '25:00';
    """)  # fmt: skip
    with (old / "flamenco-manager.yaml").open("a") as file:
        file.write("task_timeout: soon\ncolour: blue\nblocklist_threshold: 5\n")
    said = studio.run("import", old, "--yes", expect=1)
    for words in (
        "“echo” (row 1 of jobs): the column settings is not JSON", "(row 4 of tasks)",
        "“sleepy” (row 4 of jobs): status is invalid", "created_at is not a time",
        "“wkill” (row 6 of jobs): its tasks wait for each other", "waits for one that is missing",
        "Tasks whose job is missing", "(row 1 of sleep_schedules): “25:00”", "“task_timeout”",
        "some of its tasks are missing", "does not have: colour", "setting blocklist_threshold: 5",
    ):  # fmt: skip
        assert words in said
    assert len(studio.by_name()) == 6


def test_what_is_only_in_the_write_ahead_log_of_an_older_version_comes_along(
    studio: Studio, old: Path
) -> None:
    with closing(sqlite3.connect(old / "flamenco-manager.sqlite")) as running:
        running.executescript("""
            PRAGMA journal_mode = WAL;
            ALTER TABLE tasks DROP COLUMN steps_total;
            DROP TABLE sleep_schedules;
            UPDATE jobs SET name = 'new', created_at = '2024-02-03 10:00:00.5+01:00' WHERE id = 1;
        """)
        before = contents(old)
        studio.run("import", old, "--yes")
        assert contents(old) == before
    assert studio.by_name()["new"]["created"] == "2024-02-03T09:00:00.5Z"


def test_a_folder_without_a_database_gives_the_rest_and_names_what_will_not_work(
    studio: Studio, old: Path
) -> None:
    (old / "flamenco-manager.sqlite").unlink()
    (old / "scripts").mkdir()
    (old / "scripts" / "broken.js").write_text("const JOB_TYPE = {")
    (old / "flamenco-manager.yaml").write_text(
        "mqtt: {client: {broker: 'tcp://127.0.0.1:1'}}\nshared_storage_path: ''\n"
        "variables: {a: {values: [{platform: macos, value: b}]}}\n"
    )
    studio.ask("PATCH", f"{P2P}/settings", {"shared_storage_path": str(old)}).says(204)
    said = studio.run("import", old, "--check")
    for words in (
        "setting mqtt.client.enabled: true", "setting shared_storage_path: (empty", "no database",
        "The job type broken: ", "a value for “macos”",
    ):  # fmt: skip
        assert words in said
    (old / "flamenco-manager.yaml").write_text(
        "mqtt: {client: {broker: 'tcp://127.0.0.1:1', enabled: false}}"
    )
    assert "mqtt.client.enabled" not in studio.run("import", old, "--yes")


def test_the_clusters_of_an_older_version_become_tags(studio: Studio, old: Path) -> None:
    sql(old, """
        ALTER TABLE worker_tags RENAME TO worker_clusters;
        ALTER TABLE jobs RENAME worker_tag_id TO worker_cluster_id;
        ALTER TABLE worker_tag_membership RENAME worker_tag_id TO worker_cluster_id;
        ALTER TABLE worker_tag_membership RENAME TO worker_cluster_membership;
    """)  # fmt: skip
    studio.run("import", old, "--yes")
    (tag,) = studio.everything()["workers"][0]["tags"]
    assert (tag["name"], studio.by_name()["for the tag"]["worker_tag"]) == ("gpu", tag["id"])


def test_a_job_that_was_deleted_here_does_not_come_back(studio: Studio, old: Path) -> None:
    studio.run("import", old, "--yes")
    studio.run("delete", "echo", "--for-good", "--yes")
    assert "nothing new" in studio.run("import", old)


def test_a_large_job_keeps_its_dependencies_and_states(studio: Studio, old: Path) -> None:
    sql(old, """
        DELETE FROM task_dependencies; DELETE FROM tasks; DELETE FROM jobs WHERE id != 14;
        WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1100)
        INSERT INTO tasks (id, created_at, uuid, name, type, job_id, index_in_job, status, commands)
        SELECT i, '', i, i, 'misc', 14, i, iif(i IN (1, 700), 'queued', 'completed'), '[]' FROM n;
        INSERT INTO task_dependencies SELECT 1, id FROM tasks WHERE id > 1;
    """)  # fmt: skip
    studio.run("import", old, "--yes")
    worker = studio.worker("anna", "misc")
    first = worker.gets()
    assert studio.worker("ben", "misc").ask().status == 204
    worker.completes(first["uuid"])
    assert (first["name"], worker.gets()["name"]) == ("700", "1")


def test_an_export_imports_without_a_difference(studio: Studio, old: Path, tmp_path: Path) -> None:
    script = (Path(__file__).parents[3] / "jobtypes" / "echo_sleep_test.js").read_bytes()
    (old / "scripts").mkdir()
    (old / "scripts" / "our_own.js").write_bytes(script)
    studio.run("import", old, "--yes")
    studio.ask("PATCH", f"{P2P}/settings", {
        "variables.no": {"is_twoway": True, "values": [{"platform": "windows", "value": "F:"}]},
        "variables.number": {"values": [{"platform": "all", "value": "010", "audience": "users"}]},
    }).says(204)  # fmt: skip
    studio.run("submit", "--type", "our-own", "--name", "native", "--set", "message=ü")
    studio.run("frames", "tiny", "20")
    studio.run("cancel", "--task", "waiting again/2")
    back = tmp_path / "back"
    assert "15 jobs" in studio.run("export", back)
    assert "exists already" in studio.run("export", back, expect=2)
    assert "nothing new" in studio.run("import", back)
    assert sql(back, "SELECT count(*) FROM pragma_foreign_key_check") == [(0,)]
    columns = "SELECT m.name, c.* FROM sqlite_master m, pragma_table_info(m.name) c ORDER BY 1, 2"
    assert sql(back, columns) == sql(old, columns)

    with studio_in(tmp_path / "other") as other:
        other.run("import", back, "--yes")
        other.run("export", tmp_path / "again")
        assert other.everything()["workers"] == studio.everything()["workers"]
    for query in (
        "SELECT uuid, name, job_type, priority, status, created_at, settings, metadata,"
        " worker_tag_id, steps_completed FROM jobs",
        "SELECT name, type, job_id, index_in_job, priority, status, commands FROM tasks",
        "SELECT * FROM task_dependencies",
    ):
        assert sql(tmp_path / "again", query) == sql(back, query)
    for name in ("flamenco-manager.yaml", "scripts/our_own.js"):
        assert (tmp_path / "again" / name).read_bytes() == (back / name).read_bytes()


def test_jobs_that_still_wait_are_exported_paused(
    studio: Studio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TZ", "UTC")  # the node would read the file of a named zone in its loop
    echo = ("submit", "--type", "echo-sleep-test", "--set", "message=a", "--name")
    studio.run(*echo, "a", "--max-machines", "1")
    studio.run(*echo, "b", "--after", "a")
    studio.run(*echo, "c", "--not-before", "tomorrow 8pm")
    studio.run(*echo, "gone")
    studio.run(*echo, "d", "--after", "gone")
    studio.run("delete", "gone", "--yes")
    said = studio.run("export", tmp_path / "back")
    assert (said.count("is exported paused"), said.count("any number of machines")) == (3, 1)
    query = "SELECT DISTINCT j.name, j.status, t.status FROM jobs j JOIN tasks t ON job_id = j.id"
    held = [(name, "paused", "paused") for name in "bcd"]
    assert sorted(sql(tmp_path / "back", query)) == [("a", "queued", "queued"), *held]


@pytest.mark.parametrize(
    ("file", "content", "words"),
    [
        ("flamenco-manager.yaml", b"a: b\n  c: [", "not valid YAML in line 2"),
        ("flamenco-manager.yaml", b"a: b\nc: b\xfcro", "Line 2 is not valid UTF-8"),
        ("flamenco-manager.yaml", b"- a list", "not a configuration of Flamenco 3"),
        ("flamenco-manager.yaml", b"database: elsewhere.sqlite", "elsewhere.sqlite does not exist"),
        ("flamenco-manager.yaml", rb'shared_storage_path: "S:\new"', "single quotes"),
        ("flamenco-manager.yaml", rb'a: "\\nas\farm"', "single quotes"),
        ("flamenco-manager.yaml", rb'a: "-P scripts\own.py"', "single quotes"),
        ("flamenco-manager.sqlite", b"text" * 100, "cannot be read"),
        ("flamenco-manager.sqlite", b"", "not the database of a Flamenco 3 manager"),
    ],
)
def test_an_unreadable_folder_is_refused(old: Path, file: str, content: bytes, words: str) -> None:
    (old / file).write_bytes(content)
    done = CliRunner().invoke(program, ["import", str(old), "--data-dir", str(old / "none")])
    assert (done.exit_code, words in done.output) == (2, True), done.output


def test_dependencies_that_nodes_could_not_store_are_refused(studio: Studio) -> None:
    job = {
        "name": "a", "type": "a", "priority": 1, "status": "queued", "activity": "",
        "created_ms": 1, "settings": {}, "metadata": {},
    }  # fmt: skip
    task = {"name": "", "type": "", "priority": 1, "status": "queued", "activity": ""}
    for waits_for in ([[1, 1], [1, 1]], [[2, 2]], [[3, 3]]):
        tasks = [
            task | {"number": number, "commands": [], "waits_for": waits}
            for number, waits in ((1, []), (2, waits_for))
        ]
        path = f"{P2P}/imports/jobs/01900000-0000-7000-8000-000000000000"
        studio.ask("POST", path, {"job": job, "slice": 1, "tasks": tasks}).says(400)
