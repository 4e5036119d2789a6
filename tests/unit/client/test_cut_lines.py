"""Requests to a member that has fallen silent end when its line is cut."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from yarl import URL

from flamenco_p2p.client.errors import FarmUnreachable
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.farm.files import Blob

NODE, BLOB = b"cut!" * 4, Blob(sha="0" * 64, size=9)

pytestmark = pytest.mark.posix  # Windows itself ends the connections from a lost address


@pytest.mark.parametrize("kind", ["request", "download", "request from a lost address"])
async def test_a_cut_ends_what_waits_for_an_answer(kind) -> None:
    callers = asyncio.Queue()
    server = await asyncio.start_server(lambda *ends: callers.put_nowait(ends), "127.0.0.1")
    url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    with ThreadPoolExecutor() as threads:
        async with server, PeerBlobs(NODE, threads) as peers:
            waiting = asyncio.create_task(
                peers.which(url, [BLOB]) if "request" in kind else peers.read(url, BLOB, 0, 9, len)
            )
            reader, writer = await callers.get()
            await reader.readline()
            if "lost" in kind:
                lines_of(NODE).cut_from(lambda own: own == "127.0.0.1")
            else:
                lines_of(NODE).cut(URL(url))
            with pytest.raises(FarmUnreachable) as raised:
                await waiting
            writer.close()
    assert "too long" not in str(raised.value)
