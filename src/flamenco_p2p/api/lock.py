"""Handlers that lock and unlock the farm, and admit or remove machines and people."""

import asyncio
import ipaddress
from contextlib import suppress
from functools import partial
from typing import Final

from aiohttp import web
from msgspec import structs

from flamenco_p2p.api import request_context as api
from flamenco_p2p.api.access import READ_ONLY_VISITORS, is_from_this_machine
from flamenco_p2p.api.membership import require_other_manager
from flamenco_p2p.api.request_context import FARM, Farm, caller_of, context_of
from flamenco_p2p.common import errors
from flamenco_p2p.common.errors import Conflict, Gone, NotAllowed, Unknown
from flamenco_p2p.common.text import join_names
from flamenco_p2p.config import parse_host
from flamenco_p2p.farm.decisions import is_removed
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id
from flamenco_p2p.farm.lock import LINK_PREFIX, AdmittedMachine, LinkRole, Role
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.manager.lock import Applicant, printable_name
from flamenco_p2p.rules.lock import CODE_VALID_S, code_proofs, fingerprint
from flamenco_p2p.system.networks import Networks, url_for_others
from flamenco_p2p.wire import lock as wire
from flamenco_p2p.wire.cluster.peer_protocol import Address
from flamenco_p2p.wire.json import rfc3339

_EFFECTS: Final = (
    "On the machines in the list nothing changes. Their connections are encrypted.",
    "Other browsers, scripts and Blenders need a link. New machines have to be admitted.",
    "Whoever may submit jobs can still run programs on every machine.",
)

_WORKER_POLL_S: Final = 0.25


async def fetch_access(request: web.Request, farm: Farm) -> wire.FarmAccess:
    role = _role_in_words(request)
    if role != "everything":
        return wire.FarmAccess(locked=farm.lock.connector.locked, role=role)
    access, room = farm.lock.access, farm.manager.waiting_room
    links = (
        wire.ShownLink(
            id=name, name=link.name, role=link.role, created=rfc3339(link.created_ms),
            used=rfc3339(access.used_ms[name]) if name in access.used_ms else None,
        )
        for name, link in sorted(access.links.items(), key=lambda item: item[1].created_ms)
    )  # fmt: skip
    requests = (
        wire.JoinRequest(
            id=name, kind="machine" if one.machine else "worker", name=one.name,
            address=one.address,
            fingerprint=fingerprint(bytes.fromhex(name)) if one.machine else "",
        )
        for name, one in room.waiting().items()
    )  # fmt: skip
    # Only workers without a node are listed. A node's own worker names its node only when it signs
    # on, so until then it is recognized by having the node's name.
    names = {node.name for node in farm.cluster.view().nodes}
    workers = (
        wire.ShownWorker(id=format_id(worker.id), name=worker.name, address=worker.address)
        for worker in farm.manager.live_state.workers.values()
        if worker.node is None and not (worker.status is WorkerStatus.NEW and worker.name in names)
    )
    return wire.FarmAccess(
        locked=farm.lock.connector.locked, role=role, machines=await _machines(farm),
        workers=tuple(workers), links=tuple(links), requests=tuple(requests),
        effects=_effects(farm), more_requests=not room.is_complete,
    )  # fmt: skip


def _role_in_words(request: web.Request) -> LinkRole:
    caller = caller_of(request)
    if request.app[READ_ONLY_VISITORS].is_read_only(request):
        return "look"
    return "submit" if caller.checked and caller.role is Role.SUBMIT else "everything"


async def _machines(farm: Farm) -> tuple[wire.ShownMachine, ...]:
    nodes = {format_id(node.id): node for node in farm.cluster.view().nodes}
    machines = farm.lock.access.machines or await farm.manager.access.members()
    _, known, _ = await farm.reads.identity()
    forgotten = {format_id(node) for node, _, key in known if is_removed(key)} - nodes.keys()
    shown = (
        wire.ShownMachine(
            id=key.hex(), node=one.node, fingerprint=fingerprint(key),
            name=nodes[one.node].name if one.node in nodes else one.name,
            online=one.node in nodes and nodes[one.node].online,
            outside=one.outside, replaced=one.node in forgotten, temporary=one.temporary,
        )
        for key, one in machines.items()
    )  # fmt: skip
    return tuple(sorted(shown, key=lambda one: one.name.casefold()))


