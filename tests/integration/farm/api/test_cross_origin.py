"""Every route refuses requests from web pages of other sites.

The routes are those of the running application, so new ones are included.
"""

import re
from collections.abc import Iterator, Mapping

import pytest

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import V3, Farm

UPGRADE = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
}
PICTURE = {"Sec-Fetch-Mode": "no-cors", "Sec-Fetch-Dest": "image"}
FRAME = {"Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "iframe"}
ID = "0d5c7f1a-0000-4000-8000-000000000001"
REFUSAL = "Web pages of other sites"


def routes(node: NodeInAThread) -> Iterator[tuple[str, str]]:
    """Yield the method and a path of each route."""
    for route in node.app.router.routes():
        assert route.resource is not None
        path = re.sub(r"\{[^}]+\}", ID, route.resource.canonical)
        yield "POST" if route.method == "*" else route.method, path


def test_every_route_refuses_pages_of_other_sites(node: NodeInAThread, own_farm: Farm) -> None:
    port = own_farm.address.rpartition(":")[2]
    foreign: list[Mapping[str, str]] = [
        {"Origin": "http://evil.example"},
        {"Origin": "null"},
        {"Origin": "http://127.0.0.1:1"},
        {"Origin": f"http://evil.example:{port}", "Sec-Fetch-Site": "cross-site"},
        {"Host": f"evil.example:{port}", "Origin": f"http://evil.example:{port}"},
        {"Host": f"evil.example:{port}", "Sec-Fetch-Site": "same-origin"},
        {"Sec-Fetch-Site": "cross-site"} | PICTURE,
        {"Sec-Fetch-Site": "same-site"} | FRAME,
    ]
    count = 0
    for method, path in routes(node):
        for headers in foreign:
            if path == f"{V3}/version" and "Sec-Fetch-Dest" in headers:
                continue  # allowed: see the test of a stopped node's page
            more = UPGRADE if method == "GET" and "Origin" in headers else {}
            answer = own_farm.ask(method, path, headers={**headers, **more})
            assert answer.status == 403, (method, path, headers)
            count += 1
    assert count > 1000


def test_a_simple_form_of_another_site_changes_nothing(farm: Farm) -> None:
    job = farm.submit()["id"]
    form = {"Origin": "http://evil.example", "Content-Type": "text/plain"}
    path = f"{V3}/jobs/{job}/setstatus"
    farm.ask("POST", path, raw=b'{"status":"canceled","reason":""}', headers=form).says(403)
    farm.ask("DELETE", f"{V3}/jobs/{job}", headers=form).says(403)
    assert farm.job(job)["status"] == "queued"


def test_responses_forbid_their_use_on_other_sites(farm: Farm) -> None:
    """Over plain HTTP, a request for a picture does not tell which page it comes from."""
    for path in ("/", f"{V3}/jobs", "/job-files/some/last-rendered.jpg", "/favicon.png"):
        answer = farm.ask("GET", path)
        assert answer.headers["Cross-Origin-Resource-Policy"] == "same-origin"


def test_the_page_of_a_stopped_node_can_find_another_node(farm: Farm) -> None:
    headers = {
        "Sec-Fetch-Site": "same-site",
        "Sec-Fetch-Mode": "no-cors",
        "Sec-Fetch-Dest": "empty",
    }
    answer = farm.ask("GET", f"{V3}/version", headers=headers).says(200)
    assert "Cross-Origin-Resource-Policy" not in answer.headers


def test_links_in_mail_and_chat_lead_to_the_farm(farm: Farm) -> None:
    headers = {
        "Sec-Fetch-Site": "cross-site",
        "Sec-Fetch-Mode": "navigate",
        "Sec-Fetch-Dest": "document",
    }
    farm.ask("GET", "/jobs/some", headers=headers).says(200)


def test_no_route_refuses_the_farms_own_page_and_programs(
    node: NodeInAThread, own_farm: Farm
) -> None:
    """Only routes that read are requested: the others would change something."""
    endless = {"/api/p2p/v1/events", "/api/p2p/v1/follow"}
    own = {"Origin": own_farm.url, "Sec-Fetch-Site": "same-origin"}
    for method, path in routes(node):
        if method == "GET" and path not in endless:
            for headers in ({}, own, {"Sec-Fetch-Site": "none"}):
                assert REFUSAL.encode() not in own_farm.ask(method, path, headers=headers).body


@pytest.mark.parametrize("path", ["/api/p2p/v1/events", "/api/p2p/v1/follow"])
def test_the_farms_own_page_gets_events(farm: Farm, path: str) -> None:
    connection = farm.connect()
    connection.request("GET", path, headers={"Sec-Fetch-Site": "same-origin"})
    assert connection.getresponse().status == 200
    connection.close()
