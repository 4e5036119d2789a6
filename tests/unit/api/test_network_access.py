"""Access by host name and by network."""

import socket
from types import SimpleNamespace
from typing import Any, cast

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from flamenco_p2p.api.access import (
    CrossOriginPolicy,
    HostNames,
    NetworkAccess,
    is_local_host_name,
    network_access_middleware,
)
from flamenco_p2p.common.errors import NotAllowed
from flamenco_p2p.system.networks import Networks

NAMES = frozenset({"anna", "anna.studio.example"})


@pytest.mark.parametrize(
    "host",
    [
        "192.168.7.20", "192.168.7.20:8080", "[2001:db8::1]", "[2001:db8::1]:8080", "[fe80::1%25e]",
        "localhost", "localhost:8080", "anna", "ANNA:8080", "anna.local", "anna.local.:8080",
        "anna.studio.example", "anna.studio.example.", "flamenco.studio.lan:8080",
        "farm.home.arpa", "farm.studio.internal",
    ],
)  # fmt: skip
def test_local_host_names_are_accepted(host: str) -> None:
    assert is_local_host_name(host, NAMES)


@pytest.mark.parametrize(
    "host",
    [
        "evil.example", "evil.example:8080", "192.168.7.20.evil.example", "local.evil.example",
        "anna.studio.example.evil.example", "studio.example", "1.2.3.4.5", "evil.example#.local/",
        "farm.lan.evil.example", "farm.milan",
    ],
)  # fmt: skip
def test_public_host_names_are_refused(host: str) -> None:
    assert not is_local_host_name(host, NAMES)


@pytest.mark.parametrize(
    ("member", "let_in", "address", "may"),
    [
        ("", False, "203.0.113.9", False),
        ("http://203.0.113.9:8080/", False, "203.0.113.9", True),
        ("http://8.8.8.8:8080/", False, "8.8.8.9", False),
        ("http://10.99.1.7:8080/", False, "10.99.1.200", True),
        ("http://10.99.1.7:8080/", False, "10.99.2.200", False),
        ("http://100.101.7.1:8080/", False, "100.101.7.2", False),
        ("http://[fd99::1]:8080/", False, "fd99::2", True),
        ("http://[fd99::1]:8080/", False, "fd98::2", False),
        ("http://anna:8080/", False, "10.99.1.7", False),
        ("", True, "203.0.113.9", True),
        ("", False, "127.0.0.1", True),
    ],
)
async def test_clients_on_the_farms_or_on_allowed_networks_have_access(
    member: str, address: str, *, let_in: bool, may: bool
) -> None:
    """`member`: the URL of a member; `let_in`: whether a setting allows the address."""
    cluster = SimpleNamespace(
        is_member_address=lambda address: f"//{address}:" in member,
        is_admitted_in_vpn=lambda *_: False,
        networks=SimpleNamespace(is_in_vpn=lambda _: False),
        view=lambda: SimpleNamespace(nodes=[SimpleNamespace(public_url=member, online=True)]),
    )
    may_call = NetworkAccess(
        Networks(), cast(Any, cluster), cast(Any, SimpleNamespace(allows_caller=lambda _: let_in))
    )
    names = HostNames(NAMES, Networks().is_own)
    middleware = network_access_middleware(CrossOriginPolicy(Networks(), NAMES), names, may_call)

    async def door(_: web.Request) -> web.StreamResponse:
        return web.Response()

    request = make_mocked_request("GET", "/", headers={"Host": "anna"}).clone(remote=address)
    if may:
        assert (await middleware(request, door)).status == 200
        return
    with pytest.raises(NotAllowed, match="flamenco-p2p settings callers"):
        await middleware(request, door)


ALIAS = "farm.studio.example"
WORKER = {"User-Agent": "Flamenco/3.9 (abc123)"}


@pytest.fixture
def name_server(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """The addresses by name that this machine's name server knows."""
    addresses = {ALIAS: "10.1.0.5", "other.studio.example": "10.1.0.6"}

    def look_up(name: str, *_: object) -> list[Any]:
        if name not in addresses:
            raise socket.gaierror
        return [(socket.AF_INET, socket.SOCK_STREAM, 0, "", (addresses[name], 0))]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    return addresses


@pytest.mark.usefixtures("name_server")
@pytest.mark.parametrize(
    ("host", "headers", "is_accepted"),
    [
        (f"{ALIAS}:8080", WORKER, True),
        ("other.studio.example", WORKER, False),
        ("unknown.studio.example", WORKER, False),
        (ALIAS, {"User-Agent": "Mozilla/5.0"}, False),
        (ALIAS, WORKER | {"Accept-Language": ""}, False),
        (ALIAS, WORKER | {"Origin": f"http://{ALIAS}"}, False),
    ],
)
async def test_only_programs_may_use_a_public_name_that_resolves_to_this_machine(
    host: str, headers: dict[str, str], *, is_accepted: bool
) -> None:
    assert await HostNames(NAMES, "10.1.0.5".__eq__).accepts(host, headers) is is_accepted


async def test_an_alias_outlasts_the_name_server_but_not_a_move(
    name_server: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.api.access.REMEMBER_S", 0.0)
    names = HostNames(NAMES, "10.1.0.5".__eq__)
    assert await names.accepts(ALIAS, WORKER)
    name_server.clear()
    assert await names.accepts(ALIAS, WORKER)
    name_server[ALIAS] = "10.1.0.6"
    assert not await names.accepts(ALIAS, WORKER)
