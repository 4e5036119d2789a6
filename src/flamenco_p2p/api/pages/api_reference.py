"""The API reference: the OpenAPI document as a page that also works offline, and sends requests.

It is at the address of Flamenco's Swagger UI. Swagger UI itself is megabytes of JavaScript, and its
packages are too old for OpenAPI 3.1.
"""

import asyncio
import functools
from collections.abc import Iterator
from html import escape
from typing import Any

import msgspec
from aiohttp import web

from flamenco_p2p import __version__
from flamenco_p2p.api.openapi import openapi_document
from flamenco_p2p.api.pages.farm_page import text_page
from flamenco_p2p.api.request_context import REFERENCE_PATH
from flamenco_p2p.common.errors import Unknown


async def serve_reference(request: web.Request) -> web.Response:
    if request.match_info["path"] not in ("", "index.html"):
        raise Unknown(
            "There is no such page.", remedy=f"The API reference is at {REFERENCE_PATH}/."
        )
    body, contents = await asyncio.to_thread(_render)
    return await text_page(request, "The API", body, sidebar=contents)


@functools.cache
def _render() -> tuple[str, str]:
    """Return the API reference and its table of contents, both as HTML."""
    api = msgspec.json.decode(openapi_document(__version__))
    names = [*(tag["name"] for tag in api["tags"]), "schemas"]
    items = "".join(f'<li><a href="#{escape(name)}">{escape(name)}</a></li>' for name in names)
    contents = (
        '<nav class="contents" aria-label="Contents"><ul><li><a href="/docs">All documents</a></li>'
        f'<li><a href="#main" aria-current="page">The API</a><ul>{items}</ul></li></ul></nav>'
    )
    return "\n".join(_render_lines(api)), contents


def _render_lines(api: dict[str, Any]) -> Iterator[str]:
    info = api["info"]
    yield f"<h1>{escape(info['title'])} {escape(info['version'])}</h1>"
    yield f"<p>{escape(info['description'])}</p>"
    yield (
        '<p>For programs: <a href="/api/p2p/v1/openapi">an OpenAPI 3.1 document</a>, and '
        '<a href="/api/v3/openapi3.json">the same in OpenAPI 3.0</a>.</p>'
    )
    operations = [
        (path, method, operation)
        for path, methods in api["paths"].items()
        for method, operation in methods.items()
    ]
    for tag in api["tags"]:
        yield f'<h2 id="{escape(tag["name"])}">{escape(tag["name"])}</h2>'
        yield f"<p>{escape(tag['description'])}</p>"
        for path, method, operation in operations:
            if tag["name"] in operation["tags"]:
                yield from _render_operation(path, method, operation)
    yield '<h2 id="schemas">Schemas</h2>'
    for name, schema in api["components"]["schemas"].items():
        yield from _render_schema(name, schema)


def _render_operation(path: str, method: str, operation: dict[str, Any]) -> Iterator[str]:
    yield (
        f'<details id="{escape(operation["operationId"])}" data-method="{method.upper()}" '
        f'data-path="{escape(path)}" {_form_attributes(operation)}>'
        f"<summary><b>{method.upper()}</b> "
        f"<code>{escape(path)}</code> {escape(operation['summary'])}</summary><table>"
    )
    yield _render_row("name", f"<code>{escape(operation['operationId'])}</code>")
    if "security" in operation:
        yield _render_row("for", "workers, with id and secret (HTTP Basic)")
    for parameter in operation.get("parameters", ()):
        description = escape(parameter.get("description", ""))
        kind = _type_text(parameter.get("schema", {}))
        yield _render_row(f"{escape(parameter['in'])} <code>{escape(parameter['name'])}</code>",
                   f"{kind} {description}")  # fmt: skip
    if "requestBody" in operation:
        yield _render_row("body", _render_bodies(operation["requestBody"]))
    for status, response in operation["responses"].items():
        yield _render_row(
            f"response {status}", _render_bodies(response) or escape(response["description"])
        )
    yield "</table></details>"


def _form_attributes(operation: dict[str, Any]) -> str:
    """Return what `text-page.js` needs to make a form for a request."""
    parameters = [one["name"] for one in operation.get("parameters", ()) if one["in"] == "query"]
    content = operation.get("requestBody", {}).get("content", {})
    has_json = "application/json" in content
    is_for_workers = "security" in operation
    return (
        f'data-query="{escape(" ".join(parameters))}"{" data-json" if has_json else ""}'
        f"{' data-worker' if is_for_workers or (content and not has_json) else ''}"
    )


def _render_bodies(message: dict[str, Any]) -> str:
    return ", ".join(
        f"{escape(content_type)} {_type_text(media.get('schema', {}))}"
        for content_type, media in message.get("content", {}).items()
    )


def _render_schema(name: str, schema: dict[str, Any]) -> Iterator[str]:
    yield (
        f'<details id="shape-{escape(name)}"><summary><code>{escape(name)}</code> '
        f"{escape(schema.get('description', ''))}</summary><table>"
    )
    required = schema.get("required", ())
    for field, kind in schema.get("properties", {}).items():
        note = "" if field in required else "optional"
        yield _render_row(f"<code>{escape(field)}</code>", f"{_type_text(kind)} {note}")
    if "enum" in schema:
        yield _render_row(
            "one of", ", ".join(f"<code>{escape(str(one))}</code>" for one in schema["enum"])
        )
    yield "</table></details>"


def _type_text(schema: dict[str, Any]) -> str:
    if "$ref" in schema:
        name = escape(schema["$ref"].rpartition("/")[2])
        return f'<a href="#shape-{name}">{name}</a>'
    if "anyOf" in schema:
        return " or ".join(_type_text(one) for one in schema["anyOf"])
    if "enum" in schema:
        return " or ".join(f"<code>{escape(str(one))}</code>" for one in schema["enum"])
    kind = escape(str(schema.get("format", schema.get("type", "anything"))))
    if isinstance(schema.get("items"), dict):
        return f"{kind} of {_type_text(schema['items'])}"
    if isinstance(schema.get("additionalProperties"), dict):
        return f"{kind} of {_type_text(schema['additionalProperties'])}"
    return kind


def _render_row(left: str, right: str) -> str:
    return f"<tr><td>{left}</td><td>{right}</td></tr>"
