"""Answers with other fields than a node's, as from Flamenco's manager, are read as records."""

import pytest
from msgspec import UNSET, DecodeError, json

from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.wire.farm_info import FarmStatusReport
from flamenco_p2p.wire.files.transferred_files import JobFiles
from flamenco_p2p.wire.jobs import Job, JobsQueryResult
from flamenco_p2p.wire.lenient_answers import parse_answer
from flamenco_p2p.wire.tasks import JobCells


def test_missing_and_null_fields_are_empty_or_have_their_default() -> None:
    sent = (
        b'{"jobs": [{"status": "active", "settings": {"a": 1}, "metadata": null, "ended": null}]}'
    )
    (job,) = parse_answer(sent, JobsQueryResult).jobs
    assert job.status is JobStatus.ACTIVE
    assert json.decode(job.settings) == {"a": 1}
    assert (job.metadata, job.ended, job.tally.total) == ({}, UNSET, 0)
    assert not job.summary.state


def test_unknown_choices_keep_their_text() -> None:
    report = parse_answer(b'{"status": "dancing", "jobs": {"odd": 2}}', FarmStatusReport)
    assert (f"{report.status}", report.status.value, report.jobs) == (
        "dancing",
        "dancing",
        {"odd": 2},
    )
    assert json.encode(report.status) == b'"dancing"'
    assert parse_answer(b'{"way": "pigeon"}', JobFiles).way == "pigeon"
    assert parse_answer(b'{"cells": [[1, "a", "b", "odd"]]}', JobCells).cells[0].status == "odd"


def test_an_answer_may_have_what_a_request_must_not() -> None:
    job = parse_answer(b'{"conditions": {"max_machines": 2000000, "new": 1}}', Job)
    assert job.conditions.max_machines == 2_000_000


def test_any_field_of_any_answer_may_be_missing() -> None:
    for wanted in {one for route in ROUTES for one in route.answers.values()}:
        if isinstance(wanted, type):
            sent = json.encode({wanted.__struct_encode_fields__[0]: None})
            assert isinstance(parse_answer(sent, wanted), wanted)


@pytest.mark.parametrize("sent", [b"<p>", b"null", b"[]", b"{}", b'{"hello": 1}', b'{"id": 5}'])
def test_the_answer_of_another_program_is_refused(sent: bytes) -> None:
    with pytest.raises(DecodeError):
        parse_answer(sent, Job)
