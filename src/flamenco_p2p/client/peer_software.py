"""Ask other members of the farm about their programs. All functions raise `FarmError`."""

from __future__ import annotations

from typing import TypeVar

import msgspec

from flamenco_p2p.client.errors import StrangeAnswer
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.farm.errors import Conflict
from flamenco_p2p.farm.files import Blob, parse_blob
from flamenco_p2p.features.software.records import (
    MAX_LISTING_BYTES,
    SOFTWARE_PATH,
    MachineSoftware,
    PortableProgram,
    PortablePrograms,
    Storing,
    UpdateOrder,
)

T = TypeVar("T")


async def ask_for_software(session: PeerSession, url: str) -> MachineSoftware:
    """Return a member's version, and what it does for an update."""
    return await _ask(session, "GET", url, "", MachineSoftware)


async def ask_for_programs(session: PeerSession, url: str) -> list[PortableProgram]:
    """Return the Blenders and FFmpegs that can be copied from a member."""
    return (await _ask(session, "GET", url, "/portable", PortablePrograms)).programs


async def ask_for_listing(session: PeerSession, url: str, program: str) -> Blob:
    """Let a member store a program's files; return the blob of their listing. May take minutes."""
    while True:
        storing = await _ask(session, "POST", url, f"/listings/{program}", Storing)
        if storing.problem:
            raise Conflict(storing.problem)
        if storing.sha:
            blob = parse_blob(storing.sha, storing.size)
            if blob is None or blob.size > MAX_LISTING_BYTES:
                raise StrangeAnswer(url, "it named no list of files")
            return blob


async def order_update(session: PeerSession, url: str, order: UpdateOrder) -> MachineSoftware:
    """Tell a member to update itself; return what it does now."""
    return await _ask(session, "POST", url, "/update", MachineSoftware, msgspec.json.encode(order))


async def _ask(
    session: PeerSession, method: str, url: str, path: str, kind: type[T], body: bytes | None = None
) -> T:
    headers = None if body is None else {"Content-Type": "application/json"}
    address, decode = url + SOFTWARE_PATH + path, msgspec.json.Decoder(kind).decode
    return await session.decoded(decode, method, address, headers=headers, body=body)
