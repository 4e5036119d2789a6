"""What strangers, links and recorded or altered lines achieve in a locked farm."""

import asyncio
import base64
import json
import re
import secrets
from collections.abc import AsyncIterator
from contextlib import suppress
from functools import partial
from pathlib import Path

import aiohttp
import pytest
import pytest_asyncio
from aiohttp import web
from yarl import URL

import flamenco_p2p.node
from blender_addon.core import farm_client, find_node
from flamenco_p2p import routes
from flamenco_p2p.api.app import make_app
from flamenco_p2p.api.request_context import WORKER_ROUTES, Farm, role_of
from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.client.lines import Lines, LockedOut, lines_of, probe
from flamenco_p2p.client.node_key import NodeKey
from flamenco_p2p.cluster.service import ClusterService
from flamenco_p2p.farm.lock import Role
from flamenco_p2p.library.async_farm import AsyncFarm
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.wire.cluster.announcements import Announcement, to_datagram, to_txt_record
from flamenco_p2p.wire.files.transferred_files import Holdings
from flamenco_p2p.wire.lock import PROOF_HEADER
from tests.integration.farm.locked.farms import (
    ELSEWHERE,
    Studio,
    add_link,
    call,
    download,
    locked_farm,
    until,
    upload,
)
from tests.integration.farm.locked.wire_tap import wire_tap

pytestmark = pytest.mark.asyncio(loop_scope="module")

TRUST = (Path(bundled_folder("docs")) / "network.md").read_text("utf-8")
OPEN = re.findall(r"`(/[^`]*)`", TRUST.partition("## What stays open")[2])
SERVED: list[web.AbstractRoute] = []
ANNOUNCED: list[Announcement] = []
REGISTRATION = {"name": "old", "secret": "s", "platform": "linux", "supported_task_types": []}


@pytest_asyncio.fixture(scope="module", loop_scope="module", autouse=True)
async def studio(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Studio]:
    """Anna manages; the tests call Ben, who forwards."""

    def recording(farm: Farm) -> web.Application:
        app = make_app(farm)
        SERVED[:] = app.router.routes()
        return app

    def announcing(service: ClusterService) -> object:
        ANNOUNCED.append(service._announcement())
        return discovery_tasks(service)

    discovery_tasks = ClusterService._discovery_tasks
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ClusterService, "_discovery_tasks", announcing)
        patch.setattr(flamenco_p2p.node, "make_app", recording)
        async with locked_farm(tmp_path_factory.mktemp("locked"), "anna", "ben") as farm:
            yield farm


@pytest.fixture(autouse=True)
def nothing_left_behind() -> None:
    """The tests share the farm."""


def requests() -> list[tuple[web.AbstractRoute, str, str]]:
    """Return each route with a method and a path that lead to it."""
    return [
        (route, route.method.replace("*", "GET"), re.sub(r"\{\w+\}", "x", route.resource.canonical))
        for route in SERVED
        if route.resource is not None
    ]


def is_documented_as_open(path: str) -> bool:
    return any(path == one or path.startswith(f"{one}/") for one in OPEN)


async def test_every_route_has_a_role() -> None:
    without = {
        f"{method} {path}"
        for route, method, path in requests()
        if role_of(route) is Role.UNDECLARED and route.name not in WORKER_ROUTES
    }
    assert without == set()
    assert len(SERVED) > len(ROUTES)


@pytest.mark.parametrize(
    "headers",
    [
        {},
        {"Authorization": f"Basic {base64.b64encode(b'x:y').decode()}"},
        {"X-Flamenco-Forwarded": "x", "X-Flamenco-Caller": "NODE,,", "X-Flamenco-Node": "x"},
    ],
    ids=["nothing", "a wrong password", "the headers of a node"],
)
async def test_strangers_get_only_what_the_manual_calls_open(
    studio: Studio, headers: dict[str, str]
) -> None:
    url, ports = studio.nodes["ben"].url, str(studio.nodes["anna"].port).encode()
    for route, method, path in requests():
        if is_documented_as_open(path):
            if not headers and not path.startswith(("/docs", "/api/v3/swagger", "/blender")):
                status, body = await call(method, url + path)
                assert status < 500, path
                assert b":" + ports not in body, path
            continue
        status, _ = await call(method, url + path, headers)
        is_for_manager = route.name in WORKER_ROUTES and "Authorization" in headers
        assert status == (403 if is_for_manager else 401), f"{method} {path}"
    assert json.loads((await call("GET", f"{url}/api/v3/version"))[1])["name"] == "Locked farm"


