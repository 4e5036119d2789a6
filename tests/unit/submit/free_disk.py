"""The free disk space of a node, as a `DiskSpace` for tests of submissions."""

from collections.abc import Iterator
from contextlib import contextmanager

from flamenco_p2p.common.errors import TemporarilyUnavailable


class Disk:
    """A disk with `spare` free bytes. `users`: how many uploads are running."""

    def __init__(self) -> None:
        self.spare = 1 << 50
        self.users = 0

    @contextmanager
    def keep_incoming(self) -> Iterator[None]:
        self.users += 1
        yield
        self.users -= 1

    async def spare_bytes(self) -> int:
        return self.spare

    async def make_room(self, size: int) -> None:
        if size > max(self.spare, 0):
            raise TemporarilyUnavailable(
                f"{size} bytes are needed, {self.spare} are left.", remedy="Free some space."
            )
