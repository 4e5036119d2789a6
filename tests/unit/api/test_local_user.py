"""Who counts as a person at this machine."""

from unittest.mock import Mock

import pytest
from aiohttp.test_utils import make_mocked_request

from flamenco_p2p.api.access import is_from_this_machine


@pytest.mark.parametrize(
    ("sender", "own_address", "is_here"),
    [
        ("127.0.0.1", "127.0.0.1", True),
        ("::1", "::1", True),
        ("10.0.0.5", "10.0.0.5", True),  # the node listens on this address alone
        ("10.0.0.6", "10.0.0.5", False),
    ],
)
def test_a_request_is_local_at_whichever_address_of_the_machine(
    sender: str, own_address: str, *, is_here: bool
) -> None:
    transport = Mock()
    transport.get_extra_info = {"peername": (sender, 50000), "sockname": (own_address, 8080)}.get
    request = make_mocked_request("GET", "/", transport=transport)
    assert is_from_this_machine(request) is is_here
