"""Parsing of request bodies and writing of answers, for all records."""

from collections.abc import Callable
from functools import partial

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import Struct
from msgspec.structs import fields

from flamenco_p2p.wire import jobs, json, tasks, workers
from flamenco_p2p.wire.blender_versions import BlenderNeed, InstalledBlender
from flamenco_p2p.wire.farm_info import FlamencoVersion
from flamenco_p2p.wire.json import BadBody, encode, rfc3339

JOB = """{
"name": "büro",
"type": "echo",
"submitter_platform": "linux"
}
"""
PARSERS: tuple[Callable[[bytes], object], ...] = (
    jobs.parse_submitted_job,
    partial(json.decode, type=jobs.JobStatusChange, what="status change"),
    partial(json.decode, type=jobs.JobPriorityChange, what="priority change"),
    partial(json.decode, type=tasks.TaskStatusChange, what="status change"),
    tasks.parse_task_update,
    workers.parse_registration,
    workers.parse_sign_on,
    workers.parse_state_changed,
    workers.parse_status_change_request,
)
RECORDS: tuple[type[Struct], ...] = (
    jobs.SubmittedJob,
    jobs.JobStorageInfo,
    tasks.TaskUpdate,
    tasks.TaskStatusChange,
    workers.WorkerRegistration,
    workers.WorkerSignOn,
    workers.WorkerStatusChangeRequest,
    InstalledBlender,
    BlenderNeed,
)
KEYS = st.sampled_from(sorted({key.encode_name for record in RECORDS for key in fields(record)}))
VALUES = st.recursive(
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats()
    | st.text()
    | st.sampled_from(["active", "soft-failed", "awake", "", "4.2", "4.2.1"]),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(KEYS, inner, max_size=12),
)


@given(body=st.binary(max_size=200), parser=st.sampled_from(PARSERS))
def test_any_bytes_are_read_or_refused(body: bytes, parser: Callable[[bytes], object]) -> None:
    assert_read_or_refused(parser, body)


@given(body=st.dictionaries(KEYS, VALUES, max_size=12), parser=st.sampled_from(PARSERS))
def test_any_json_is_read_or_refused(
    body: dict[str, object], parser: Callable[[bytes], object]
) -> None:
    assert_read_or_refused(parser, encode(body))


@pytest.mark.parametrize("parser", PARSERS)
@pytest.mark.parametrize(
    "body",
    [
        b"[" * 100_000,
        b'{"settings":' * 50_000,
        b'{"settings":' + b"[" * 3_000_000 + b"]" * 3_000_000 + b"}",
        b'{"name":"\xff"}',
        b'{"settings":{"a":"\xff"}}',
        b'{"name":"\\ud800"}',
        b"\xff\xfe{",
        b"null",
    ],
    ids=lambda body: repr(body[:24]),
)
def test_malicious_bodies_are_refused(parser: Callable[[bytes], object], body: bytes) -> None:
    with pytest.raises(BadBody):
        parser(body)


def assert_read_or_refused(parser: Callable[[bytes], object], body: bytes) -> None:
    try:
        parser(body)
    except BadBody as refused:
        refusal = str(refused)
    else:
        refusal = ""
    assert "\n" not in refusal
    assert len(refusal) < 300


def test_the_error_for_an_empty_body_calls_it_missing() -> None:
    with pytest.raises(BadBody, match=r"^The job is missing\."):
        jobs.parse_submitted_job(b"")


def test_the_error_for_invalid_json_says_so() -> None:
    with pytest.raises(BadBody, match=r"^The job is not valid JSON\."):
        jobs.parse_submitted_job(b'{"name": shot7}')


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_json_may_have_a_byte_order_mark(encoding: str) -> None:
    submitted = jobs.parse_submitted_job(JOB.encode(encoding))
    assert submitted.name == "büro"


@pytest.mark.parametrize(
    ("body", "place"),
    [
        (JOB.replace('"type"', "type"), "Line 3, column 1: object keys must be strings."),
        (JOB.replace("}", ",}"), "Line 5, column 2: trailing comma"),
        (JOB[:-3], "Line 4, column "),
    ],
)
def test_the_error_for_invalid_json_contains_the_place(body: str, place: str) -> None:
    with pytest.raises(BadBody) as refusal:
        jobs.parse_submitted_job(body.encode())
    assert place in refusal.value.problem


@pytest.mark.parametrize(
    ("milliseconds", "text"),
    [
        (0, "1970-01-01T00:00:00Z"),
        (1_770_128_116_000, "2026-02-03T14:15:16Z"),
        (1_770_128_116_500, "2026-02-03T14:15:16.5Z"),
        (1_770_128_116_050, "2026-02-03T14:15:16.05Z"),
        (1_770_128_116_123, "2026-02-03T14:15:16.123Z"),
    ],
)
def test_times_have_no_more_digits_than_needed(milliseconds: int, text: str) -> None:
    assert rfc3339(milliseconds) == text


def test_an_answer_ends_in_a_newline() -> None:
    who = FlamencoVersion(version="3.9", shortversion="3.9", name="Attic", git="")
    assert encode(who) == b'{"version":"3.9","shortversion":"3.9","name":"Attic","git":""}\n'
