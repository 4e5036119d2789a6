"""Why a submitted job does not start."""

from __future__ import annotations

from flamenco_p2p.cli.summary import reasons_text
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.job_reports import WaitingReason

SOON = {"code": "soon", "sentence": "anna is free.", "workers": []}
ASLEEP = {
    "code": "not-awake", "sentence": "No worker is awake.", "remedy": "Wake anna.", "workers": [],
}  # fmt: skip
BUSY = {"code": "busy", "sentence": "All have other work.", "workers": []}


def explained(reasons: list[object]) -> str:
    return reasons_text(as_record(reasons, list[WaitingReason]))


def test_a_job_that_starts_soon_needs_no_explanation() -> None:
    assert explained([SOON]) == ""
    assert explained([]) == ""


def test_reasons_are_listed_with_their_remedies() -> None:
    assert explained([SOON, ASLEEP, BUSY]) == "No worker is awake. Wake anna. All have other work."


def test_a_limit_is_normal_for_a_job_that_runs() -> None:
    limit = {"code": "limit", "sentence": "It is limited."}
    assert explained([limit]) == "It is limited."
    assert explained([{"code": "running", "sentence": "It runs."}, limit]) == ""


def test_busy_machines_are_normal_for_a_job_that_runs() -> None:
    assert explained([{"code": "running", "sentence": "It runs."}, BUSY]) == ""
