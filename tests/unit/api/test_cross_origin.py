"""Requests from web pages of other sites are recognised by their headers."""

from collections.abc import Mapping

import pytest
from aiohttp.test_utils import make_mocked_request

from flamenco_p2p.api.access import CrossOriginPolicy
from flamenco_p2p.system.networks import Networks

ORIGINS = CrossOriginPolicy(Networks(), frozenset({"anna", "farm.studio.example"}))
LINK = {"Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}
FRAME = {"Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "iframe"}


def is_foreign(method: str, headers: Mapping[str, str]) -> bool:
    request = make_mocked_request(method, "/", headers={"Host": "anna:8080", **headers})
    return ORIGINS.is_cross_site(request)


@pytest.mark.parametrize("method", ["GET", "POST"])
@pytest.mark.parametrize(
    ("headers", "foreign"),
    [
        ({}, False),
        ({"Origin": "http://anna:8080"}, False),
        ({"Origin": "https://anna:8080"}, False),
        ({"Origin": "http://anna"}, True),
        ({"Origin": "http://anna:8081.evil.example"}, True),
        ({"Origin": "http://anna:8079"}, True),
        ({"Origin": "http://evil.example"}, True),
        ({"Origin": "http://anna:8080.evil.example"}, True),
        ({"Origin": "ftp://anna:8080"}, True),
        ({"Origin": "http://[", "Sec-Fetch-Site": "same-origin"}, True),
        ({"Origin": "null"}, True),
        ({"Origin": ""}, True),
        ({"Sec-Fetch-Site": "same-origin", "Origin": "http://anna:8080"}, False),
        ({"Sec-Fetch-Site": "same-origin", "Origin": "http://evil.example"}, True),
        ({"Sec-Fetch-Site": "none"}, False),
        ({"Sec-Fetch-Site": "same-site"}, True),
        ({"Sec-Fetch-Site": "cross-site"}, True),
        ({"Sec-Fetch-Site": "cross-site", "Origin": "http://anna:8080"}, True),
        ({"Origin": "http://localhost:8081", "Sec-Fetch-Site": "same-site"}, False),
        ({"Referer": "http://localhost:8081/jobs", "Sec-Fetch-Site": "same-site"}, False),
        ({"Referer": "http://evil.example:8081/", "Sec-Fetch-Site": "cross-site"}, True),
    ],
)
def test_a_page_of_another_site_is_recognised_by_its_headers(
    method: str, headers: Mapping[str, str], *, foreign: bool
) -> None:
    assert is_foreign(method, headers) is foreign


def test_links_of_other_sites_may_be_followed_but_not_framed_or_posted() -> None:
    for site in ({"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}):
        assert not is_foreign("GET", site | LINK)
        assert is_foreign("GET", site | FRAME)
        assert is_foreign("POST", site | LINK)


@pytest.mark.parametrize(
    ("headers", "foreign"),
    [
        ({"Host": "farm.studio.example", "Origin": "https://farm.studio.example"}, False),
        ({"Host": "farm.studio.example:443", "Origin": "https://farm.studio.example"}, False),
        ({"Host": "farm.studio.example:443", "Origin": "http://farm.studio.example"}, True),
        ({"Host": "farm.studio.example", "Origin": "http://farm.studio.example:81"}, True),
        ({"Host": "127.0.0.1:8080", "Origin": "https://farm.studio.example"}, True),
        (
            {
                "Host": "127.0.0.1:8080",
                "Origin": "https://farm.studio.example:8443",
                "Sec-Fetch-Site": "same-origin",
            },
            False,
        ),
        (
            {
                "Host": "127.0.0.1:8080",
                "Origin": "https://evil.example",
                "Sec-Fetch-Site": "same-origin",
            },
            True,
        ),
    ],
)
def test_the_farms_page_works_behind_a_known_reverse_proxy(
    headers: Mapping[str, str], *, foreign: bool
) -> None:
    assert is_foreign("POST", headers) is foreign