@pytest.mark.parametrize("role", ["look", "submit", "everything"])
async def test_a_link_is_refused_what_is_beyond_its_role(studio: Studio, role: str) -> None:
    link = await add_link(studio.users["ben"], role, role)
    await until(lambda: call("GET", f"{link.url}/api/v3/status"), lambda got: got[0] == 200)
    for route, method, path in requests():
        if role_of(route) > Role[role.upper()]:
            status, _ = await call(method, link.url + path)
            assert status in (401, 403), f"{method} {path}"
    job = {"name": "j", "type": "echo-sleep-test", "priority": 50, "submitter_platform": "linux",
           "settings": {"message": "m", "sleep_duration_seconds": 1}}  # fmt: skip
    statuses = [
        (await call("GET", f"{link.url}/api/v3/jobs"))[0],
        (await call("POST", f"{link.url}/api/v3/jobs", json=job))[0],
        (await call("PATCH", f"{link.url}/api/p2p/v1/settings", json={"machine_watts": 5}))[0],
    ]
    allowed = {"look": [200, 403, 403], "submit": [200, 200, 403], "everything": [200, 200, 204]}
    assert statuses == allowed[role]


async def test_a_machine_without_a_node_can_send_a_jobs_files(studio: Studio) -> None:
    link = await add_link(studio.users["ben"], "laptop", "submit")
    await until(lambda: upload(link.url, b"a scene"))
    async with FarmClient(link.url) as laptop:
        node = (await laptop.needed_files([])).node
        await laptop.call(routes.REPORT_FILE_LOCATIONS, body=Holdings(node=node, held=[]))


async def test_a_link_works_at_every_node_in_every_form_until_it_is_revoked(studio: Studio) -> None:
    ben, url = studio.users["ben"], studio.nodes["anna"].url
    link = await add_link(ben, "Maria", "submit")
    jobs, page = f"{url}/api/v3/jobs", {"Accept": "text/html"}
    cookie = {"Cookie": f"farm-link-{studio.nodes['anna'].port}={link.key}"}
    forms = [
        (f"{url}/as/{link.key}//api/v3/jobs", {}),
        (jobs, {"Authorization": f"Bearer {link.key}"}),
        (jobs, cookie),
    ]

    async def statuses() -> set[int]:
        with suppress(aiohttp.ClientPayloadError):  # a revocation cuts answers that are under way
            return {(await call("GET", *form))[0] for form in forms}
        return set()

    await until(statuses, {200}.__eq__)
    assert await (await asyncio.to_thread(AsyncFarm, link.url)).status()
    in_blender = farm_client.FarmClient(find_node.Node(link.url))
    assert (await asyncio.to_thread(in_blender.cluster))["locked"]
    await until(
        partial(ben.call, routes.FETCH_ACCESS),
        lambda now: any(x.used for x in now.links if x.id == link.id),
    )

    async with aiohttp.ClientSession(headers=ELSEWHERE) as session:
        away = f"{link.url}/%2F/example.com"
        async with session.get(away, headers=page, allow_redirects=False) as moved:
            assert URL(moved.headers["Location"]).host is None
            assert link.key in moved.headers["Set-Cookie"]
        async with session.get(f"{link.url}/api/p2p/v1/follow") as stream:
            assert stream.status == 200
            await ben.call(routes.REVOKE_LINK, link.id)
            # Ben cuts it. If he relays it and the manager cuts first, he ends it in good order.
            with suppress(aiohttp.ClientPayloadError, aiohttp.ClientOSError):
                await asyncio.wait_for(stream.read(), 60)
    await until(statuses, {401}.__eq__)
    async with FarmClient(link.url) as revoked:
        with pytest.raises(FarmSaid, match="revoked"):
            await revoked.jobs()


