"""Handlers for the farm's journal, as JSON in pages or as CSV."""

from __future__ import annotations

from typing import Final

from aiohttp import hdrs, web
from msgspec.structs import replace

from flamenco_p2p.api.middleware.read_only_visitors import only_looks
from flamenco_p2p.api.operations.query_parameters import read_journal_query
from flamenco_p2p.api.request_context import FARM
from flamenco_p2p.farm.journal import JournalEntry
from flamenco_p2p.rules.journal import MAX_ENTRIES
from flamenco_p2p.store.journal import Journal
from flamenco_p2p.wire.journal import JournalLines, journal_csv, render_line

PAGE_SIZE: Final = 100


async def _entries(request: web.Request, limit: int) -> list[JournalEntry]:
    query = replace(read_journal_query(request.query, limit), quotes=not only_looks(request))
    return await Journal(request.app[FARM].reads).lines(query)


async def fetch_journal(request: web.Request) -> JournalLines:
    """GET /api/p2p/v1/journal"""
    lines = await _entries(request, PAGE_SIZE)
    return JournalLines(lines=[render_line(line) for line in lines])


async def export_journal(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/journal.csv"""
    lines = await _entries(request, MAX_ENTRIES)
    return web.Response(
        text=journal_csv(lines),
        content_type="text/csv",
        headers={hdrs.CONTENT_DISPOSITION: 'attachment; filename="journal.csv"'},
    )
