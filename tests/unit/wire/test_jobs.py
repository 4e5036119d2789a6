"""Jobs in JSON: requests and answers."""

from functools import partial

import pytest
from msgspec import UNSET, json
from msgspec.structs import replace

from flamenco_p2p.farm.ids import TagId, WorkerId
from flamenco_p2p.farm.jobs import BlenderNeed, ChosenBlender
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.wire.jobs import (
    JobBlocklistEntry,
    JobMassDeletionSelection,
    JobPriorityChange,
    JobStatusChange,
    parse_blocklist,
    parse_job_tag_change,
    parse_submitted_job,
    render_blocklist,
    render_job,
)
from flamenco_p2p.wire.json import BadBody, decode, encode
from tests.unit.wire.examples import (
    JOB_TEXT,
    NODE_ID,
    NODE_TEXT,
    PLAIN_JOB,
    PLAIN_SPEC,
    PLAIN_SUMMARY,
)

parse_job_status_change = partial(decode, type=JobStatusChange, what="status change")
parse_job_priority_change = partial(decode, type=JobPriorityChange, what="priority change")
parse_mass_deletion = partial(decode, type=JobMassDeletionSelection, what="selection")

SMALLEST = {"name": "shot7", "type": "simple-blender-render", "submitter_platform": "linux"}


def submission(**more: object) -> bytes:
    return json.encode(SMALLEST | more)


def test_a_job_needs_only_three_keys() -> None:
    job = parse_submitted_job(submission())
    assert (job.name, job.type, job.submitter_platform) == tuple(SMALLEST.values())
    assert job.wanted_priority == 50
    assert job.settings_text == b"{}"
    assert job.metadata == {}
    assert job.initial_status is UNSET
    assert job.blender_need is None


def test_metadata_names_the_person_of_scripts_and_of_flamencos_addon() -> None:
    metadata = {"project": "film", "user.name": "Rosa"}
    assert parse_submitted_job(submission(metadata=metadata)).submitter == "Rosa"
    both = submission(metadata=metadata, submitter="ben@laptop")
    assert parse_submitted_job(both).submitter == "ben@laptop"


def test_settings_are_kept_unchanged() -> None:
    settings = b'{"fps": 24.0, "frames":"1-5",  "scale": 1e2}'
    body = submission().removesuffix(b"}") + b',"settings":' + settings + b"}"
    assert parse_submitted_job(body).settings_text == settings


@pytest.mark.parametrize(("given", "priority"), [(None, 50), (0, 0), (5.0, 5), (-7, -7)])
def test_a_priority_may_be_null_or_have_a_zero_fraction(given: object, priority: int) -> None:
    wanted = parse_submitted_job(submission(priority=given)).wanted_priority
    assert wanted == priority
    assert type(wanted) is int


def test_additional_keys_are_read() -> None:
    job = parse_submitted_job(
        submission(
            submitter="rosa",
            owner="film-3",
            comment="last try",
            time_zone="Europe/Berlin",
            blender={"version": "4.2", "newer_allowed": False},
        )
    )
    assert (job.submitter, job.owner, job.comment) == ("rosa", "film-3", "last try")
    assert job.time_zone == "Europe/Berlin"
    assert job.blender_need == BlenderNeed(major=4, minor=2, newer_allowed=False)


@pytest.mark.parametrize(
    ("more", "problem"),
    [
        ({"priority": "5"}, "The job's `priority` should be an integer, not a string."),
        ({"priority": 5.5}, "The job's `priority` should be an integer, not a number."),
        ({"priority": 2**31}, "The job's `priority` should be at most 2147483647."),
        ({"priority": 1e300}, "The job's `priority` should be an integer, not a number."),
        ({"name": None}, "The job's `name` should be a string, not null."),
        ({"worker_tag": None}, "The job's `worker_tag` should be a string, not null."),
        ({"settings": []}, "The job's settings should be an object, not a list."),
        ({"settings": None}, "The job's settings should be an object, not null."),
        (
            {"metadata": {"take": 3}},
            "A value in the job's `metadata` should be a string, not an integer.",
        ),
        ({"initial_status": "soon"}, "The job's `initial_status` cannot be 'soon'."),
        (
            {"initial_status": "a - at `$.name`"},
            "The job's `initial_status` cannot be 'a - at `$.name`'.",
        ),
        (
            {"storage": {"shaman_checkout_id": 3}},
            "The job's `storage.shaman_checkout_id` should be a string, not an integer.",
        ),
        ({"blender": {"version": "new"}}, "“new” is not a Blender version."),
        ({"blender": {}}, "The job's `blender` has no `version`."),
    ],
)
def test_an_error_names_the_place_and_the_reason(more: dict[str, object], problem: str) -> None:
    with pytest.raises(BadBody) as refusal:
        parse_submitted_job(submission(**more))
    assert refusal.value.problem == problem


@pytest.mark.parametrize("key", SMALLEST)
def test_a_job_without_a_required_key_is_refused(key: str) -> None:
    body = json.encode({k: v for k, v in SMALLEST.items() if k != key})
    with pytest.raises(BadBody, match=rf"^The job has no `{key}`\."):
        parse_submitted_job(body)


