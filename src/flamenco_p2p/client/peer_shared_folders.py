"""Ask another member of the farm what it sees in a shared folder."""

from flamenco_p2p import routes
from flamenco_p2p.client.errors import suppress_status
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.farm.files import FolderView
from flamenco_p2p.wire.files.peers import parse_view


async def ask_for_view(session: PeerSession, url: str, name: str) -> FolderView | None:
    """Return what a member sees in a shared folder; None if it does not have it.

    Raises `FarmError`.
    """
    with suppress_status(404):
        return parse_view(await session.call(url, routes.VIEW_SHARED_FOLDER, query={"name": name}))
    return None
