"""Ask other members of the farm about their programs. All functions raise `FarmError`."""

from flamenco_p2p import routes
from flamenco_p2p.client.errors import StrangeAnswer
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import software as records
from flamenco_p2p.farm.files import Blob, parse_blob
from flamenco_p2p.farm.software import MachineSoftware, PortableProgram, UpdateOrder


async def ask_for_software(session: PeerSession, url: str) -> MachineSoftware:
    """Return a member's version, and what it does for an update."""
    return await session.call(url, routes.DESCRIBE_SOFTWARE)


async def ask_for_programs(session: PeerSession, url: str) -> list[PortableProgram]:
    """Return the Blenders and FFmpegs that can be copied from a member."""
    return (await session.call(url, routes.LIST_PORTABLE_PROGRAMS)).programs


async def ask_for_listing(session: PeerSession, url: str, program: str) -> Blob:
    """Let a member store a program's files; return the blob of their listing. May take minutes."""
    while True:
        storing = await session.call(url, routes.STORE_PROGRAM, program)
        if storing.problem:
            raise Conflict(storing.problem)
        if storing.sha:
            blob = parse_blob(storing.sha, storing.size)
            if blob is None or blob.size > records.MAX_LISTING_BYTES:
                raise StrangeAnswer(url, "it named no list of files")
            return blob


async def order_update(session: PeerSession, url: str, order: UpdateOrder) -> MachineSoftware:
    """Tell a member to update itself; return what it does now."""
    return await session.call(url, routes.UPDATE_NODE, body=order)


async def order_undo(session: PeerSession, url: str) -> MachineSoftware:
    """Tell a member to go back to its former version; return what it does now."""
    return await session.call(url, routes.UNDO_NODE_UPDATE)
