"""Handlers for the farm's machines: hardware, load, test frames and the doctor.

A node also collects the facts about the other machines, so that a page needs to ask only one node.
"""

import asyncio
import base64
from functools import partial
from typing import Final

import aiohttp
import msgspec
from aiohttp import web
from msgspec import UNSET

from flamenco_p2p import routes
from flamenco_p2p.api.access import is_from_this_machine
from flamenco_p2p.api.machine_settings import render_use
from flamenco_p2p.api.other_nodes import COMMAND_LOCK, COMMAND_TIMEOUT_S, LOAD_HISTORY, NODE_CLIENT
from flamenco_p2p.api.own_commands import run_command
from flamenco_p2p.api.request_context import FARM, Farm, read_record
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.autostart import switch
from flamenco_p2p.common.errors import InternalError, NotAllowed
from flamenco_p2p.distribution.installation import setup_files
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system import hardware
from flamenco_p2p.wire import machines as wire
from flamenco_p2p.wire.farm_info import Autostart
from flamenco_p2p.worker.blender import pictures

NODE_TIMEOUT_S: Final = 2.0
CACHE_TTL_S: Final = 4.0


async def fetch_machine(request: web.Request) -> wire.Machine:
    return await _own_machine(request.app, past="past" in request.query)


async def _own_machine(app: web.Application, *, past: bool) -> wire.Machine:
    farm, load_history = app[FARM], app[LOAD_HISTORY]
    machine_hardware = await asyncio.to_thread(hardware.hardware, farm.files.root.parent)
    return wire.Machine(
        node=format_id(farm.node_id),
        hardware=machine_hardware,
        load=await load_history.current(),
        past=load_history.history(machine_hardware) if past else UNSET,
        setup_files=[path.name for path in await asyncio.to_thread(setup_files)],
        downloads=await farm.software.downloads(),
        use=UNSET if farm.worker() is None else render_use(farm),
    )


async def fetch_machines(request: web.Request) -> web.Response:
    past = "past" in request.query
    find = partial(_all_machines, request.app, past=past)
    return await cached_json_response(request, ("machines", past), find, CACHE_TTL_S)


async def _all_machines(app: web.Application, *, past: bool) -> wire.Machines:
    farm = app[FARM]
    others = [node for node in farm.cluster.view().nodes if node.id != farm.node_id and node.online]
    remote_machines = (_remote_machine(app, node.url, past=past) for node in others if node.url)
    results = await asyncio.gather(_own_machine(app, past=past), *remote_machines)
    newest = [
        wire.WorkerPicture(
            worker_id=format_id(worker), job_id=format_id(picture.key.job), frame=picture.frame,
            task=picture.key.no, at=picture.at_ms,
        )
        for worker, picture in farm.manager.worker_history.pictures.items()
    ]  # fmt: skip
    machines = [machine for machine in results if machine is not None]
    return wire.Machines(machines=machines, pictures=newest)


async def render_test_frame(request: web.Request, farm: Farm) -> wire.TestFrame:
    programs = farm.require_worker().programs
    async with request.app[COMMAND_LOCK]:
        frame = await pictures.render_test_frame(await asyncio.shield(programs))
    picture = f"data:image/jpeg;base64,{base64.b64encode(frame.picture).decode()}"
    return wire.TestFrame(blender=frame.blender, seconds=round(frame.seconds, 1), picture=picture)


async def run_doctor(request: web.Request) -> wire.Examination:
    try:
        _, output = await _run_briefly(request.app, "doctor", "--json", "--farm-only")
        return msgspec.json.decode("".join(output), type=wire.Examination)
    except (InternalError, TimeoutError, msgspec.DecodeError) as error:
        raise InternalError(
            "The diagnostics have failed on this machine.",
            remedy="On its own page, press “Report a problem” in the menu.",
        ) from error


async def install_addon(request: web.Request) -> wire.Said:
    if not is_from_this_machine(request):
        raise NotAllowed(
            "The add-on can only be installed from a browser on the same machine.",
            remedy="Open the page of that machine's own node there.",
        )
    try:
        status, output = await _run_briefly(request.app, "addon", "install")
    except (InternalError, TimeoutError) as error:
        raise InternalError(
            "The add-on could not be installed.",
            remedy="Download it, and drag the file into Blender's window.",
        ) from error
    return wire.Said(said=output, has_failed=status != 0)


async def _run_briefly(app: web.Application, *arguments: str) -> tuple[int, list[str]]:
    async with app[COMMAND_LOCK], asyncio.timeout(COMMAND_TIMEOUT_S):
        return await run_command(app[FARM], *arguments)


async def _remote_machine(app: web.Application, url: str, *, past: bool) -> wire.Machine | None:
    timeout = aiohttp.ClientTimeout(total=NODE_TIMEOUT_S)
    address = url.rstrip("/") + routes.FETCH_MACHINE.path + ("?past" if past else "")
    try:
        async with app[FARM].lock.connector.request(
            app[NODE_CLIENT], "GET", address, timeout=timeout
        ) as response:
            return msgspec.json.decode(await response.read(), type=wire.Machine)
    except aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError:
        return None  # The node is off, or has another version.


async def fetch_autostart(request: web.Request) -> Autostart:
    _require_this_machine(request)
    return await asyncio.to_thread(switch.read_state)


async def set_autostart(request: web.Request, farm: Farm) -> Autostart:
    _require_this_machine(request)
    wanted = await read_record(request, Autostart, "setting")
    if wanted.is_on:
        data_dir = farm.files.root.parent
        await asyncio.to_thread(switch.switch_on, data_dir, at_boot=wanted.at_boot)
    else:
        await asyncio.to_thread(switch.switch_off)
    return await asyncio.to_thread(switch.read_state)


def _require_this_machine(request: web.Request) -> None:
    if not is_from_this_machine(request):
        raise NotAllowed(
            "What a machine starts can only be changed on that machine.",
            remedy="Open the page of its own node there.",
        )
