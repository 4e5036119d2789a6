"""The numbers of jobs that have the same name."""

from __future__ import annotations

from itertools import permutations

from flamenco_p2p import clock
from flamenco_p2p.manager.jobs.versions import JobVersions

JOBS = [
    (b"c", "shot", "", 1, "Day"),
    (b"a", "shot", "", 2, "Day"),
    (b"b", "shot", "", 2, ""),
    (b"d", "shot", "x", 0, "Night"),
]


def test_nodes_agree_in_whichever_order_they_learn_of_jobs() -> None:
    for order in permutations(JOBS):
        versions = JobVersions(order * 2)
        assert [versions.number(job) for job, *_ in JOBS] == [1, 2, 3, 0]


def test_jobs_name_their_scene_while_a_version_renders_another_one() -> None:
    versions = JobVersions(JOBS)
    assert versions.title(b"a", "shot") == "shot v2"
    versions.add(b"e", "shot", "", 3, "Night")
    titles = [versions.title(job, "shot") for job in (b"a", b"b", b"d", b"e")]
    assert titles == ["shot v2 (Day)", "shot v3", "shot", "shot v4 (Night)"]
    assert versions.renumbered_by({b"e"}) == {b"a", b"b", b"c"}
    versions.remove(b"e")
    assert versions.title(b"a", "shot") == "shot v2"


def test_jobs_that_move_up_after_a_removal_are_sent_again() -> None:
    versions = JobVersions(JOBS)
    versions.remove(b"a")
    assert (versions.number(b"b"), versions.renumbered(0, clock.now_ms())) == (2, {b"b"})
    versions.remove(b"b")
    assert versions.number(b"c") == 0
    assert b"c" in versions.renumbered(0, clock.now_ms())
