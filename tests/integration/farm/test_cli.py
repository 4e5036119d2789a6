"""The command line with real processes, a real node and real Blender.

Tests that only use a node share one (`farm`); tests that stop or change it have their own.
"""

import json
import signal
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
import zstandard

from flamenco_p2p import __version__
from flamenco_p2p.common.machine.node_search import DATA_MARK
from tests.integration.farm.terminal import LIMIT_S, ORRERY, Farm, read_until

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

ECHO = ("submit", "--type", "echo-sleep-test", "--set", "message=hello")


def test_a_node_prints_its_name_address_folder_and_programs(farm: Farm) -> None:
    output = "".join(farm.first_words)
    assert "node “anna”" in output
    assert (farm.data_dir / "address").read_text().strip() in output
    assert str(farm.data_dir) in output
    assert "Blender" in output
    assert "FFmpeg" in output
    assert "is taken" not in output
    assert (farm.data_dir / "flamenco-p2p.toml").is_file()


@pytest.mark.usefixtures("new_processes")
def test_a_node_stops_cleanly_on_sigterm_and_sigint(stopped: Farm) -> None:
    for how in (signal.SIGTERM, signal.SIGINT):
        stopped.start("--no-worker")
        status, output = stopped.stop(how)
        assert status == 0
        assert output.splitlines()[-1] == "The node has stopped."
        assert not (stopped.data_dir / "address").exists()


def test_a_node_with_a_damaged_database_reports_it_and_restarts(
    stopped: Farm,
) -> None:
    stopped.start("--no-worker")
    stopped.run(*ECHO)
    stopped.stop()
    with closing(sqlite3.connect(stopped.data_dir / "farm.db")) as db, db:
        db.execute("UPDATE jobs SET name = CAST(x'ff' AS TEXT)")
    stopped.start("--no-worker")
    said = "".join(stopped.first_words)
    assert "The database on this machine's disk is damaged" in said
    assert "The node restarts." in said
    assert "Traceback" not in said
    (job,) = stopped.answer("jobs")["jobs"]
    assert job["name"].isprintable()


def test_a_node_reports_a_taken_port_and_uses_another(farm: Farm, tmp_path: Path) -> None:
    port = (farm.data_dir / "address").read_text().strip().rpartition(":")[2]
    second = Farm(tmp_path / "second")
    second.folder.mkdir()
    try:
        second.start("--no-worker", "--port", port)
        assert f"port {port} is taken" in "".join(second.first_words)
    finally:
        second.stop()


def test_a_second_node_with_the_same_data_folder_is_refused(farm: Farm) -> None:
    said = farm.run_apart("--host", "127.0.0.1", "--port", "0", expect=2).stderr
    assert said.startswith("A node is running already")
    assert len(said.splitlines()) == 1


def test_a_node_reports_wrong_settings_and_starts(stopped: Farm) -> None:
    stopped.data_dir.mkdir()
    (stopped.data_dir / "flamenco-p2p.toml").write_text('colour = "red"\nport = "many"\n')
    stopped.start("--no-worker")
    output = "".join(stopped.first_words)
    assert "colour" in output
    assert "'many' is not a whole number" in output


def test_without_a_node_commands_say_how_to_start_one(stopped: Farm) -> None:
    stopped.data_dir.mkdir()
    (stopped.data_dir / DATA_MARK).touch()
    (stopped.data_dir / "address").write_text("http://127.0.0.1:1\n")
    for arguments in (("jobs",), ("status",), ECHO, ("cancel", "last"), ("log", "last")):
        output = stopped.run(*arguments, expect=2).stderr
        assert output.startswith(
            "No node is running on this machine. Start one with `flamenco-p2p`"
        )


@pytest.mark.usefixtures("new_processes")
def test_the_version_is_printed(stopped: Farm) -> None:
    assert stopped.run_apart("--version").stdout == f"flamenco-p2p {__version__}\n"


