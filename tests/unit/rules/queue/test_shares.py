"""People share a simulated farm."""

import pytest

from flamenco_p2p.rules.queue.shares import (
    SLACK_S,
    PastWork,
    account_of,
    parse_amounts,
    recount,
    weights,
)
from tests.simulation.queue.figures import measure
from tests.simulation.queue.studio import DAY_S, HOUR_S, Studio

ENDLESS = 10**9


def shares(studio: Studio, seconds: float) -> dict[str, float]:
    """Let time pass; return each person's part of it."""
    studio.had.clear()
    studio.run(seconds)
    people = {person for day in studio.had.values() for person in day}
    had = {person: sum(day[person] for day in studio.had.values()) for person in people}
    return {person: spent / sum(had.values()) for person, spent in had.items()}


def test_a_day_of_a_studio_is_fair_and_quick() -> None:
    day = measure(people=8, machines=4, days=1)
    assert day.share_error < 0.05
    assert day.small_jobs < 2
    assert day.longest_wait_s < HOUR_S
    assert day.loading < 0.03
    assert day.hits > 0.9


def test_a_newcomer_is_next_but_does_not_get_the_whole_day() -> None:
    studio = Studio(4)
    studio.submit("ana", ENDLESS, 300)
    studio.run(3 * DAY_S)
    studio.submit("ben", ENDLESS, 300)
    assert shares(studio, HOUR_S)["ben"] > 0.6
    assert shares(studio, 23 * HOUR_S)["ben"] == pytest.approx(0.5, abs=0.01)


def test_an_urgent_job_borrows_and_pays_back() -> None:
    studio = Studio(4)
    studio.submit("ana", ENDLESS, 120)
    studio.submit("ben", ENDLESS, 120)
    studio.run(HOUR_S)
    studio.submit("ana", 3 * 4 * 30, 120, priority=70)
    assert shares(studio, 2 * HOUR_S)["ana"] > 0.95
    studio.run(1.5 * HOUR_S)
    assert shares(studio, HOUR_S)["ben"] > 0.95
    studio.run(3 * HOUR_S)
    assert shares(studio, 4 * HOUR_S)["ben"] == pytest.approx(0.5, abs=0.03)


def test_many_small_jobs_get_no_more_than_a_large_one() -> None:
    studio = Studio(4)
    studio.submit("ana", ENDLESS, 120)
    for _ in range(300):
        studio.submit("ben", 10, 120)
    assert shares(studio, 12 * HOUR_S)["ben"] == pytest.approx(0.5, abs=0.025)


@pytest.mark.parametrize(("frame_s", "machines"), [(1, 1), (60, 8)])
def test_more_machines_leave_their_file_only_for_a_small_job_that_takes_long(
    frame_s: float, machines: int
) -> None:
    studio = Studio(20)
    studio.submit("ana", ENDLESS, 60)
    studio.run(HOUR_S)
    small, before_s = studio.submit("ana", 8, frame_s), studio.loading_s
    studio.run(HOUR_S)
    there_and_back_s = small.load_s + next(iter(studio.jobs.values())).load_s
    assert round((studio.loading_s - before_s) / there_and_back_s) == machines


def test_a_machine_leaves_its_file_before_a_long_frame_puts_its_person_far_ahead() -> None:
    studio = Studio(1)
    studio.submit("ana", ENDLESS, 300)
    studio.submit("ben", ENDLESS, 10)
    studio.run(DAY_S)
    leads_s = []
    for _ in range(500):
        studio.run(60)
        leads_s.append(studio.order.ledger.standing("ana") - studio.order.ledger.standing("ben"))
    frame_s = 300 * studio.machines[0].slowness
    assert max(leads_s) < SLACK_S + 0.5 * frame_s  # a frame may take 40 % longer, and load


def test_agreed_shares_weigh_people() -> None:
    studio = Studio(5, agreed=parse_amounts("Ana 60 %"))
    for person in ("ana", "ben", "cleo"):
        studio.submit(person, ENDLESS, 120)
    expected = {"ana": 0.6, "ben": 0.2, "cleo": 0.2}
    assert shares(studio, DAY_S) == pytest.approx(expected, abs=0.01)


def test_a_project_with_a_share_pays_for_its_jobs() -> None:
    agreed = parse_amounts("ana 75; Fern 2: 25")
    fern, ben = account_of("ben@desk", "fern 2", agreed), account_of("Ben@desk", "moss", agreed)
    assert fern == account_of("ana@laptop", "Fern 2", agreed) != ben
    assert weights({"ana", fern, ben}, agreed) == {"ana": 1.8, fern: 0.6, ben: 0.6}


def test_a_debt_is_found_again_in_the_attempts_and_halved_each_day() -> None:
    now_s = 10 * DAY_S
    began_s = now_s - DAY_S - HOUR_S
    past = [PastWork(b"a", "ana", 70, began_s, began_s + 2 * HOUR_S, 2 * HOUR_S)]
    ledger = recount(past, {}, now_s)
    assert ledger.standing("ana") - ledger.standing("ben") == pytest.approx(HOUR_S, rel=0.02)
