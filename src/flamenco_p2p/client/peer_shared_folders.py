"""Ask another member of the farm what it sees in a shared folder."""

from __future__ import annotations

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.farm.files import FolderView
from flamenco_p2p.wire.files.peers import SHARED_FOLDER_PATH, decode_view


async def ask_for_view(session: PeerSession, url: str, name: str) -> FolderView | None:
    """Return what a member sees in a shared folder; None if it does not have it.

    Members of older versions do not know the question. Raises `FarmError`.
    """
    try:
        return await session.decoded(
            decode_view, "GET", url + SHARED_FOLDER_PATH, query={"name": name}
        )
    except FarmSaid as error:
        if error.answered == 404:
            return None
        raise
