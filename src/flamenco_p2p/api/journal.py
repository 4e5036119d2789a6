"""Handlers for the farm's journal, as JSON in pages or as CSV."""

from __future__ import annotations

from typing import Final

from aiohttp import hdrs, web

from flamenco_p2p.api.operations.query_parameters import read_journal_query
from flamenco_p2p.api.request_context import FARM
from flamenco_p2p.rules.journal import MAX_ENTRIES
from flamenco_p2p.store.journal import Journal
from flamenco_p2p.wire.journal import JournalLines, journal_csv, render_line

PAGE_SIZE: Final = 100


async def fetch_journal(request: web.Request) -> JournalLines:
    """GET /api/p2p/v1/journal"""
    lines = await Journal(request.app[FARM].reads).lines(
        read_journal_query(request.query, PAGE_SIZE)
    )
    return JournalLines(lines=[render_line(line) for line in lines])


async def export_journal(request: web.Request) -> web.Response:
    """GET /api/p2p/v1/journal.csv"""
    lines = await Journal(request.app[FARM].reads).lines(
        read_journal_query(request.query, MAX_ENTRIES)
    )
    return web.Response(
        text=journal_csv(lines),
        content_type="text/csv",
        headers={hdrs.CONTENT_DISPOSITION: 'attachment; filename="journal.csv"'},
    )
