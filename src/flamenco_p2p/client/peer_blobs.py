"""Download blobs from other members of the farm."""

from collections.abc import AsyncGenerator, Sequence
from concurrent.futures import Executor

import msgspec
from yarl import URL

from flamenco_p2p import routes
from flamenco_p2p.client.blob_line import BlobLine, Take
from flamenco_p2p.client.errors import FarmUnreachable, StrangeAnswer, as_unreachable
from flamenco_p2p.client.lines import NotAMember, lines_of
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.system.background import run_cancellable
from flamenco_p2p.wire.files.peers import BlobAvailability, ExpectedScene, encode_blob_query


class PeerBlobs(PeerSession):
    """A client for `async with`. `node`: our id; `threads`: one for each parallel download."""

    def __init__(self, node: NodeId, threads: Executor) -> None:
        super().__init__(node)
        self._threads = threads

    async def which(self, url: str, blobs: Sequence[Blob]) -> BlobAvailability:
        """Return which of at most `MAX_ASKED` blobs a member has."""
        decode = msgspec.msgpack.Decoder(BlobAvailability).decode
        address = url + routes.LIST_AVAILABLE_BLOBS.path
        availability = await self.decoded(decode, "POST", address, body=encode_blob_query(blobs))
        if len(availability.available) != len(blobs):
            raise StrangeAnswer(url, "it answered for other files")
        return availability

    async def some(self, url: str, blobs: Sequence[Blob]) -> AsyncGenerator[bytes]:
        """Download small blobs in one answer, which ends early if a blob was deleted."""
        left = sum(blob.size for blob in blobs)
        async with self.asked(
            "POST", url + routes.SERVE_SMALL_BLOBS.path, body=encode_blob_query(blobs)
        ) as response:
            async for data in response.content.iter_any():
                if len(data) > left:
                    raise StrangeAnswer(url, "it sent more bytes than requested")
                left -= len(data)
                yield data

    async def announce(self, url: str, scene: ExpectedScene) -> None:
        """Tell a member that a scene is being submitted."""
        await self.call(url, routes.EXPECT_SCENE, body=scene)

    async def offer(self, url: str, blobs: Sequence[Blob], job_bytes: int) -> AsyncGenerator[None]:
        """Make a member download at most `MAX_ASKED` blobs of a job; yield while it does.

        Closing the generator ends the download.
        """
        query, body = {"job_bytes": str(job_bytes)}, encode_blob_query(blobs)
        async with self.asked(
            "POST", url + routes.ACCEPT_OFFERED_BLOBS.path, query=query, body=body
        ) as response:
            async for _ in response.content.iter_any():
                yield

    async def read(self, url: str, blob: Blob, start: int, stop: int, take: Take) -> None:
        """Download a blob from `start` to `stop`, in a thread. `take`: see `BlobLine`."""
        lines = lines_of(self._node)
        try:
            with as_unreachable(url, NotAMember):
                download = BlobLine(url, self._node, await lines.key_at(URL(url)))
            with lines.cutting(URL(url), download.give_up):
                await run_cancellable(
                    self._threads, lambda: download.read(blob, start, stop, take), download.give_up
                )
        except FarmUnreachable:
            lines.report_failure(URL(url))
            raise
