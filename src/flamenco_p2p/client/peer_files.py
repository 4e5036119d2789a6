"""Exchange logs, preview pictures and thumbnails with other members of the farm."""

from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Final

import msgspec

from flamenco_p2p import routes
from flamenco_p2p.client.errors import StrangeAnswer
from flamenco_p2p.client.peer_session import PeerSession
from flamenco_p2p.wire.files import artifacts
from flamenco_p2p.wire.files.artifacts import ArtifactPart, PartChunk, StoredPart, parse_part_line

PAGE: Final = 500


class PeerFiles(PeerSession):
    async def give(self, url: str, pieces: Sequence[PartChunk]) -> list[int]:
        """Send chunks; return the member's size of each part afterwards, or `CANNOT_STORE`."""
        decode, body = msgspec.json.Decoder(list[int]).decode, msgspec.msgpack.encode(pieces)
        sizes = await self.decoded(decode, "POST", url + routes.RECEIVE_PIECES.path, body=body)
        if len(sizes) != len(pieces):
            raise StrangeAnswer(url, "it answered for other files")
        return sizes

    async def parts(self, url: str, query: Mapping[str, str]) -> AsyncIterator[list[StoredPart]]:
        """Yield the parts that a member has, in pages. `query`: `task`, `job` or nothing."""
        page: list[StoredPart] = []
        async with self.asked("GET", url + routes.LIST_PARTS.path, query=query) as response:
            async for line in response.content:
                if (stored := parse_part_line(line.decode("ascii", "replace"))) is not None:
                    page.append(stored)
                if len(page) >= PAGE:
                    yield page
                    page = []
        if page:
            yield page

    async def read(self, url: str, part: ArtifactPart, at: int, most: int) -> AsyncIterator[bytes]:
        """Download a part from a byte on, in chunks of at most `most` bytes."""
        headers = {"Range": f"bytes={at}-"} if at else {}
        query = {"part": artifacts.format_part_path(part)}
        async with self.asked(
            "GET", url + routes.SERVE_PART.path, query=query, headers=headers
        ) as response:
            if response.status != (206 if at else 200):
                raise StrangeAnswer(url, f"status {response.status} for a part of a file")
            async for data in response.content.iter_chunked(most):
                yield data
