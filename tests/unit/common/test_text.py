"""Names become one line without surrounding spaces in all requests."""

import json

import pytest

from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.wire import jobs, workers
from flamenco_p2p.wire.json import BadBody

WORKER = {"secret": "x", "platform": "linux", "supported_task_types": [], "software_version": ""}
JOB = {"type": "echo-sleep-test", "submitter_platform": "linux"}
PARSERS = {
    "job": lambda name: jobs.parse_submitted_job(json.dumps(JOB | {"name": name}).encode()),
    "worker": lambda name: workers.parse_registration(json.dumps(WORKER | {"name": name}).encode()),
    "sign-on": lambda name: workers.parse_sign_on(json.dumps(WORKER | {"name": name}).encode()),
    "tag": lambda name: workers.parse_tag(json.dumps({"name": name}).encode()),
    "wanted tag": lambda name: jobs.parse_job_tag_change(json.dumps({"name": name}).encode()),
}


@pytest.mark.parametrize("parser", PARSERS.values(), ids=PARSERS)
def test_every_parser_normalizes_names(parser):
    assert parser(" \tshot\r\n010\x00 \x1b[2J ").name == "shot 010 [2J"


@pytest.mark.parametrize("text", ["", " ", "\n", "\x00\x85\u2028", "\u00a0"])
def test_empty_names_are_rejected(text):
    assert normalize_name(text) == ""
    with pytest.raises(BadBody, match="cannot be empty"):
        PARSERS["tag"](text)


def test_jobs_without_a_name_get_one():
    """Flamenco's add-on sometimes sends an empty name, and does not handle an error."""
    job = JOB | {"name": " ", "settings": {"blendfile": "C:\\film\\shot 010.flamenco.blend"}}
    assert jobs.parse_submitted_job(json.dumps(job).encode()).name == "shot 010"
    assert PARSERS["job"]("").name == "echo-sleep-test"


def test_names_in_any_script_do_not_change():
    for name in ("Büro 3", "шот_010", "شات", "👩‍🎨", "a/b: [c] {d}"):
        assert normalize_name(name) == name