def test_a_status_change_needs_a_known_status_and_a_reason() -> None:
    change = parse_job_status_change(b'{"status":"requeueing","reason":"lens","more":1}')
    assert (change.status, change.reason) == (JobStatus.REQUEUEING, "lens")
    with pytest.raises(BadBody, match="has no `reason`"):
        parse_job_status_change(b'{"status":"requeueing"}')
    with pytest.raises(BadBody, match="cannot be 'cancelled'"):
        parse_job_status_change(b'{"status":"cancelled","reason":""}')


@pytest.mark.parametrize("priority", [0, 100, 50.0])
def test_a_priority_from_0_to_100_is_accepted(priority: float) -> None:
    assert parse_job_priority_change(b'{"priority":%r}' % priority).priority == priority


@pytest.mark.parametrize("priority", [b"-1", b"101", b"100.5", b'"5"', b"null"])
def test_any_other_priority_is_refused(priority: bytes) -> None:
    with pytest.raises(BadBody, match="`priority` should be"):
        parse_job_priority_change(b'{"priority":' + priority + b"}")


def test_a_plain_job_has_only_the_required_keys() -> None:
    assert encode(render_job(PLAIN_JOB, PLAIN_SUMMARY)) == (
        b'{"id":"' + JOB_TEXT.encode() + b'","name":"shot7","type":"simple-blender-render",'
        b'"priority":60,"submitter_platform":"","settings":{"frames": "1-5", "fps": 24.0},'
        b'"metadata":{},"created":"2026-02-03T14:15:16.5Z","updated":"2026-02-03T14:15:17Z",'
        b'"status":"queued","activity":"","steps_completed":2,"steps_total":5,'
        b'"tally":{"total":2,"ready":1,"active":0,"done":0,"failed":0,"canceled":0},'
        b'"summary":{"state":"waiting","done":2,"total":5,"noun":"frame","machines":0}}\n'
    )


def test_a_job_has_further_keys_if_their_values_are_known() -> None:
    spec = replace(
        PLAIN_SPEC,
        submitter="rosa",
        owner="film-3",
        comment="last try",
        shaman_checkout_id="shot7/a1",
        worker_tag=TagId(NODE_ID),
        blender=BlenderNeed(major=4, minor=2),
    )
    job = replace(PLAIN_JOB, spec=spec, delete_requested_ms=PLAIN_JOB.created_ms)
    shown = json.decode(encode(render_job(job, PLAIN_SUMMARY)))
    assert {key: shown[key] for key in list(shown)[15:]} == {
        "storage": {"shaman_checkout_id": "shot7/a1"},
        "worker_tag": NODE_TEXT,
        "delete_requested_at": "2026-02-03T14:15:16.5Z",
        "blender": {"version": "4.2", "newer_allowed": True},
        "submitter": "rosa",
        "owner": "film-3",
        "comment": "last try",
    }


def test_a_job_says_which_blender_was_chosen_for_all_frames() -> None:
    chosen = ChosenBlender(epoch=1, major=5, minor=0)
    spec = replace(PLAIN_SPEC, blender=BlenderNeed(major=4, minor=2, chosen=chosen))
    shown = json.decode(encode(render_job(replace(PLAIN_JOB, spec=spec), PLAIN_SUMMARY)))
    assert shown["blender"] == {"version": "4.2", "newer_allowed": True, "chosen": "5.0"}


def test_a_tag_change_may_be_empty() -> None:
    change = parse_job_tag_change(b"{}")
    assert (change.id, change.name) == ("", "")


@pytest.mark.parametrize(
    ("instant", "seconds"),
    [
        ("2026-02-03T14:15:16Z", 1_770_128_116),
        ("2026-02-03T14:15:16.000001Z", 1_770_128_117),
        ("2026-02-03T15:15:16.5+01:00", 1_770_128_117),
    ],
)
def test_the_instant_of_a_mass_deletion_is_rounded_up(instant: str, seconds: int) -> None:
    wanted = parse_mass_deletion(json.encode({"last_updated_max": instant}))
    assert wanted.last_updated_ms == seconds * 1000
    assert not wanted.include_active


@pytest.mark.parametrize(
    "body", [b"{}", b'{"last_updated_max": "2026-02-03"}', b'{"last_updated_max": ""}']
)
def test_a_mass_deletion_without_an_instant_is_refused(body: bytes) -> None:
    with pytest.raises(BadBody, match="last_updated_max"):
        parse_mass_deletion(body)


def test_a_blocklist_names_its_workers_and_is_sorted_by_their_names() -> None:
    first, second, gone = (WorkerId(bytes([no]) * 16) for no in (1, 2, 3))
    blocks = [(first, "blender"), (second, "misc"), (second, "blender"), (gone, "misc")]
    entries = render_blocklist(blocks, {first: "berta", second: "anna"})
    assert [(one.worker_name, one.task_type) for one in entries] == [
        ("", "misc"),
        ("anna", "blender"),
        ("anna", "misc"),
        ("berta", "blender"),
    ]
    assert parse_blocklist(encode(entries)) == entries


def test_removing_from_a_blocklist_needs_ids_but_no_names() -> None:
    entries = parse_blocklist(b'[{"worker_id": "x", "task_type": "misc"}]')
    assert entries == [JobBlocklistEntry(worker_id="x", task_type="misc")]
    with pytest.raises(BadBody, match="empty"):
        parse_blocklist(b"[]")
