"""Requests that a command can do without."""

import pytest

from flamenco_p2p.client.errors import FarmSaid, optional_request


@pytest.mark.parametrize(
    ("status", "expected"), [(404, []), (405, []), (500, ["Not checked. It broke."])]
)
def test_only_a_missing_route_goes_unmentioned(status, expected):
    said = []
    with optional_request("Not checked.", said.append):
        raise FarmSaid(status, "It broke.")
    assert said == expected
