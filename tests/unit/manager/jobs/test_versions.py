"""The titles of the versions of a shot."""

from itertools import permutations

from flamenco_p2p.farm.jobs import ShotVersion
from flamenco_p2p.manager.jobs.versions import JobVersions


def version(job, created_ms, scene="", *, project="", number=0, submitter=""):
    return ShotVersion(job, "shot", project, "shot", number, created_ms, scene, "", submitter)


JOBS = [
    version(b"c", 1, "Day", number=1),
    version(b"a", 2, "Day", number=2),
    version(b"b", 2, number=3),
    version(b"d", 0, "Night", project="x"),
]


def test_nodes_agree_in_whichever_order_they_learn_of_jobs() -> None:
    for order in permutations(JOBS):
        versions = JobVersions(order * 2)
        assert [versions.number(one.job) for one in JOBS] == [1, 2, 3, 0]


def test_jobs_name_their_scene_while_a_version_renders_another_one() -> None:
    versions = JobVersions(JOBS)
    assert versions.title(b"a", "shot") == "shot v2"
    versions.add(version(b"e", 3, "Night", number=4))
    titles = [versions.title(job, "shot") for job in (b"a", b"b", b"d", b"e")]
    assert titles == ["shot v2 (Day)", "shot v3", "shot", "shot v4 (Night)"]
    assert versions.renumbered_by({b"e"}) == {b"a", b"b", b"c"}
    versions.remove(b"e")
    assert versions.title(b"a", "shot") == "shot v2"


def test_numbers_stay_when_an_earlier_version_is_removed() -> None:
    versions = JobVersions(JOBS)
    versions.remove(b"c")
    assert [versions.number(job) for job in (b"a", b"b", b"d")] == [2, 3, 0]


def test_only_the_jobs_with_one_number_are_told_apart() -> None:
    jobs = [
        version(bytes([at]) * 16, at, number=number, submitter=submitter)
        for at, (number, submitter) in enumerate([(1, "anna"), (2, "anna"), (2, "bert")])
    ]
    versions = JobVersions(jobs)
    titles = [versions.title(one.job, "shot") for one in jobs]
    assert titles == ["shot v1", "shot v2 (anna)", "shot v2 (bert)"]
    versions.add(third := version(b"x" * 16, 3, number=2, submitter="anna"))
    assert len({versions.title(one.job, "shot") for one in (*jobs, third)}) == 4
