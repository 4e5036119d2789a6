"""A job's note, over HTTP, in the command and in the library."""

import json

import pytest
from click.testing import CliRunner

import flamenco_p2p
from tests.integration.farm.terminal import program

TEXT = ' <b>Zoë</b> says: "50 % {name}"\nflamenco-p2p resume last 🎬 '


def edit(farm, job, **values):
    return farm.ask("POST", f"/api/p2p/v1/jobs/{job}/edit", values)


def test_a_note_is_kept_as_written_and_each_change_is_in_the_journal(farm):
    job = farm.submit(name="shot")["id"]
    for _ in range(2):
        edit(farm, job, note=TEXT).says(204)
    edit(farm, job).says(204)
    assert farm.job(job)["note"] == TEXT
    edit(farm, job, note="", priority=7).says(204)
    assert (farm.job(job).get("note", ""), farm.job(job)["priority"]) == ("", 7)
    journal = farm.ask("GET", f"/api/p2p/v1/journal?about={job}").says(200).body.decode()
    assert journal.count("changed the note of “shot”") == 1
    assert journal.count("changed the priority and note of “shot”") == 1


def test_a_search_finds_notes_and_comments(farm):
    jobs = [farm.submit(comment="Nebel")["id"], farm.submit()["id"]]
    edit(farm, jobs[1], note="mehr NEBEL").says(204)
    found = json.loads(farm.ask("GET", "/api/v3/jobs?search=nebel").says(200).body)
    assert [one["id"] for one in found["jobs"]] == jobs


def test_a_note_is_a_text_of_at_most_1000_characters(farm):
    job = farm.submit()["id"]
    edit(farm, job, note="🎬" * 1000).says(204)
    assert "at most 1,000 characters" in edit(farm, job, note="x" * 1001).says(400).message
    for wrong in ({"note": 5}, {"note": None}, {"note": "\ud800"}, {"note": "x", "name": "y"}):
        edit(farm, job, **wrong).says(400)
    edit(farm, f"ffff{job[4:]}", note="x").says(404)
    assert farm.job(job)["note"] == "🎬" * 1000


def test_command_and_library_show_and_change_the_note(farm, tmp_path):
    def run(*words):
        env = {"FLAMENCO_P2P_MANAGER": farm.url}
        done = CliRunner().invoke(program, ["--data-dir", str(tmp_path), *words], env=env)
        assert done.exit_code == 0, done.output
        return done.stdout

    job = flamenco_p2p.Farm(farm.url, data_dir=tmp_path).job(farm.submit()["id"])
    assert job.set_note(TEXT).note == TEXT
    assert run("note", job.id) == f"{TEXT}\n"
    assert json.loads(run("note", job.id, "--json")) == {"note": TEXT}
    assert run("note", job.id, "red\x1b[31m") == "red\\x1b[31m\n"
    assert "Job note: red\\x1b[31m" in run("jobs", job.id)
    assert "has no note" in run("note", job.id, "")
    assert job.refresh().note == ""
    with pytest.raises(flamenco_p2p.FarmError, match="at most 1,000"):
        job.set_note("x" * 1001)


def test_the_journal_tells_versions_of_a_job_apart(farm):
    _, second = (farm.submit(name="walk")["id"] for _ in range(2))
    journal = farm.ask("GET", f"/api/p2p/v1/journal?about={second}").says(200).body.decode()
    assert "submitted “walk v2”" in journal
