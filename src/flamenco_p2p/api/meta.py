"""Handlers for the farm's version, status and journal, and for the API's description."""

from __future__ import annotations

import asyncio
import csv
import io
import re
from collections.abc import Iterable
from typing import Final

from aiohttp import hdrs, web
from msgspec.structs import replace

from flamenco_p2p import __version__
from flamenco_p2p.api.access import only_looks
from flamenco_p2p.api.openapi import flamenco_document, openapi_document
from flamenco_p2p.api.queries import read_journal_query
from flamenco_p2p.api.request_context import FARM, Farm, is_stranger
from flamenco_p2p.farm.journal import JournalEntry
from flamenco_p2p.features.lock.wire import LOCKED_NAME
from flamenco_p2p.rules.journal import MAX_ENTRIES
from flamenco_p2p.store.reads.journal import Journal
from flamenco_p2p.wire.farm_info import FarmStatusReport, FlamencoVersion, JournalLines, render_line

_FLAMENCOS_ADDON: Final = re.compile(r"Flamenco/([0-9][\w.+-]{0,40}) \(Blender add-on\)")

PAGE_SIZE: Final = 100

_COLUMNS: Final = ("time", "who", "name", "machine", "what", "deed", "about")
_FORMULAS: Final = ("=", "+", "-", "@", "\t", "\r")  # a spreadsheet would calculate these cells


async def get_version(request: web.Request, farm: Farm) -> FlamencoVersion:
    """Flamenco's add-on submits only to a manager of its own version."""
    addon = _FLAMENCOS_ADDON.match(request.headers.get(hdrs.USER_AGENT, ""))
    is_set = farm.manager.settings.stored("short_version") is not None
    version = farm.manager.settings.now.short_version if is_set or addon is None else addon[1]
    return FlamencoVersion(
        version=f"{version} (flamenco-p2p {__version__})",
        shortversion=version,
        name=LOCKED_NAME if is_stranger(request) else farm.name,
        git=f"flamenco-p2p-{__version__}",
    )


async def get_farm_status(farm: Farm) -> FarmStatusReport:
    manager = farm.manager
    headline, jobs = manager.state_sync.overview()
    return FarmStatusReport(status=manager.housekeeping.status, headline=headline, jobs=jobs)


async def get_openapi() -> web.Response:
    body = openapi_document(__version__)
    return web.Response(body=body, content_type="application/json")


async def get_flamenco_openapi() -> web.Response:
    body = await asyncio.to_thread(flamenco_document, __version__)
    return web.Response(body=body, content_type="application/json")


async def _entries(request: web.Request, limit: int) -> list[JournalEntry]:
    query = replace(read_journal_query(request.query, limit), quotes=not only_looks(request))
    return await Journal(request.app[FARM].reads).lines(query)


async def fetch_journal(request: web.Request) -> JournalLines:
    lines = await _entries(request, PAGE_SIZE)
    return JournalLines(lines=[render_line(line) for line in lines])


async def export_journal(request: web.Request) -> web.Response:
    lines = await _entries(request, MAX_ENTRIES)
    return web.Response(
        text=journal_csv(lines),
        content_type="text/csv",
        headers={hdrs.CONTENT_DISPOSITION: 'attachment; filename="journal.csv"'},
    )


def journal_csv(lines: Iterable[JournalEntry]) -> str:
    """Return entries as a table for spreadsheets."""
    text = io.StringIO()
    table = csv.writer(text)
    table.writerow(_COLUMNS)
    for line in map(render_line, lines):
        cells = [str(getattr(line, column)) for column in _COLUMNS]
        table.writerow(["'" + cell if cell.startswith(_FORMULAS) else cell for cell in cells])
    return text.getvalue()
