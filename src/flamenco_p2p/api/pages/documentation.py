"""Serve the program's documents, for reading offline: with their contents and a search.

Each document has a page, and its Markdown source at the same address with `.md`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from html import escape
from typing import Any, Final

from aiohttp import hdrs, web

from flamenco_p2p.api.operations.table import REFERENCE_PATH
from flamenco_p2p.api.pages.documents import MANUAL, Document, documents, pictures
from flamenco_p2p.api.pages.help_search import Found, search
from flamenco_p2p.api.pages.text_page import text_page
from flamenco_p2p.api.request_context import json_response
from flamenco_p2p.farm.errors import Unknown

_MAX_QUERY_LENGTH: Final = 200


async def list_documents(request: web.Request) -> web.Response:
    """GET /docs, with a search if there is a `q`; as JSON while people type"""
    query = request.query.get("q", "")[:_MAX_QUERY_LENGTH].strip()
    if request.headers.get(hdrs.ACCEPT) == "application/json":
        found = await asyncio.to_thread(search, query)
        return json_response([_render_found(one) for one in found])
    body = await asyncio.to_thread(_render_results, query) if query else None
    if body is None:
        body = await asyncio.to_thread(_render_index)
    sidebar = await asyncio.to_thread(_render_contents, None)
    return await text_page(request, "Help", body, sidebar=sidebar, query=query)


async def serve_document(request: web.Request) -> web.StreamResponse:
    """GET /docs/{name}"""
    name = request.match_info["name"]
    if name in await asyncio.to_thread(pictures):
        return web.FileResponse(MANUAL / name)
    document = (await asyncio.to_thread(documents)).get(name.removesuffix(".md"))
    if document is None:
        raise Unknown("There is no such document.", remedy="See the list at /docs.")
    if name.endswith(".md"):
        return web.FileResponse(
            document.path, headers={"Content-Type": "text/plain; charset=utf-8"}
        )
    source = f'<p class="small dim"><a href="/docs/{document.name}.md">As Markdown</a></p>'
    return await text_page(
        request, document.title, document.html + source, sidebar=_render_contents(document)
    )


def _render_index() -> str:
    """Return all documents with their sections."""
    parts = [
        '<h1>Help</h1><p>Begin with the <a href="/docs/first-steps">first steps</a>. '
        "The other chapters are for looking things up.</p>"
    ]
    for document in documents().values():
        sections = ", ".join(
            f'<a href="/docs/{document.name}#{section.anchor}">{escape(section.heading)}</a>'
            for section in document.sections
            if section.level == 2
        )
        title = f'<a href="/docs/{document.name}">{escape(document.title)}</a>'
        parts.append(f"<h2>{title}</h2><p>{sections}</p>")
    parts.append(
        f'<h2><a href="{REFERENCE_PATH}/">The API</a></h2>'
        "<p>All requests that programs can send, and a form to try them.</p>"
    )
    sources = ", ".join(f'<a href="/docs/{name}.md">{name}</a>' for name in documents())
    parts.append(f'<p class="small dim">As Markdown: {sources}</p>')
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
    """Return what is shown of a section that was found."""
    return {
        "heading": one.section.heading,
        "document": one.document.title,
        "url": f"/docs/{one.document.name}#{one.section.anchor}",
        "snippet": one.snippet,
    }


def _mark(parts: Sequence[str]) -> str:
    """Return the parts of a text as HTML; every second one is marked."""
    return "".join(
        f"<mark>{escape(part)}</mark>" if number % 2 else escape(part)
        for number, part in enumerate(parts)
    )


def _render_contents(shown: Document | None) -> str:
    """Return the list of all documents, with the sections of the one that is shown."""
    items = []
    for document in documents().values():
        is_shown = document is shown
        sections = "".join(
            f'<li><a href="#{section.anchor}">{escape(section.heading)}</a></li>'
            for section in document.sections
            if is_shown and section.level == 2
        )
        current = ' aria-current="page"' if is_shown else ""
        items.append(
            f'<li><a href="/docs/{document.name}"{current}>{escape(document.title)}</a>'
            f"{f'<ul>{sections}</ul>' if sections else ''}</li>"
        )
    items.append(f'<li><a href="{REFERENCE_PATH}/">The API</a></li>')
    return f'<nav class="contents" aria-label="Contents"><ul>{"".join(items)}</ul></nav>'
