"""Handlers for the farm's machines: hardware, load, test frames and the doctor.

A node also gets these from the other nodes, so that a page needs to ask only one of them.
"""

from __future__ import annotations

import asyncio
import base64
from functools import partial
from typing import Final

import aiohttp
import msgspec
from aiohttp import web
from msgspec import UNSET

from flamenco_p2p import hardware
from flamenco_p2p.api.cluster.load_history import COMMAND_LOCK, LOAD_HISTORY, NODE_CLIENT
from flamenco_p2p.api.cluster.machine_use import own_worker, render_use
from flamenco_p2p.api.cluster.other_nodes import COMMAND_TIMEOUT_S, forward_to_node, node_url
from flamenco_p2p.api.local_user import is_from_this_machine
from flamenco_p2p.api.request_context import FARM, json_response
from flamenco_p2p.api.response_cache import cached_json_response
from flamenco_p2p.data_folder import read_start_command
from flamenco_p2p.farm.errors import InternalError, NotAllowed
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.installation import setup_files
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.workers.machines import (
    Examination,
    Machine,
    Machines,
    Said,
    TestFrame,
    WorkerPicture,
)
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender import render_check

MACHINE_PATH: Final = "/api/p2p/v1/node/machine"
NODE_TIMEOUT_S: Final = 2.0
CACHE_TTL_S: Final = 4.0


async def fetch_machine(request: web.Request) -> Machine:
    """GET /api/p2p/v1/node/machine"""
    return await _own_machine(request.app, past="past" in request.query)


async def _own_machine(app: web.Application, *, past: bool) -> Machine:
    farm, load_history = app[FARM], app[LOAD_HISTORY]
    machine_hardware = await asyncio.to_thread(hardware.hardware, farm.files.root.parent)
    return Machine(
        node=format_id(farm.node_id),
        hardware=machine_hardware,
        load=await load_history.current(),
        past=load_history.history(machine_hardware) if past else UNSET,
        setup_files=[path.name for path in await asyncio.to_thread(setup_files)],
        use=UNSET if (worker := farm.worker()) is None else render_use(worker),
    )


async def fetch_machines(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/machines"""
    past = "past" in request.query
    find = partial(_all_machines, request.app, past=past)
    return await cached_json_response(request, ("machines", past), find, CACHE_TTL_S)


async def _all_machines(app: web.Application, *, past: bool) -> bytes:
    farm = app[FARM]
    urls = [
        node.url for node in farm.cluster.view().nodes if node.id != farm.node_id and node.online
    ]
    remote_machines = (_remote_machine(app, url, past=past) for url in urls if url)
    results = await asyncio.gather(_own_machine(app, past=past), *remote_machines)
    pictures = [
        WorkerPicture(
            worker_id=format_id(worker), job_id=format_id(picture.key.job), frame=picture.frame,
            task=picture.key.no, at=picture.at_ms,
        )
        for worker, picture in farm.manager.worker_history.pictures.items()
    ]  # fmt: skip
    machines = [machine for machine in results if machine is not None]
    return encode(Machines(machines=machines, pictures=pictures))


async def render_test_frame(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/nodes/{node_id}/test-frame"""
    if (url := node_url(request)) is not None:
        return await forward_to_node(request, url)
    programs = own_worker(request).programs
    async with request.app[COMMAND_LOCK]:
        frame = await render_check.render_test_frame(await asyncio.shield(programs))
    picture = f"data:image/jpeg;base64,{base64.b64encode(frame.picture).decode()}"
    return json_response(
        TestFrame(blender=frame.blender, seconds=round(frame.seconds, 1), picture=picture)
    )


async def run_doctor(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/nodes/{node_id}/doctor"""
    if (url := node_url(request)) is not None:
        return await forward_to_node(request, url)
    try:
        _, output = await _run_own_program(request.app, "doctor", "--json", "--farm-only")
        examination = msgspec.json.decode("".join(output), type=Examination)
    except (process.CannotStart, TimeoutError, msgspec.DecodeError) as error:
        raise InternalError(
            "The doctor failed on this machine.",
            remedy="Run it there, in a terminal: flamenco-p2p doctor",
        ) from error
    return json_response(examination)


async def install_addon(request: web.Request) -> Said:
    """POST /api/p2p/v1/node/addon"""
    if not is_from_this_machine(request):
        raise NotAllowed(
            "The add-on can only be installed from a browser on the same machine.",
            remedy="Open the page of that machine's own node there.",
        )
    try:
        status, output = await _run_own_program(request.app, "addon", "install")
    except (process.CannotStart, TimeoutError) as error:
        raise InternalError(
            "The add-on could not be installed.",
            remedy="Install it in a terminal: flamenco-p2p addon install",
        ) from error
    return Said(said=output, has_failed=status != 0)


async def _run_own_program(app: web.Application, *arguments: str) -> tuple[int, list[str]]:
    """Run a command of this program as this machine's user; return its status and its lines."""
    folder = app[FARM].files.root.parent
    program = await asyncio.to_thread(read_start_command, folder)
    output: list[str] = []

    async def append_line(line: str) -> None:
        output.append(line)

    argv = (*program, "--data-dir", str(folder), *arguments)
    async with app[COMMAND_LOCK], asyncio.timeout(COMMAND_TIMEOUT_S):
        # Such a short process needs no record.
        return await process.run(argv, on_line=append_line), output


async def _remote_machine(app: web.Application, url: str, *, past: bool) -> Machine | None:
    timeout = aiohttp.ClientTimeout(total=NODE_TIMEOUT_S)
    address = url.rstrip("/") + MACHINE_PATH + ("?past" if past else "")
    try:
        async with app[FARM].lock.lines.request(
            app[NODE_CLIENT], "GET", address, timeout=timeout
        ) as response:
            return msgspec.json.decode(await response.read(), type=Machine)
    except (aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError):
        return None  # it is off, or its version lacks this operation
