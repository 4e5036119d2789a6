"""Holds are on, also in tests, unless a variable switches them off."""

from flamenco_p2p.common.jobs.new_job import holds_by_default


def test_holds_are_on_unless_the_variable_says_otherwise(monkeypatch):
    assert holds_by_default()
    monkeypatch.setenv("FLAMENCO_P2P_HOLDS", "0")
    assert not holds_by_default()