def _effects(farm: Farm) -> tuple[str, ...]:
    settings, effects = farm.manager.settings, [*_EFFECTS]
    if settings.shared_folders:
        effects.append("The lock does not protect the shared folders.")
    if any(map(settings.is_set, ("mqtt.client.broker", "chat.webhook", "mail.server"))):
        effects.append("Messages by mail, chat and MQTT still go to their readers.")
    if settings.has_provider:
        effects.append(
            "Machines that the provider starts from now on need a link with the role “everything” "
            "in FLAMENCO_P2P_CODE."
        )
    if not is_found_nearby(farm):
        effects.append(
            "New machines do not find this node (--solo, --no-discovery): they need its address, "
            "for “Join by address” or --join."
        )
    return tuple(effects)


def is_found_nearby(farm: Farm) -> bool:
    """Return False if it is certain that new machines do not find the farm by themselves."""
    view = farm.cluster.view()
    return view.announced or len(view.nodes) > 1


async def lock_farm(request: web.Request, farm: Farm, body: wire.Locking) -> wire.LockedFarm:
    context = context_of(request)
    if others := sorted(one.name for one in farm.cluster.other_versions()):
        raise Conflict(
            f"{join_names(others)} would stay open, because of another version.",
            remedy="Update the farm first, under “Machines”.",
        )
    address, caller = context.client_address, caller_of(request)
    if context.forwarded and not caller.checked:
        caller = wire.parse_caller(request.headers.get(wire.CALLER_HEADER, ""), via=b"")
    await farm.manager.access.lock(farm.lock.own_key, body.machines, farm.cluster.view().farm)
    if caller.role >= Role.EVERYTHING:
        return wire.LockedFarm(link=None)
    wanted = wire.LinkWanted(name=f"Locked from {address}", role="everything")
    return wire.LockedFarm(link=await add_link(request, farm, wanted))


async def unlock_farm(request: web.Request, farm: Farm) -> None:
    await farm.manager.machines.forget_unadmitted()
    await farm.manager.access.unlock(farm.lock.locks, caller_of(request).via or farm.lock.own_key)
    farm.lock.withdraw()
    farm.manager.waiting_room.clear()


async def remove_machine(request: web.Request, farm: Farm) -> None:
    access = await farm.manager.access.locked_access()
    keys = {key.hex(): key for key in (*access.machines, *access.removed)}
    if (key := keys.get(request.match_info["key"])) is None:
        raise Unknown(
            "No such machine is admitted.",
            remedy="See the settings under “Access”, or `flamenco-p2p access`.",
        )
    if (machine := access.machines.get(key)) is None:
        return
    node = NodeId(parse_id(machine.node) or b"")
    if node == api.entry_node_of(request):
        raise Conflict(
            f"“{machine.name}” cannot remove itself.",
            remedy="Press “Remove” on another machine's page, or run `flamenco-p2p leave` on "
            "this one.",
        )
    await require_other_manager(farm, node, machine.name)
    await farm.manager.access.remove(key)
    with suppress(Unknown):
        await farm.manager.machines.let_go(node)


async def add_link(request: web.Request, farm: Farm, body: wire.LinkWanted) -> wire.NewLink:
    link, key = await farm.manager.access.add_link(body.name, body.role)
    return wire.NewLink(id=link, key=key, url=f"{entry_url(request)}{LINK_PREFIX}{key}")


def entry_url(request: web.Request) -> str:
    """Return the URL under which other machines reach the node that first got a request."""
    farm, entry = request.app[FARM], api.entry_node_of(request)
    others = (node for node in farm.cluster.view().nodes if node.id != farm.node_id and node.url)
    url = next((node.url for node in others if node.id == entry and not node.relayed), "")
    return (url or url_for_others(farm.config.host, farm.url())).rstrip("/")


async def revoke_link(request: web.Request, farm: Farm) -> None:
    await farm.manager.access.revoke_link(request.match_info["link"])


async def record_link_use(request: web.Request, farm: Farm) -> None:
    await farm.manager.access.record_use(request.match_info["link"])


async def ask_to_join(request: web.Request, farm: Farm) -> web.Response:
    key, machine, _ = await _read_application(request)
    if key in farm.lock.access.machines:
        return api.json_response(await _invitation(farm, key))
    address = context_of(request).client_address
    applicant = Applicant(name=machine.name, address=address, machine=machine)
    farm.manager.waiting_room.register(key.hex(), applicant)
    return api.empty_response(202)


async def join_with_code(request: web.Request, farm: Farm) -> wire.Invitation:
    key, machine, application = await _read_application(request)
    member = caller_of(request).via or farm.lock.own_key
    proofs_of = partial(code_proofs, newcomer=key, member=member, nonce=application.nonce)
    room, outside = farm.manager.waiting_room, False
    if application.link:
        link = farm.lock.access.links.get(application.link)
        proof = await room.check_link(link, application.proof, proofs_of)
        await farm.manager.access.record_use(application.link)
    else:
        code, proof = await room.redeem(key, application.proof, proofs_of)
        outside = code.outside
    address = context_of(request).client_address
    outside = outside or not (ipaddress.ip_address(address).is_private or Networks().has(address))
    await farm.manager.access.admit(key, structs.replace(machine, outside=outside), "used-code")
    farm.manager.waiting_room.leave(key.hex())
    return structs.replace(await _invitation(farm, key), proof=proof)


