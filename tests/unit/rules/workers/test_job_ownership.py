"""Whose a job is, from the names of its submitter and of the machine's person."""

import pytest

from flamenco_p2p.rules.workers.machine_use import is_own_job, submitter_name

TWO = {"anna", "ben"}


@pytest.mark.parametrize(
    ("submitter", "person", "is_own"),
    [
        ("anna@laptop", "anna@desktop", True),
        ("Anna@laptop", "anna@desktop", True),
        ("ben@desktop.studio.lan", "anna@desktop", True),
        ("ben@laptop", "anna@desktop", False),
        ("", "anna@desktop", False),
        ("ben", "anna", False),
        ("", "", False),
    ],
)
def test_a_job_is_of_the_person_who_submitted_it_or_whose_machine_was_used(
    submitter: str, person: str, is_own: bool
) -> None:
    assert is_own_job(submitter, person, TWO) is is_own


def test_while_there_is_one_submitter_every_machine_is_theirs() -> None:
    names = {submitter_name("anna@laptop"), submitter_name("Anna@desktop")}
    assert is_own_job("anna@laptop", "guest@old-pc", names)
    assert is_own_job("", "guest@old-pc", set())
