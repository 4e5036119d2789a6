"""A version's number is stored, never changes, and is not given again."""

from contextlib import closing

from flamenco_p2p.farm import job_decisions as jd
from tests.unit.store.branches import Branch, replicated_rows


def numbers(farm, *jobs):
    return [farm.job_record(job).version or 0 for job in jobs]


def remove(farm, job):
    farm.decide(jd.RemoveJob(job=job))


def test_the_only_job_of_a_shot_gets_its_number_with_the_second(farm):
    first, other = farm.job(), farm.job(name="Spring")
    assert numbers(farm, first) == [0]
    assert numbers(farm, first, farm.job(), other) == [1, 2, 0]


def test_another_project_counts_by_itself(farm):
    jobs = [farm.job(metadata={"project": name}) for name in "abab"]
    assert numbers(farm, *jobs) == [1, 1, 2, 2]


def test_a_file_with_another_name_continues_its_shot(farm):
    jobs = farm.job(name="hero"), farm.job(name="hero1", shot="hero"), farm.job(name="hero")
    assert numbers(farm, *jobs) == [1, 2, 3]


def test_a_removal_changes_no_number_and_frees_none(farm):
    first, second, third = (farm.job() for _ in range(3))
    remove(farm, first)
    remove(farm, third)
    fourth = farm.job()
    assert numbers(farm, second, fourth) == [2, 4]
    remove(farm, second)
    remove(farm, fourth)
    assert numbers(farm, farm.job()) == [5]


def test_a_submission_that_never_completes_takes_no_number(farm):
    first = farm.job()
    farm.begun_job()
    assert numbers(farm, first, farm.job()) == [1, 2]


def test_both_parts_of_a_split_farm_keep_their_numbers(farm):
    first = farm.job()
    with closing(Branch(farm, 1)) as left, closing(Branch(farm, 2)) as right:
        jobs = first, left.job(), right.job(), right.job()
        from_left = left.payloads(left.known)
        left.join(right, right.known)
        right.take(from_left)
        assert replicated_rows(left) == replicated_rows(right)
        assert numbers(left, *jobs, left.job()) == [1, 2, 2, 3, 4]
