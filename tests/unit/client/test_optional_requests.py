"""Requests that a command can do without."""

from flamenco_p2p.client.errors import FarmSaid, optional_request


def test_a_failure_is_told_with_its_consequence():
    said = []
    with optional_request("Not checked.", said.append):
        raise FarmSaid(500, "It broke.")
    assert said == ["Not checked. It broke."]
