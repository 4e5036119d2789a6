"""Handlers for the farm's version, status and journal, and for the API's description."""

import asyncio
import csv
import io
import re
from typing import Final

from aiohttp import hdrs, web
from msgspec import structs
from msgspec.structs import replace

from flamenco_p2p import __version__
from flamenco_p2p.api.access import only_looks
from flamenco_p2p.api.openapi import flamenco_document, openapi_document
from flamenco_p2p.api.queries import read_journal_query
from flamenco_p2p.api.request_context import FARM, Farm, shown_farm_name
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.journal import JournalEntry
from flamenco_p2p.rules.journal import MAX_ENTRIES, describe_action
from flamenco_p2p.store.reads.journal import Journal
from flamenco_p2p.wire import farm_info as wire

_FLAMENCOS_ADDON: Final = re.compile(r"Flamenco/([0-9][\w.+-]{0,40}) \(Blender add-on\)")

PAGE_SIZE: Final = 100

_COLUMNS: Final = ("time", "who", "name", "machine", "what", "deed", "about")
# A spreadsheet would run a cell that begins with one of these characters as a formula.
_FORMULA_STARTS: Final = ("=", "+", "-", "@", "\t", "\r")


async def get_version(request: web.Request, farm: Farm) -> wire.FlamencoVersion:
    """Return the version of Flamenco that this farm claims to be.

    Flamenco's add-on submits only to a manager of its own version. So the add-on is told its own
    version, unless a setting fixes another.
    """
    addon = _FLAMENCOS_ADDON.match(request.headers.get(hdrs.USER_AGENT, ""))
    is_set = farm.manager.settings.stored("short_version") is not None
    version = farm.manager.settings.now.short_version if is_set or addon is None else addon[1]
    return wire.FlamencoVersion(
        version=f"{version} (flamenco-p2p {__version__})",
        shortversion=version,
        name=shown_farm_name(request),
        git=f"flamenco-p2p-{__version__}",
    )


async def get_farm_status(farm: Farm) -> wire.FarmStatusReport:
    manager = farm.manager
    headline, jobs = manager.live_state.overview()
    return wire.FarmStatusReport(
        status=manager.housekeeping.status,
        headline=headline,
        jobs=jobs,
        undelivered_jobs=manager.live_state.count_undelivered_jobs(),
    )


async def get_openapi() -> web.Response:
    return web.Response(body=openapi_document(__version__), content_type="application/json")


async def get_flamenco_openapi() -> web.Response:
    body = await asyncio.to_thread(flamenco_document, __version__)
    return web.Response(body=body, content_type="application/json")


async def _entries(request: web.Request, limit: int) -> list[wire.JournalLine]:
    query = replace(read_journal_query(request.query, limit), quotes=not only_looks(request))
    farm = request.app[FARM]
    query = replace(query, titled=farm.manager.live_state.versions.titled(query.search))

    def with_version(entry: JournalEntry) -> JournalEntry:
        title = farm.manager.live_state.title(JobId(entry.about), entry.name)
        return structs.replace(entry, what=describe_action(entry.deed, title, entry.detail)[1])

    return [wire.render_line(with_version(one)) for one in await Journal(farm.reads).lines(query)]


async def fetch_journal(request: web.Request) -> wire.JournalLines:
    return wire.JournalLines(lines=await _entries(request, PAGE_SIZE))


async def export_journal(request: web.Request) -> web.Response:
    text = io.StringIO()
    table = csv.writer(text)
    table.writerow(_COLUMNS)
    for entry in await _entries(request, MAX_ENTRIES):
        cells = [str(getattr(entry, column)) for column in _COLUMNS]
        table.writerow(["'" + cell if cell.startswith(_FORMULA_STARTS) else cell for cell in cells])
    headers = {hdrs.CONTENT_DISPOSITION: 'attachment; filename="journal.csv"'}
    return web.Response(text=text.getvalue(), content_type="text/csv", headers=headers)
