"""Handlers below `/get`, which give this program to another machine from the farm's own machines.

Each node offers the copies of the program that any member has, both alone and inside the add-on. It
also offers the installers from which the members were installed, and itself as a Python package.
"""

import asyncio
import shlex
import tempfile
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import aiohttp
import msgspec
from aiohttp import hdrs, web
from yarl import URL

from flamenco_p2p import routes
from flamenco_p2p.api.access import only_looks
from flamenco_p2p.api.machines import fetch_machines
from flamenco_p2p.api.other_nodes import COMMAND_TIMEOUT_S, CONNECT_TIMEOUT_S, NODE_CLIENT
from flamenco_p2p.api.pages.farm_page import text_page
from flamenco_p2p.api.pages.install_steps import TITLE, Offer, render_steps
from flamenco_p2p.api.request_context import DOWNLOADS_PATH, FARM, Farm, caller_of, is_stranger
from flamenco_p2p.api.streaming import FileResponse, disconnect, send_chunks
from flamenco_p2p.common.errors import TemporarilyUnavailable, Unknown
from flamenco_p2p.common.versions import version_key
from flamenco_p2p.distribution.archives import (
    addon_name,
    build_wheel,
    wheel_name,
    write_addon_with_node,
)
from flamenco_p2p.distribution.installation import setup_files
from flamenco_p2p.distribution.packing import script
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system.networks import url_for_others
from flamenco_p2p.wire.machines import Machine, Machines

_CHUNK_BYTES: Final = 1 << 20
_VISITED_HEADER: Final = "X-Flamenco-Visited"
"""When a node fetches a download from a member for a visitor, this has the first node's address.

This is a header and not a query parameter, so that no link can set it.
"""


async def get_page(request: web.Request, farm: Farm) -> web.Response:
    neighbours = await _neighbours(request, farm)
    shown = [] if is_stranger(request) else neighbours
    installers = {
        name: "" if node.relayed else node.public_url.rstrip("/")
        for node, machine in shown
        for name in machine.setup_files
    }
    installers |= {path.name: "" for path in await asyncio.to_thread(setup_files)}
    downloads = {system: name for _, one in neighbours for system, name in one.downloads.items()}
    caller = caller_of(request)
    offer = Offer(
        url=_own_url(request),
        downloads=downloads | await farm.software.downloads(),
        installers={name: f"{url}{DOWNLOADS_PATH}/{name}" for name, url in installers.items()},
        wheel=await asyncio.to_thread(wheel_name),
        may_fetch=caller.role >= routes.FETCH_DOWNLOAD.role
        if caller.checked
        else not only_looks(request),
        is_locked=farm.lock.connector.locked,
        is_closed=is_stranger(request) and not farm.lock.connector.locked,
    )
    body = render_steps(offer, request.headers.get(hdrs.USER_AGENT, ""))
    return await text_page(request, TITLE, body)


async def _neighbours(request: web.Request, farm: Farm) -> list[tuple[NodeView, Machine]]:
    """Return the other members that answer, sorted by their program version, the newest last."""
    answer = msgspec.json.decode((await fetch_machines(request)).text or "{}", type=Machines)
    machines = {machine.node: machine for machine in answer.machines}
    nodes = sorted(farm.cluster.view().nodes, key=lambda one: version_key(one.version))
    return [
        (node, machines[format_id(node.id)])
        for node in nodes
        if node.id != farm.node_id and node.url and format_id(node.id) in machines
    ]


def _own_url(request: web.Request) -> str:
    """Return the address of this node for a command that may be pasted on another machine."""
    farm = request.app[FARM]
    if request.headers.get("X-Forwarded-Proto", "").partition(",")[0].strip().lower() == "https":
        return f"https://{request.host}"
    if caller_of(request).via or request.url.host in ("localhost", "127.0.0.1", "::1"):
        for node in farm.cluster.view().nodes:
            if node.id == farm.node_id and node.url:
                return url_for_others(farm.config.host, node.url)
    return str(request.url.origin())


