"""What the terminal says about a worker whose status shall change."""

import pytest

from flamenco_p2p.cli.workers import _request_text
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.workers import Worker

ANNA = {
    "id": "019c23db-8b14-7000-8000-000000000000", "name": "anna", "status": "awake",
    "status_change": {"status": "asleep", "is_lazy": True},
}  # fmt: skip


@pytest.mark.parametrize(
    ("task", "when"),
    [({"status": "active"}, "after its frame or chunk"), ({"status": "completed"}, "now")],
)
def test_only_a_busy_machine_first_finishes_its_task(task: dict[str, str], when: str) -> None:
    anna = as_record(ANNA | {"task": task}, Worker)
    assert _request_text(anna, "awake").endswith(f"falls asleep {when}.")


def test_a_change_that_is_done_already_is_named() -> None:
    anna = as_record({key: ANNA[key] for key in ("id", "name", "status")}, Worker)
    assert _request_text(anna, "asleep").endswith("is now awake.")
    assert _request_text(anna, "awake").endswith("is awake; no change is requested.")


@pytest.mark.parametrize(("status", "when"), [("asleep", "when it is back"), ("offline", "if it")])
def test_a_silent_machine_is_not_promised_to_stop(status: str, when: str) -> None:
    change = {"status": status, "is_lazy": True}
    more = {"presence": {"state": "not responding"}, "status_change": change}
    assert when in _request_text(as_record(ANNA | more, Worker), "awake")
