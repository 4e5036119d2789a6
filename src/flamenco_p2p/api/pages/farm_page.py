"""Serve the farm's web page and its files.

The files are kept in memory. Their address contains a version that changes whenever one of them
changes, so browsers can cache them for ever.
"""

import asyncio
import hashlib
import mimetypes
from collections.abc import Mapping
from functools import cache
from html import escape
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit

from aiohttp import hdrs, web
from msgspec import Struct

from flamenco_p2p.api.access import is_from_this_machine
from flamenco_p2p.api.pages.addon_and_redirects import drag_and_drop_link
from flamenco_p2p.api.request_context import FARM, is_stranger, shown_farm_name
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.distribution.addon_search import is_in_usual_place
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system.tools import user_name

FOLDER: Final = Path(__file__).parents[2] / "web"
INDEX_FILE: Final = "index.html"
FILES_PATH: Final = "/web"
VIEWS: Final = ("jobs", "machines", "settings", "start")
_VERSION_DIGITS: Final = 12
_CONTENT_TYPES: Final = {".js": "text/javascript", ".css": "text/css", ".woff2": "font/woff2"}
# With this policy, the browser enforces that the page never turns text into markup.
_CONTENT_SECURITY_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; "
    "img-src 'self' data: blob:; media-src 'self' blob:; connect-src 'self' {others}; "
    "manifest-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types lit-html"
)

_TEMPLATE: Final = """\
<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1, viewport-fit=cover">
<meta name="color-scheme" content="dark light">
<title>{title} · {farm}</title>
<link rel="icon" href="{files}/icon.svg" type="image/svg+xml">
{styles}
<script type="module" src="{files}/text-page.js"></script>
</head>
<body class="text-page">
<a class="skip" href="#main">Skip to content</a>
<header class="bar">
<a class="farm" href="/"><img src="{files}/icon.svg" alt="" width="22" height="22">\
<span class="ellipsis">{farm}</span></a>
<nav aria-label="Views"><a href="/">Farm</a><a href="/jobs">Jobs</a>\
<a href="/machines">Machines</a><a href="/settings">Settings</a>\
<a href="/docs" aria-current="{is_help}">Help</a></nav>
{small_search}
</header>
{large_search}
<div class="text-columns">{sidebar}<main id="main" tabindex="-1">{body}</main></div>
</body>
</html>
"""
_SEARCH: Final = """\
<form role="search" action="/docs"><input type="search" name="q" value="{query}" \
placeholder="{hint}" aria-label="Search the help"></form>"""
_STYLES: Final = ("tokens", "base", "text-page")
_TEXT_PAGE_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; "
    "connect-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types lit-html"
)


class Page(Struct, frozen=True):
    """The farm's web page and its files, in memory. `version` is a hash of all files."""

    version: str
    index: str
    files: Mapping[str, bytes]


@cache
def read_page() -> Page:
    """Read all files of the page. Blocks."""
    files = {
        path.relative_to(FOLDER).as_posix(): path.read_bytes()
        for path in sorted(FOLDER.rglob("*"))
        if path.is_file() and path.suffix in (".html", ".js", ".css", ".svg", ".woff2", ".txt")
    }
    digest = hashlib.sha256()
    for name, content in files.items():
        digest.update(f"{name}\0{len(content)}\0".encode() + content)
    version = digest.hexdigest()[:_VERSION_DIGITS]
    base = f"{FILES_PATH}/{version}"
    # With preload links, browsers load the modules in parallel.
    modules = "\n".join(
        f'<link rel="modulepreload" href="{base}/{name}">'
        for name in files
        if name.endswith(".js") and name != "text-page.js"
    )
    index = files.pop(INDEX_FILE).decode().replace("<!-- modules -->", modules)
    index = index.replace(f"{FILES_PATH}/@", base)
    index = index.replace("(add-on)", escape(drag_and_drop_link()))
    return Page(version, index, files)


async def serve_page(request: web.Request) -> web.Response:
    farm = request.app[FARM]
    # The page gets the other nodes' addresses, so that it can turn to them when this node is off.
    nodes = () if is_stranger(request) else farm.cluster.view().nodes
    urls = (urlsplit(node.public_url) for node in nodes if node.id != farm.node_id)
    other_nodes = " ".join(f"{url.scheme}://{url.netloc}" for url in urls if url.netloc)
    page = await asyncio.to_thread(read_page)
    # A browser on this machine gets the user's name, so that the page knows which jobs are theirs.
    person = await asyncio.to_thread(user_name) if is_from_this_machine(request) else ""
    index = page.index.replace("(node)", format_id(farm.node_id))
    has_addon = is_from_this_machine(request) and await asyncio.to_thread(is_in_usual_place)
    index = index.replace("(has add-on)", str(has_addon).lower())
    index = index.replace("(person)", escape(person))
    return web.Response(
        text=index.replace("(others)", escape(other_nodes)),
        content_type="text/html",
        headers={
            hdrs.CACHE_CONTROL: "no-cache",
            "Content-Security-Policy": _CONTENT_SECURITY_POLICY.format(others=other_nodes),
            "Referrer-Policy": "no-referrer",
            "X-Content-Type-Options": "nosniff",
        },
    )


async def serve_file(request: web.Request) -> web.Response:
    page = await asyncio.to_thread(read_page)
    name = request.match_info["path"]
    content = page.files.get(name)
    if content is None or request.match_info["version"] != page.version:
        raise Unknown("There is no such file.", remedy="Reload the page; it has a new version.")
    kind = _CONTENT_TYPES.get(Path(name).suffix) or mimetypes.guess_type(name)[0] or "text/plain"
    headers = {
        hdrs.CONTENT_TYPE: f"{kind}; charset=utf-8" if kind.startswith("text/") else kind,
        hdrs.CACHE_CONTROL: "public, max-age=31536000, immutable",
        "X-Content-Type-Options": "nosniff",
    }
    return web.Response(body=content, headers=headers)


def add_routes(app: web.Application) -> None:
    for view in ("", *VIEWS):
        app.router.add_get(f"/{view}", serve_page)
        if view:
            app.router.add_get(f"/{view}/{{path:.*}}", serve_page)
    app.router.add_get(f"{FILES_PATH}/{{version}}/{{path:.+}}", serve_file)


async def text_page(
    request: web.Request, title: str, body: str, *, sidebar: str = "", query: str | None = None
) -> web.Response:
    """Return a plain page, such as a document, within the farm's navigation bar.

    `body` and `sidebar` are HTML. With a `query`, even an empty one, a large search box comes
    first.
    """
    is_search = query is not None
    hint = "Ask a question, such as: where are my frames?" if is_search else "Search the help"
    search = _SEARCH.format(query=escape(query or ""), hint=hint)
    name = shown_farm_name(request)
    files = f"{FILES_PATH}/{(await asyncio.to_thread(read_page)).version}"
    styles = "\n".join(
        f'<link rel="stylesheet" href="{files}/styles/{name}.css">' for name in _STYLES
    )
    text = _TEMPLATE.format(
        title=escape(title), farm=escape(name), files=files, styles=styles, sidebar=sidebar,
        body=body, is_help="page" if sidebar or is_search else "false",
        small_search="" if is_search else search, large_search=search if is_search else "",
    )  # fmt: skip
    headers = {
        hdrs.CACHE_CONTROL: "no-cache",
        "Content-Security-Policy": _TEXT_PAGE_POLICY,
        "X-Content-Type-Options": "nosniff",
    }
    return web.Response(text=text, content_type="text/html", headers=headers)
