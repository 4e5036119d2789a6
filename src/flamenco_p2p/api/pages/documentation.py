"""Serve the program's documents with a table of contents and a search, for reading offline.

Each document has a page, and its Markdown source at the same address with `.md`.
"""

import asyncio
from collections.abc import Sequence
from html import escape
from itertools import groupby
from typing import Any, Final

from aiohttp import hdrs, web

from flamenco_p2p.api.pages.documents import Document, documents, pictures
from flamenco_p2p.api.pages.farm_page import text_page
from flamenco_p2p.api.pages.help_search import Found, search
from flamenco_p2p.api.request_context import REFERENCE_PATH, json_response
from flamenco_p2p.common.errors import Unknown

_MAX_QUERY_LENGTH: Final = 200
_API_LINK: Final = f'<li><a href="{REFERENCE_PATH}/">All requests, with a form</a></li>'


async def list_documents(request: web.Request) -> web.Response:
    """List the documents, or search them for `q`. The search box asks for JSON as people type."""
    query = request.query.get("q", "")[:_MAX_QUERY_LENGTH].strip()
    if request.headers.get(hdrs.ACCEPT) == "application/json":
        found = await asyncio.to_thread(search, query)
        return json_response([_render_found(one) for one in found])
    body = await asyncio.to_thread(lambda: _render_results(query) if query else _render_index())
    return await text_page(request, "Help", body, query=query)


async def serve_document(request: web.Request) -> web.StreamResponse:
    name = request.match_info["name"]
    if picture := (await asyncio.to_thread(pictures)).get(name):
        return web.FileResponse(picture)
    document = (await asyncio.to_thread(documents)).get(name.removesuffix(".md"))
    if document is None:
        raise Unknown("There is no such document.", remedy="See the list at /docs.")
    if name.endswith(".md"):
        return web.FileResponse(
            document.path, headers={"Content-Type": "text/plain; charset=utf-8"}
        )
    source = f'<p class="small dim"><a href="/docs/{document.name}.md">As Markdown</a></p>'
    body = document.html + source
    return await text_page(request, document.title, body, sidebar=_render_contents(document))


def _link(document: Document, more: str = "") -> str:
    return f'<a href="/docs/{document.name}"{more}>{escape(document.title)}</a>'


def _render_index() -> str:
    parts = []
    for part, group in groupby(documents().values(), lambda one: one.part):
        if part == "Guide":
            items = (f"<li>{_link(one)}<p>{escape(one.sections[0].text)}</p></li>" for one in group)
            parts.append(f'<h1>Guide</h1><ol class="chapters">{"".join(items)}</ol>')
        else:
            links = "".join(f"<li>{_link(one)}</li>" for one in group)
            links += _API_LINK if part == "Reference" else ""
            parts.append(f'<h2>{part}</h2><ul class="documents">{links}</ul>')
    sources = ", ".join(f'<a href="/docs/{name}.md">{name}</a>' for name in documents())
    parts.append(f'<details class="small dim"><summary>As Markdown</summary>{sources}</details>')
    return "".join(parts)


def _render_results(query: str) -> str:
    found = search(query)
    if not found:
        return (
            f"<h1>Nothing about “{escape(query)}”</h1>"
            '<p>Try another word, or see <a href="/docs">all documents</a>.</p>'
        )
    items = "".join(
        f'<li><a href="{one["url"]}">{escape(one["heading"])}</a> '
        f'<span class="dim small">{escape(one["document"])}</span>'
        f"<p>{_mark(one['snippet'])}</p></li>"
        for one in map(_render_found, found)
    )
    return f'<h1>Help about “{escape(query)}”</h1><ul class="results">{items}</ul>'


def _render_found(one: Found) -> dict[str, Any]:
    return {
        "heading": one.section.heading,
        "document": one.document.title,
        "url": f"/docs/{one.document.name}#{one.section.anchor}",
        "snippet": one.snippet,
    }


def _mark(parts: Sequence[str]) -> str:
    """Join the parts of a text as HTML, with every second part highlighted."""
    return "".join(
        f"<mark>{escape(part)}</mark>" if number % 2 else escape(part)
        for number, part in enumerate(parts)
    )


def _render_contents(shown: Document) -> str:
    """Return the table of contents as HTML. Only the part with the `shown` document is unfolded."""
    sections = "".join(
        f'<li><a href="#{section.anchor}">{escape(section.heading)}</a></li>'
        for section in shown.sections
        if section.level == 2
    )
    opened = _link(shown, ' aria-current="page"') + (f"<ul>{sections}</ul>" if sections else "")
    parts = []
    for part, group in groupby(documents().values(), lambda one: one.part):
        items = "".join(f"<li>{opened if one is shown else _link(one)}</li>" for one in group)
        state = " open" if part == shown.part else ""
        parts.append(f"<details{state}><summary>{part}</summary><ul>{items}</ul></details>")
    return f'<nav class="contents" aria-label="Contents">{"".join(parts)}</nav>'