def test_a_job_is_submitted_followed_listed_and_its_log_read(farm: Farm) -> None:
    done = farm.run(*ECHO, "--name", "greeting", "--wait")
    assert "greeting is completed" in done.stdout
    assert "done, 2 tasks" in done.stderr

    [job] = farm.answer("jobs")["jobs"]
    assert (job["name"], job["status"], job["tally"]["done"]) == ("greeting", "completed", 2)
    tasks = farm.answer("tasks", "greeting")["tasks"]
    assert [task["name"] for task in tasks] == ["echo", "sleep"]
    assert farm.answer("tasks", "greeting", "--after", "1")["tasks"] == tasks[1:]
    assert "no such tasks" in farm.run("tasks", "greeting", "--status", "failed").stdout
    assert "hello" in farm.run("log", "greeting/echo").stdout
    assert "completed" in farm.run("log", "last", "--follow").stdout
    assert farm.answer("log", "last/1")["status"] == "completed"
    assert farm.run("log", "last/1", "--grep", "HELLO").stdout == ""
    assert "hello" in farm.run("log", "last/1", "--grep", "hel+o", "--attempt", "1").stdout
    assert "hello" in farm.run("log", "last", "--who", "HELLO").stdout
    assert "No log contains this text" in farm.run("log", "last", "--who", "hel+o").stdout
    assert "lists 1 attempt " in farm.run("log", "last/1", "--attempt", "2", expect=2).stderr

    [tried] = farm.answer("attempts", "last/echo")["attempts"]
    assert tried["outcome"] == "completed"
    assert "anna" in farm.run("attempts", "last/echo").stdout
    assert "The job is completed." in farm.run("why", "greeting").stdout
    assert "The task is completed." in farm.run("why", "greeting/echo").stdout
    assert "There are no errors in" in farm.run("errors", "last").stdout
    assert "Nothing is running" in farm.run("running").stdout
    assert "Tasks: 2 completed." in farm.run("jobs", "last").stdout
    assert "greeting" in farm.run("jobs", "--search", "GREET", "--status", "completed").stdout
    assert "no such jobs" in farm.run("jobs", "--status", "failed").stdout

    [worker] = farm.answer("workers")["workers"]
    assert worker["name"] == "anna"
    assert worker["blenders"]
    assert farm.answer("status")["jobs"] == {"completed": 1}
    types = farm.answer("job-types")["job_types"]
    assert "simple-blender-render" in [one["name"] for one in types]
    for arguments in (("jobs",), ("workers",), ("status",), ("tasks", "last"), ("job-types",)):
        assert farm.run(*arguments).stdout


def test_a_job_is_paused_resumed_moved_cancelled_requeued_and_deleted(farm: Farm) -> None:
    long = ("--set", "sleep_duration_seconds=600", "--set", "sleep_repeats=2", "--name", "long")
    farm.run(*ECHO, *long, "--paused")
    assert "is paused, as before" in farm.run("pause", "long").stdout
    assert "has priority 80 (was 50)" in farm.run("priority", "long", "80").stdout
    assert "(was paused)" in farm.run("resume", "last").stdout
    assert "is cancel" in farm.run("cancel", "last").stdout
    farm.run("requeue", "long")
    assert "sleep is canceled" in farm.run("cancel", "--task", "last/2").stdout
    assert "sleep is" in farm.run("requeue", "--task", "last/2").stdout
    assert "flamenco-p2p restore" in farm.run("delete", "long").stdout
    assert "long" in farm.run("jobs", "--bin").stdout
    assert "long" not in farm.run("jobs").stdout
    assert "), deleted." in farm.run("files", "long").stdout
    assert "“long” is deleted. Restore it" in farm.run("why", "long", expect=2).stderr
    assert "is restored" in farm.run("restore", "long").stdout
    assert "“long” is not deleted." in farm.run("restore", "long", expect=2).stderr
    farm.run("delete", "long")
    farm.run(*ECHO, "--name", "newer", "--paused")
    assert "newer" in farm.run("delete", "last", "--for-good", "--yes").stdout
    farm.run("delete", "long", "--for-good", expect=1)  # the question is not answered
    assert len(farm.answer("delete", "long", "--for-good", "--yes")["jobs"]) == 1


def test_a_waiting_command_says_that_its_job_was_deleted(farm: Farm) -> None:
    with farm.running(*ECHO, "--name", "doomed", "--paused", "--wait") as waiting:
        read_until(waiting, "0 of 2")
        farm.run("delete", "doomed")
        assert "doomed is deleted after" in waiting.communicate(timeout=60)[0]


def test_settings_take_effect_in_the_whole_farm_at_once(farm: Farm) -> None:
    assert "is Atelier, the" not in farm.run("settings", "manager_name", "Atelier").stdout
    assert farm.answer("status")["version"]["name"] == "Atelier"
    shares = farm.run("settings", "agreed_shares", "ana 90, ben 60").stdout
    assert "add up to 150 %, so they count as: ana 60 %, ben 40 %." in shares
    assert "add up" not in farm.run("settings", "agreed_shares", "ana 60, ben 40").stdout
    farm.run("settings", "shared_storage_path", "/farm")
    farm.run("variables", "set", "farm", "--linux", "/farm", "--windows", "F:", "--two-way")
    farm.run(*ECHO, "--set", "message=in {farm} and {jobs}", "--wait")
    assert "in /farm and /farm/jobs" in farm.run("log", "last/echo").stdout
    assert "F:" in farm.run("variables").stdout
    assert "removed" in farm.run("variables", "remove", "farm").stdout
    farm.run("settings", "--reset", "shared_storage_path")
    assert "the default" in farm.run("settings", "--reset", "manager_name").stdout
    for wrong in (("settings", "colour", "red"), ("settings", "worker_timeout", "soon"),
                  ("variables", "remove", "farm"), ("variables", "set", "x")):  # fmt: skip
        assert len(farm.run(*wrong, expect=2).stderr.splitlines()) == 1


