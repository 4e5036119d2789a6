"""Handlers for the farm's machines: hardware, load, test frames and the doctor.

A node also gets these from the other nodes, so that a page needs to ask only one of them.
"""

from __future__ import annotations

import asyncio
import base64
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import aiohttp
import msgspec
from aiohttp import web
from msgspec import UNSET, structs

from flamenco_p2p import routes
from flamenco_p2p.api.access import is_from_this_machine
from flamenco_p2p.api.other_nodes import (
    COMMAND_LOCK,
    COMMAND_TIMEOUT_S,
    LOAD_HISTORY,
    NODE_CLIENT,
    forward_to_node,
    node_url,
)
from flamenco_p2p.api.request_context import FARM, Farm, json_response, read_json, read_record
from flamenco_p2p.api.streaming import cached_json_response
from flamenco_p2p.autostart import switch
from flamenco_p2p.data_folder import read_start_command
from flamenco_p2p.distribution.installation import setup_files
from flamenco_p2p.farm.errors import Conflict, InternalError, NotAllowed, Refused
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.workers import UseSetting
from flamenco_p2p.rules.units import parse_duration
from flamenco_p2p.system import hardware
from flamenco_p2p.wire.farm_info import Autostart
from flamenco_p2p.wire.json import decode, encode
from flamenco_p2p.wire.workers.machines import (
    Examination,
    Machine,
    Machines,
    Said,
    TestFrame,
    UseChange,
    UseSettings,
    WorkerPicture,
)
from flamenco_p2p.worker import process
from flamenco_p2p.worker.blender import pictures as render_check

if TYPE_CHECKING:
    from flamenco_p2p.worker.service import WorkerService

NODE_TIMEOUT_S: Final = 2.0
CACHE_TTL_S: Final = 4.0


async def fetch_machine(request: web.Request) -> Machine:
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
    address = url.rstrip("/") + routes.FETCH_MACHINE.path + ("?past" if past else "")
    try:
        async with app[FARM].lock.lines.request(
            app[NODE_CLIENT], "GET", address, timeout=timeout
        ) as response:
            return msgspec.json.decode(await response.read(), type=Machine)
    except (aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError):
        return None  # it is off, or its version lacks this operation


# --- Handlers for when a machine renders for others: settings that people change from any machine.


async def fetch_use(request: web.Request) -> web.Response:
    if (url := node_url(request)) is not None:
        return await forward_to_node(request, url)
    return json_response(render_use(own_worker(request)))


async def change_use(request: web.Request) -> web.Response:
    if (url := node_url(request)) is not None:
        return await forward_to_node(request, url)
    values, worker = _parse_change(await read_json(request)), own_worker(request)
    await worker.change_use(values)
    return json_response(render_use(worker))


def own_worker(request: web.Request) -> WorkerService:
    """Return this machine's worker. Raises `Conflict`."""
    if (worker := request.app[FARM].worker()) is None:
        raise Conflict(
            "This machine does not render.", remedy="Start its node without --no-worker."
        )
    return worker


def _parse_change(body: bytes) -> dict[str, Any]:
    """Return the new values. Raises `Refused`."""
    change = decode(body, UseChange, "change")
    if change.away_after is not UNSET:
        try:
            parse_duration(change.away_after)
        except ValueError as error:
            raise Refused(f"{error}.", remedy="Write a time such as 10m or 1h.") from error
    return {name: value for name, value in structs.asdict(change).items() if value is not UNSET}


def render_use(worker: WorkerService) -> UseSettings:
    """Return when this machine renders for others."""
    config = worker.config
    return UseSettings(
        use=UseSetting(config.use),
        away_after=config.away_after,
        render_on_battery=config.render_on_battery,
    )


# --- Handlers for the start of this machine's node at login; only for browsers on this machine.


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
