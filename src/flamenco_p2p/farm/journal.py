"""Records for the farm's journal: who requested a change, and its entries."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final

from msgspec import Struct


class Requester(Struct, frozen=True, array_like=True):
    """A person's name and machine. The farm has no accounts, so the name is only a claim."""

    name: str
    place: str


CURRENT_REQUESTER: Final[ContextVar[Requester | None]] = ContextVar("asker", default=None)
"""The person who requested the current changes, if any; set by the API."""


@contextmanager
def requested_by(requester: Requester | None) -> Iterator[None]:
    token = CURRENT_REQUESTER.set(requester)
    try:
        yield
    finally:
        CURRENT_REQUESTER.reset(token)


class JournalEntry(Struct, frozen=True, kw_only=True):
    """An entry of the journal: `who` did `what`, both in words.

    `deed`, `topic`: see `rules.journal.ACTIONS`. `about`: the id of a job, worker or tag, or empty.
    `name`: what that was called.
    """

    id: bytes
    at_ms: int
    asker: Requester
    who: str
    what: str
    topic: str
    deed: str
    about: bytes
    name: str = ""
    detail: str = ""