async def test_flamencos_worker_waits_until_it_is_admitted_once(studio: Studio) -> None:
    ben, url = studio.users["ben"], f"{studio.nodes['ben'].url}/api/v3/worker"

    async def admit() -> None:
        (asking,) = (
            await until(partial(ben.call, routes.FETCH_ACCESS), lambda now: now.requests)
        ).requests
        assert (asking.kind, (await ben.call(routes.FETCH_WORKERS)).workers) == ("worker", [])
        await ben.call(routes.ADMIT_APPLICANT, asking.id)

    registering = call("POST", f"{url}/register-worker", json=REGISTRATION)
    (status, body), _ = await asyncio.gather(registering, admit())
    password = base64.b64encode(f"{json.loads(body)['uuid']}:s".encode()).decode()
    state, _ = await call("GET", f"{url}/state", {"Authorization": f"Basic {password}"})
    assert (status, state) == (200, 204)

    link = await add_link(ben, "render box", "submit")
    url = f"{link.url}/api/v3/worker/register-worker"
    await until(lambda: call("POST", url, json=REGISTRATION), lambda got: got[0] == 200)


async def test_announcements_name_neither_machine_nor_farm() -> None:
    assert ANNOUNCED
    for announcement in ANNOUNCED:
        said = to_datagram(announcement, asks=True) + repr(to_txt_record(announcement)).encode()
        assert not re.search(rb"anna|Flamenco", said)


async def test_a_key_or_a_proof_of_another_line_opens_nothing(studio: Studio) -> None:
    anna, ben = (lines_of(studio.node_id(name)).own for name in ("anna", "ben"))
    url = URL(f"{studio.nodes['ben'].url}/api/v3/jobs")
    stranger = Lines(NodeKey(secrets.token_bytes(32)))
    async with aiohttp.ClientSession(headers=ELSEWHERE) as session:
        with pytest.raises(LockedOut):
            async with stranger.request(session, "GET", url):
                pass
        options = stranger.options(url, await probe(url), None)
        statuses = []
        for receiver in (ben.public, stranger.own.public):
            options["headers"][PROOF_HEADER] = anna.proof_for(receiver)
            async with session.get(**options) as answer:
                statuses.append(answer.status)
    assert statuses == [200, 401]
    assert (await call("GET", str(url), {PROOF_HEADER: anna.proof_for(ben.public)}))[0] == 401


async def test_files_are_encrypted_and_their_lines_cannot_be_replayed_altered_cut_or_swapped(
    studio: Studio,
) -> None:
    content, ben = b"a secret texture " * 200_000, studio.node_id("ben")
    blob = await upload(studio.nodes["anna"].url, content)
    async with wire_tap(studio.nodes["anna"].port) as tap:
        url = f"http://127.0.0.1:{tap.port}"
        assert await until(lambda: download(url, ben, blob)) == content
        assert len(tap.seen) > len(content)
        assert not re.search(rb"secret texture|Flamenco|" + blob.sha.encode(), tap.seen)

        reader, writer = await asyncio.open_connection("127.0.0.1", studio.nodes["anna"].port)
        writer.write(tap.sent[-1])
        replayed = await reader.read()
        writer.transport.abort()
        assert len(replayed) < 2000  # a handshake at most

        for alter in (
            lambda data: data[:-1] + bytes([data[-1] ^ 1]) if len(data) > 5000 else data,
            lambda data: b"" if len(data) > 5000 else data,
        ):
            tap.alter = alter
            with pytest.raises(FarmUnreachable):
                await download(url, ben, blob)

        await studio.start("cleo")
        tap.alter, tap.target = bytes, studio.nodes["cleo"].port
        with pytest.raises(FarmUnreachable, match="another machine"):
            await download(url, ben, blob)
        await studio.stop("cleo")


@pytest.mark.parametrize("path", ["/docs", "/get"])
async def test_open_pages_hide_the_farms_name(studio: Studio, path: str) -> None:
    _, body = await call("GET", studio.nodes["ben"].url + path)
    assert b"Locked farm</title>" in body
