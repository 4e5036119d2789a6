"""Keep blobs that are in use, whether or not the farm's data names them.

The times of files are too coarse for this: they cannot tell a task's files from those of the task
that ended a moment before.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager


class Hold:
    """The blobs that any part of the node has stored or used while this `is_growing`."""

    def __init__(self) -> None:
        self.is_growing = True
        self.ended = asyncio.Event()
        self.hashes: set[int] = set()  # of paths: there may be a million


class Holds:
    """The holds on a blob store. They begin and end on the event loop; threads add and ask."""

    def __init__(self) -> None:
        self._open: tuple[Hold, ...] = ()

    def __contains__(self, path: str) -> bool:
        """Return whether the blob at a path must stay."""
        return any(hash(path) in hold.hashes for hold in self._open)

    def add(self, path: str) -> None:
        """Record that the blob at a path is used."""
        for hold in self._open:
            if hold.is_growing:
                hold.hashes.add(hash(path))

    @contextmanager
    def hold(self, *, inherits: bool = False) -> Iterator[Hold]:
        """Keep blobs that are stored or used from now on. `inherits`: also those held now."""
        hold, others = Hold(), self._open
        self._open += (hold,)
        if inherits:
            hold.hashes.update(*(other.hashes for other in others))
        try:
            yield hold
        finally:
            self._open = tuple(other for other in self._open if other is not hold)
            hold.ended.set()

    async def until_ended(self) -> None:
        """Wait until the present holds have ended."""
        for hold in self._open:
            await hold.ended.wait()