async def _read_application(
    request: web.Request,
) -> tuple[bytes, AdmittedMachine, wire.Application]:
    """Read a request to join the farm, and check it.

    Return the key that the applicant has proved, the record to admit it with, and the request.
    """
    farm, key = request.app[FARM], caller_of(request).key
    access = farm.lock.access
    if not access.locks:
        raise Conflict(
            "That farm is not locked, so it needs no code.",
            remedy="Use “Join by address” without one, or start this node with --join HOST.",
        )
    if not key:
        raise errors.Locked("This farm is locked, and only nodes may ask to join it.")
    application = await api.read_record(request, wire.Application, "application")
    if key in access.removed:
        raise Gone("This machine has left the farm or was removed, so it needs a new key.")
    if not set(application.locks) <= access.locks | access.ended:
        # If this machine joined, the machines of its own farm would lose it without notice.
        raise Conflict(
            "This machine belongs to another locked farm.",
            remedy="“Unlock” that farm, or run `flamenco-p2p leave` here first.",
        )
    node = format_id(api.read_id(application.node, "node", "the node's data folder"))
    name = printable_name(application.name) or node[:8]
    machine = AdmittedMachine(node=node, name=name, temporary=application.temporary, applied=True)
    return key, machine, application


async def _invitation(farm: Farm, key: bytes) -> wire.Invitation:
    access = await farm.manager.access.locked_access()
    farms, _, _ = await farm.reads.identity()
    return wire.Invitation(
        name=farm.name,
        locks=tuple(sorted(access.locks)), keys=tuple(access.permanent_keys() | {key}),
        farms=tuple(farm_id for farm_id, _ in farms),
        outside=key in access.machines and access.machines[key].outside,
    )  # fmt: skip


async def wait_until_admitted(request: web.Request, name: str) -> None:
    """Keep the registration of a Flamenco worker waiting until a person admits or declines it.

    The request is not refused meanwhile, because such a worker quits after a refusal.
    """
    # The id stays the same when a node sends the request again, to a new manager.
    farm, applicant_id = request.app[FARM], api.request_id(request).hex()
    room = farm.manager.waiting_room
    worker = Applicant(name=printable_name(name), address=context_of(request).client_address)
    try:
        while farm.lock.connector.locked and not room.register(applicant_id, worker).admitted:
            if worker.admitted is False or api.client_disconnected(request):
                raise NotAllowed("This farm is locked, and has not let this worker in.")
            if (manager := farm.cluster.manager()) is None or not manager.here:
                raise errors.NotManager
            await asyncio.sleep(_WORKER_POLL_S)
    finally:
        room.leave(applicant_id)


async def admit_applicant(request: web.Request, farm: Farm) -> None:
    manager, applicant_id = farm.manager, request.match_info["applicant"]
    applicant = await manager.waiting_room.find(applicant_id)
    if applicant.machine is not None and not applicant.admitted:
        await manager.access.admit(bytes.fromhex(applicant_id), applicant.machine)
    applicant.admitted = True


async def decline_applicant(request: web.Request, farm: Farm) -> None:
    applicant = await farm.manager.waiting_room.find(request.match_info["applicant"])
    applicant.admitted = False


async def create_code(request: web.Request, farm: Farm, body: wire.CodeWanted) -> wire.NewCode:
    await farm.manager.access.locked_access()
    code = farm.manager.waiting_room.new_code(outside=body.outside)
    address = entry_url(request).removeprefix("http://")
    nearby = is_found_nearby(farm)
    return wire.NewCode(code=code, valid_s=CODE_VALID_S, address=address, nearby=nearby)


async def join_farm(request: web.Request, farm: Farm) -> wire.JoinedFarm:
    if not is_from_this_machine(request):
        raise NotAllowed(
            "A code is entered on the machine that joins.",
            remedy="Enter it on its own page, under “Access” in the settings, or run "
            "`flamenco-p2p join CODE` there.",
            is_for_other_machine=True,
        )
    joining = await api.read_record(request, wire.Joining, "request")
    try:
        named = Address(*parse_host(joining.address)) if joining.address else None
    except ValueError as error:
        raise errors.Refused(f"The address is invalid: {error}.") from None
    return wire.JoinedFarm(name=await farm.applicant.join(joining.code, named))
