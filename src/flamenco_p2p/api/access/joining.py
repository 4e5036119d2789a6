"""Handlers that let machines and Flamenco's workers into a locked farm."""

from __future__ import annotations

import asyncio
import ipaddress
import secrets
from functools import partial
from typing import Final

from aiohttp import web
from msgspec import structs

from flamenco_p2p.api.access.lock import entry_url, is_found_nearby
from flamenco_p2p.api.local_user import is_from_this_machine
from flamenco_p2p.api.request_context import (
    FARM,
    Farm,
    caller_of,
    client_disconnected,
    context_of,
    empty_response,
    json_response,
    read_id,
    read_record,
)
from flamenco_p2p.config import parse_host
from flamenco_p2p.farm.access import AdmittedMachine
from flamenco_p2p.farm.errors import Conflict, Gone, Locked, NotAllowed, NotManager, Refused
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.manager.access.changes import printable_name
from flamenco_p2p.manager.access.waiting_room import Applicant
from flamenco_p2p.networks import Networks
from flamenco_p2p.rules.access.codes import CODE_VALID_S, code_proofs
from flamenco_p2p.wire import access as wire
from flamenco_p2p.wire.cluster.peer_protocol import Address

_WORKER_POLL_S: Final = 0.25


async def ask_to_join(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/access/applications"""
    farm = request.app[FARM]
    key, machine, _ = await _read_application(request)
    if key in farm.lock.access.machines:
        return json_response(await _invitation(farm, key))
    address = context_of(request).client_address
    applicant = Applicant(name=machine.name, address=address, machine=machine)
    farm.manager.waiting_room.knock(key.hex(), applicant)
    return empty_response(202)


async def join_with_code(request: web.Request) -> wire.Invitation:
    """POST /api/p2p/v1/access/applications/with-code"""
    farm = request.app[FARM]
    key, machine, application = await _read_application(request)
    member = caller_of(request).via or farm.lock.lines.own.public
    proofs_of = partial(code_proofs, newcomer=key, member=member, nonce=application.nonce)
    room, outside = farm.manager.waiting_room, False
    if application.link:
        link = farm.lock.access.links.get(application.link)
        proof = await room.check_link(link, application.proof, proofs_of)
        await farm.manager.access.record_use(application.link)
    else:
        code, proof = await room.redeem(key, application.proof, proofs_of)
        outside = code.outside
    outside = outside or _is_distant(context_of(request).client_address)
    await farm.manager.access.admit(key, structs.replace(machine, outside=outside), "used-code")
    farm.manager.waiting_room.leave(key.hex())
    return structs.replace(await _invitation(farm, key), proof=proof)


def _is_distant(address: str) -> bool:
    return not (ipaddress.ip_address(address).is_private or Networks().has(address))


async def _read_application(
    request: web.Request,
) -> tuple[bytes, AdmittedMachine, wire.Application]:
    """Return the key that the applicant has proved, its machine, and its request."""
    farm, key = request.app[FARM], caller_of(request).key
    access = farm.lock.access
    if not access.locks:
        raise Conflict(
            "That farm is not locked, so it needs no code.",
            remedy="Start this node with --join HOST.",
        )
    if not key:
        raise Locked("This farm is locked, and only nodes may ask to join it.")
    application = await read_record(request, wire.Application, "application")
    if key in access.removed:
        raise Gone("This machine has left the farm or was removed, so it needs a new key.")
    if not set(application.locks) <= access.locks | access.ended:
        raise Conflict(  # its other machines would lose it without notice
            "This machine belongs to another locked farm.",
            remedy="Run `flamenco-p2p leave` here first, or unlock that farm.",
        )
    node = format_id(read_id(application.node, "node", "the node's data folder"))
    name = printable_name(application.name) or node[:8]
    machine = AdmittedMachine(node=node, name=name, temporary=application.temporary, applied=True)
    return key, machine, application


async def _invitation(farm: Farm, key: bytes) -> wire.Invitation:
    access = await farm.manager.access.locked_access()
    farms, _, _ = await farm.reads.identity()
    return wire.Invitation(
        name=farm.manager.settings.now.manager_name or farm.cluster.view().farm,
        locks=tuple(sorted(access.locks)), keys=tuple(access.permanent_keys() | {key}),
        farms=tuple(farm_id for farm_id, _ in farms),
        outside=key in access.machines and access.machines[key].outside,
    )  # fmt: skip


async def wait_until_admitted(request: web.Request, name: str) -> None:
    """Hold the registration of one of Flamenco's workers, which would end after a refusal."""
    farm, applicant_id = request.app[FARM], secrets.token_hex(16)
    room = farm.manager.waiting_room
    worker = Applicant(name=printable_name(name), address=context_of(request).client_address)
    try:
        while farm.lock.lines.locked and not room.knock(applicant_id, worker).admitted:
            if worker.admitted is False or client_disconnected(request):
                raise NotAllowed("This farm is locked, and has not let this worker in.")
            if (manager := farm.cluster.manager()) is None or not manager.here:
                raise NotManager
            await asyncio.sleep(_WORKER_POLL_S)
    finally:
        room.leave(applicant_id)


async def admit_applicant(request: web.Request) -> None:
    """POST /api/p2p/v1/access/requests/{applicant}"""
    manager, applicant_id = request.app[FARM].manager, request.match_info["applicant"]
    applicant = await manager.waiting_room.find(applicant_id)
    if applicant.machine is not None and not applicant.admitted:
        await manager.access.admit(bytes.fromhex(applicant_id), applicant.machine)
    applicant.admitted = True


async def decline_applicant(request: web.Request) -> None:
    """DELETE /api/p2p/v1/access/requests/{applicant}"""
    applicant = await request.app[FARM].manager.waiting_room.find(request.match_info["applicant"])
    applicant.admitted = False


async def create_code(request: web.Request) -> wire.NewCode:
    """POST /api/p2p/v1/access/codes"""
    manager = request.app[FARM].manager
    wanted = await read_record(request, wire.CodeWanted, "request")
    await manager.access.locked_access()
    code = manager.waiting_room.new_code(outside=wanted.outside)
    address = entry_url(request).removeprefix("http://")
    nearby = is_found_nearby(request.app[FARM])
    return wire.NewCode(code=code, valid_s=CODE_VALID_S, address=address, nearby=nearby)


async def join_farm(request: web.Request) -> wire.JoinedFarm:
    """POST /api/p2p/v1/node/join"""
    if not is_from_this_machine(request):
        raise NotAllowed(
            "A code is entered on the machine that joins.",
            remedy="Run `flamenco-p2p join CODE` there.",
        )
    joining = await read_record(request, wire.Joining, "request")
    try:
        named = Address(*parse_host(joining.address)) if joining.address else None
    except ValueError as error:
        raise Refused(f"The address is invalid: {error}.") from None
    name = await request.app[FARM].applicant.join(joining.code, named)
    return wire.JoinedFarm(name=name)