@pytest.mark.blender
def test_wrong_input_prints_one_sentence_exits_with_2_and_creates_no_job(farm: Farm) -> None:
    (farm.folder / "notes.blend").write_text("no scene")
    for arguments, words in (
        (("submit", "missing.blend"), "There is no file"),
        (("submit", "notes.blend"), "not a Blender file"),
        (("submit",), "needs a .blend"),
        (("submit", "--type", "dance"), "no job type “dance”. It has: bake-then-render, echo"),
        (("submit", str(ORRERY), "--frames", "9-1"), "smaller number first"),
        (("submit", str(ORRERY), "--frames", "1-10000000"), "10,000,000 frames"),
        (("submit", str(ORRERY), "--set", "scene=Nowhere"), "It has: Scene."),
        ((*ECHO, "--set", "sleep_repeats=often"), "whole number"),
        (("submit", "--type", "echo-sleep-test"), "message"),
        (("tasks", "nothing"), "There is no job"),
        (("cancel",), "Which job?"),
        (("requeue", "--elsewhere", "last"), "Which task?"),
    ):
        *progress, output = farm.run(*arguments, expect=2).stderr.splitlines()
        assert words in output
        assert all(line.startswith("Blender is reading the file") for line in progress)
    assert farm.answer("jobs") == {"jobs": []}


def test_a_check_includes_the_output_folder(farm: Farm) -> None:
    (farm.folder / "taken").touch()
    check = ("submit", str(ORRERY), "--check", "--set", "render_output_root=taken")
    assert "taken” is not a folder" in farm.run(*check, expect=1).stderr


def test_a_check_says_that_no_blender_here_can_read_the_scene(farm: Farm) -> None:
    content = ORRERY.read_bytes()
    if not content.startswith(b"BLENDER"):
        content = (
            zstandard.ZstdDecompressor().stream_reader(content, read_across_frames=True).read()
        )
    (farm.folder / "future.blend").write_bytes(content[:9] + b"909" + content[12:])
    assert "needs Blender 9.9" in farm.run("submit", "future.blend", "--check").stderr


def test_an_interrupted_submit_says_how_to_cancel_the_job(farm: Farm) -> None:
    job = (*ECHO, "--set", "sleep_duration_seconds=600", "--wait")
    with farm.running(*job) as waiting:
        read_until(waiting, "1 of 2 tasks")
        waiting.send_signal(signal.SIGINT)
        output, _ = waiting.communicate(timeout=LIMIT_S)
        assert waiting.returncode == 130
        assert "flamenco-p2p cancel " in output
    assert "is cancel" in farm.run("cancel", "last").stdout


def test_submit_waits_through_a_restart_of_the_node_at_another_address(
    started: Farm,
) -> None:
    sleeps = ("--set", "sleep_repeats=3", "--set", "sleep_duration_seconds=2")
    with started.running(*ECHO, *sleeps, "--wait") as waiting:
        read_until(waiting, "of 4 tasks")
        started.stop(signal.SIGKILL)
        read_until(waiting, "waiting for the farm to come back")
        started.start()
        output, _ = waiting.communicate(timeout=LIMIT_S)
        assert waiting.returncode == 0, output
        assert "is completed" in output


def test_a_log_is_followed_until_its_task_ends(farm: Farm) -> None:
    farm.run(*ECHO, "--paused")
    with farm.running("log", "last", "--follow") as following:
        read_until(following, "echo, paused")
        farm.run("resume", "last")
        output, _ = following.communicate(timeout=LIMIT_S)
        assert following.returncode == 0
        assert 'echo: "hello"' in output
        assert "completed" in output


@pytest.mark.blender
def test_a_scene_is_rendered_with_its_own_settings(farm: Farm, small_scene: Path) -> None:
    output = farm.folder / "out"
    done = farm.run(
        *("submit", str(small_scene), "--frames", "3", "--output", str(output), "--wait", "--json")
    )
    job = json.loads(done.stdout)
    assert job["status"] == "completed"
    assert job["settings"]["format"] == "PNG"
    assert job["blender"]["newer_allowed"] is True
    folder = Path(job["settings"]["render_output_path"]).parent
    assert [path.name for path in folder.glob("*.png")] == ["000003.png"]
    assert [path.suffix for path in folder.glob("*.mp4")] == [".mp4"]


@pytest.mark.blender
def test_a_failed_job_prints_its_reason_and_the_way_to_its_log_and_exits_with_1(farm: Farm) -> None:
    done = farm.run(
        *("submit", str(ORRERY), "--frames", "1", "--set", "format=NOTHING", "--wait"),
        *("--output", str(farm.folder / "out")),
        expect=1,
    )
    assert "does not know the render format" in done.stderr
    assert "Error: Format from" in farm.run("log", "last").stdout
    assert "flamenco-p2p log " in done.stdout
