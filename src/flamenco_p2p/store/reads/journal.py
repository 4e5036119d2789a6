"""Reads the farm's journal."""

import sqlite3
from collections.abc import Collection, Iterator

from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.journal import JournalEntry, Requester
from flamenco_p2p.rules import journal as rules
from flamenco_p2p.rules.secrets import without_quotes
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import Reads, query

FARM = queries("farm")

_LATEST = (1 << 63) - 1


class JournalQuery(Struct, frozen=True, kw_only=True):
    """A filter for journal entries. A field that is None or empty selects all entries.

    `who` is searched in the person's name, and `search` in the whole entry. `after` is the id of
    the last entry of the previous page. With `quotes`, the output of failed hooks and providers is
    shown and searched, too.
    """

    topics: tuple[rules.Topic, ...] = ()
    who: str = ""
    search: str = ""
    # These are the ids of the jobs whose title with its version, such as "shot v2", matches
    # `search`.
    titled: Collection[bytes] = ()
    about: bytes | None = None
    since_ms: int = 0
    until_ms: int | None = None
    after: bytes | None = None
    limit: int = rules.MAX_ENTRIES
    quotes: bool = False

    def matches(self, entry: JournalEntry) -> bool:
        """Return whether an entry passes this filter; the entry's time is not checked."""
        return (
            (not self.topics or entry.topic in self.topics)
            and (self.about is None or entry.about == self.about)
            and self.who.casefold() in entry.who.casefold()
            and (
                self.search.casefold() in f"{entry.who} {entry.what}".casefold()
                or entry.about in self.titled
            )
        )


class Journal(Reads):
    @query
    def lines(self, db: sqlite3.Connection, query: JournalQuery) -> list[JournalEntry]:
        """Return a page of entries, newest first. Raises `Refused` if `after` is gone."""
        before = (_LATEST if query.until_ms is None else (query.until_ms + 1) << 16, b"")
        if query.after is not None:
            position = db.execute(FARM["place_of"], (query.after,)).fetchone()
            if position is None:
                raise Refused(
                    "The journal entry before this page no longer exists.",
                    remedy="Begin with the first page again.",
                )
            before = (position[0], query.after)
        entries: list[JournalEntry] = []
        for entry in _lines(db, before, quotes=query.quotes):
            if entry.at_ms < query.since_ms or len(entries) == query.limit:
                break
            if query.matches(entry):
                entries.append(entry)
        return entries


def _lines(
    db: sqlite3.Connection, before: tuple[int, bytes], *, quotes: bool
) -> Iterator[JournalEntry]:
    for id_, hlc, name, place, deed, about, called, detail in db.execute(FARM["lines"], before):
        shown = without_quotes(detail) if deed in ("hook", "provider") and not quotes else detail
        asker, (topic, what) = Requester(name, place), rules.describe_action(deed, called, shown)
        yield JournalEntry(
            id=id_, at_ms=hlc >> 16, asker=asker, who=rules.describe_requester(asker), what=what,
            topic=topic, deed=deed, about=about, name=called, detail=shown,
        )  # fmt: skip
