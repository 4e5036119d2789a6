"""A worker's status and pending request follow the table in the rule's docstring."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import StatusRequest
from flamenco_p2p.rules.workers.worker_status import (
    can_be_requested,
    loses_tasks,
    request_after_change,
    request_after_report,
    request_after_sign_off,
    status_at_sign_on,
)
from tests.support.sweeps import FEWER_EXAMPLES

REQUESTS = st.none() | st.builds(StatusRequest, status=st.sampled_from(W), is_lazy=st.booleans())


def asked(status: W | None) -> StatusRequest | None:
    """Return a pending request, or none."""
    return None if status is None else StatusRequest(status=status)


@pytest.mark.parametrize(
    ("reported", "before", "after"),
    [
        (W.AWAKE, None, None),
        (W.ASLEEP, W.ASLEEP, None),
        (W.STARTING, W.ASLEEP, W.ASLEEP),  # still starting
        (W.AWAKE, W.RESTART, W.RESTART),
    ],
)
def test_a_request_stays_until_the_worker_reports_it(
    reported: W, before: W | None, after: W | None
) -> None:
    assert request_after_report(reported, asked(before)) == asked(after)


@pytest.mark.parametrize(
    ("was", "before", "after"),
    [
        (W.AWAKE, None, W.AWAKE),
        (W.ASLEEP, None, W.ASLEEP),
        (W.AWAKE, W.OFFLINE, W.AWAKE),
        (W.ASLEEP, W.RESTART, W.ASLEEP),
        (W.AWAKE, W.ASLEEP, W.ASLEEP),
        (W.ASLEEP, W.AWAKE, W.AWAKE),
        (W.STARTING, None, None),
        (W.ERROR, W.OFFLINE, None),
        (W.NEW, None, None),
    ],
)
def test_a_worker_returns_with_its_old_or_the_requested_status(
    was: W, before: W | None, after: W | None
) -> None:
    assert request_after_sign_off(was, asked(before)) == asked(after)


@FEWER_EXAMPLES
@given(st.sampled_from(W), REQUESTS)
def test_signing_off_fulfils_requests_for_offline_and_restart(
    was: W, request: StatusRequest | None
) -> None:
    left = request_after_sign_off(was, request)
    assert left is None or left.status not in (W.OFFLINE, W.RESTART)


@given(st.sampled_from(W), st.sampled_from(W), st.booleans())
def test_requesting_the_present_status_cancels_an_older_request(
    now: W, wanted: W, lazy: bool
) -> None:
    wish = StatusRequest(status=wanted, is_lazy=lazy)
    assert request_after_change(now, wish) == (None if now is wanted else wish)


@given(st.sampled_from(W), REQUESTS)
def test_a_reported_status_is_not_requested_any_more(
    reported: W, request: StatusRequest | None
) -> None:
    left = request_after_report(reported, request)
    assert left is None or left.status is not reported


def test_only_an_awake_worker_keeps_its_task() -> None:
    assert [status for status in W if not loses_tasks(status)] == [W.AWAKE]


@pytest.mark.parametrize(("request_", "told"), [(None, W.AWAKE), (W.ASLEEP, W.ASLEEP)])
def test_a_worker_gets_its_status_at_sign_on(request_: W | None, told: W) -> None:
    assert status_at_sign_on(asked(request_), scheduled=W.AWAKE) is told


@pytest.mark.parametrize(("request_", "told"), [(None, W.ASLEEP), (W.AWAKE, W.AWAKE)])
def test_a_request_has_priority_over_the_sleep_schedule_at_sign_on(
    request_: W | None, told: W
) -> None:
    assert status_at_sign_on(asked(request_), scheduled=W.ASLEEP) is told


def test_only_reachable_or_present_statuses_can_be_requested() -> None:
    askable = [status for status in W if can_be_requested(W.ERROR, status)]
    assert set(askable) == {W.AWAKE, W.ASLEEP, W.OFFLINE, W.RESTART, W.ERROR}