async def serve_script(request: web.Request) -> web.Response:
    url = URL(_own_url(request))
    values = {"FARM": str(url), "HOST": f"{url.host_subcomponent}:{url.port}"}
    quote = shlex.quote if request.path.endswith(".sh") else _powershell_word
    quoted = {key: quote(value) for key, value in values.items()}
    content = await asyncio.to_thread(script, request.url.name, **quoted)
    return web.Response(body=content, content_type="text/plain", charset="utf-8")


def _powershell_word(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


async def serve_installer(request: web.Request, farm: Farm, name: str) -> web.StreamResponse:
    """Serve a file for installing the program, from this node or from another member.

    `name` is the file's name. It may also name a system, such as "linux-x86_64", to get the
    download for that system.
    """
    if name == await asyncio.to_thread(wheel_name):
        wheel = await asyncio.to_thread(build_wheel)
        return web.Response(body=wheel, content_type="application/zip", headers=_saved_as(name))
    for path in await asyncio.to_thread(setup_files):
        if path.name == name:
            return FileResponse(path, headers=_saved_as(name))
    for system, download in (await farm.software.downloads()).items():
        if name in (system, download, addon_name(download)):
            path = await farm.software.giving.download(system)
            if name == addon_name(download):
                return await _send_addon(request, path)
            return FileResponse(path, headers=_saved_as(download))
    for node, machine in reversed(await _neighbours(request, farm)):
        names = [*machine.setup_files]
        for system, download in machine.downloads.items():
            names += [system, download, addon_name(download)]
        if name in names:
            return await _pass_on(request, node.url.rstrip("/"))
    raise Unknown("No machine of this farm has that file.", remedy=f"See {DOWNLOADS_PATH}.")


def _saved_as(name: str) -> dict[str, str]:
    return {hdrs.CONTENT_DISPOSITION: f'attachment; filename="{name}"'}


async def _send_addon(request: web.Request, download: Path) -> web.StreamResponse:
    """Build and send the add-on with the program inside.

    The archive is not cached, because it contains the address by which this visitor has come.
    """
    url = request.headers.get(_VISITED_HEADER) or _own_url(request)
    with await asyncio.to_thread(tempfile.TemporaryFile) as file:
        await asyncio.to_thread(write_addon_with_node, download, file, url)
        response = web.StreamResponse(headers=_saved_as(addon_name(download.name)))
        response.content_type, response.content_length = "application/zip", file.tell()

        async def chunks() -> AsyncIterator[bytes]:
            await asyncio.to_thread(file.seek, 0)
            while request.method == hdrs.METH_GET and (
                chunk := await asyncio.to_thread(file.read, _CHUNK_BYTES)
            ):
                yield chunk

        await send_chunks(request, response, chunks(), COMMAND_TIMEOUT_S)
    return response


async def _pass_on(request: web.Request, url: str) -> web.StreamResponse:
    """Fetch a download from the member at `url`, and stream it to the visitor.

    A redirect would not do, as the visitor may be unable to reach that member or must not know it.
    """
    timeout = aiohttp.ClientTimeout(sock_connect=CONNECT_TIMEOUT_S, sock_read=COMMAND_TIMEOUT_S)
    response = web.StreamResponse()
    try:
        async with request.app[FARM].lock.connector.request(
            request.app[NODE_CLIENT],
            request.method,
            url + request.path,
            timeout=timeout,
            headers={_VISITED_HEADER: _own_url(request)},
        ) as answer:
            response.set_status(answer.status)
            for key in (hdrs.CONTENT_TYPE, hdrs.CONTENT_LENGTH, hdrs.CONTENT_DISPOSITION):
                response.headers.extend((key, one) for one in answer.headers.getall(key, ()))
            await send_chunks(request, response, answer.content.iter_any(), COMMAND_TIMEOUT_S)
    except aiohttp.ClientError, OSError:
        if not response.prepared:
            problem = "The machine that has this file does not answer."
            raise TemporarilyUnavailable(problem, remedy="Try again.") from None
        disconnect(request)
    return response
