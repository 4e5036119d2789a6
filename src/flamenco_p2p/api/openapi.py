"""Render the routes and their records as an OpenAPI document."""

import functools
import inspect
import re
from http import HTTPStatus
from typing import Any, Final

import msgspec
from msgspec import Struct

from flamenco_p2p.routes import ROUTES
from flamenco_p2p.wire import events
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.route import Media, Route, SchemaName, annotation_of
from flamenco_p2p.wire.tasks import Command

_DESCRIPTION: Final = (
    "The API of a flamenco-p2p farm. Paths below /api/v3 work as in Flamenco 3; "
    "paths below /api/p2p are additions of flamenco-p2p."
)
_TAGS: Final = {
    "meta": "The farm as a whole.",
    "jobs": "Jobs and their tasks.",
    "worker": "The requests of workers.",
    "worker-mgt": "Worker management.",
    "shaman": "File uploads for jobs.",
    "p2p": "Additions of flamenco-p2p.",
}
# No request or response body names these schemas. They describe events, and parts of raw JSON.
_EXTRA_SCHEMAS: Final[tuple[type[Struct], ...]] = (
    AvailableJobType,
    Command,
    *(record for name, record in vars(events).items() if name.startswith("Event")),
    events.News,
)
# These operations answer with a new id. Each maps to the path parameter that takes the id, and to
# the response's field that has it. The document links them to all operations with that parameter.
_LINKED_IDS: Final = {
    "submitJob": ("job_id", "id"),
    "scheduleTask": ("task_id", "uuid"),
    "registerWorker": ("worker_id", "uuid"),
    "createWorkerTag": ("tag_id", "id"),
    "submit": ("submission_id", "id"),
}

Schema = dict[str, Any]

_SCHEMAS: Final = "#/components/schemas/"
_NAMED_SCHEMAS: Final[dict[str, Schema]] = {
    "JobSettings": {"type": "object", "additionalProperties": True},
    "JobMetadata": {"type": "object", "additionalProperties": {"type": "string"}},
    "ManagerVariableAudience": {"type": "string", "enum": ["workers", "users"]},
}
_NAMED_FIELDS: Final = {
    **{(job, "settings"): "JobSettings" for job in ("Job", "SubmittedJob")},
    **{(job, "metadata"): "JobMetadata" for job in ("Job", "SubmittedJob")},
    ("SharedStorageLocation", "audience"): "ManagerVariableAudience",
}
_PARAMETER_SCHEMAS: Final[dict[str, Schema]] = {
    "audience": {"$ref": f"{_SCHEMAS}ManagerVariableAudience"},
    "filesize": {"type": "integer"},
}
_UPLOAD_HEADERS: Final = {
    "X-Shaman-Can-Defer-Upload": "boolean",
    "X-Shaman-Original-Filename": "string",
}
_MEDIA_SCHEMAS: Final[dict[str, Schema]] = {
    "application/json": {"type": "object", "additionalProperties": True},
    "text/plain": {"type": "string"},
}
_BINARY: Final[Schema] = {"type": "string", "format": "binary"}
_LEFT_OUT: Final = (
    *("contentEncoding", "prefixItems", "propertyNames"),  # OpenAPI 3.0 lacks these keywords.
    *("exclusiveMinimum", "exclusiveMaximum"),  # These are numbers in 3.1, but booleans in 3.0.
    # OpenAPI Generator writes invalid code for some defaults. Its clients would send all other
    # defaults with each request.
    "default",
    "pattern",  # OpenAPI Generator fails to make examples for some patterns.
)


@functools.cache
def openapi_document(version: str) -> bytes:
    """Return the API's description in OpenAPI 3.1, as JSON. `version` is this program's version."""
    paths: dict[str, dict[str, Any]] = {}
    for operation in ROUTES:
        paths.setdefault(operation.path, {})[operation.method.lower()] = _describe(operation)
    return encode(
        {
            "openapi": "3.1.0",
            "info": {"title": "flamenco-p2p", "version": version, "description": _DESCRIPTION},
            "tags": [{"name": name, "description": text} for name, text in _TAGS.items()],
            "paths": paths,
            "components": {
                "schemas": _schemas(),
                "securitySchemes": {"worker_auth": {"type": "http", "scheme": "basic"}},
            },
        }
    )


def _describe(operation: Route[Any, Any]) -> dict[str, Any]:
    described: dict[str, Any] = {
        "operationId": operation.operation_id,
        "tags": [_tag(operation)],
        "summary": operation.summary,
        "responses": {
            **{
                str(status): {"description": HTTPStatus(status).phrase, **_content(body)}
                for status, body in sorted(_responses(operation).items())
            },
            "default": {"description": "The request failed.", **_content(Error)},
        },
    }
    parameters = [
        {"name": name, "in": "path", "required": True, "schema": {"type": "string"}}
        for name in re.findall(r"\{(\w+)\}", operation.path)
    ] + [
        {"name": name, "in": "query", "description": description, "schema": {"type": "string"}}
        for name, description in operation.query.items()
    ]
    if parameters:
        described["parameters"] = parameters
    if operation.body is not None:
        described["requestBody"] = {"required": True, **_content(operation.body)}
    if operation.worker_auth:
        described["security"] = [{"worker_auth": []}]
    else:
        described["x-role"] = operation.role.name.lower()  # The role applies in a locked farm.
        if operation.only:
            described["summary"] += f" Only for {operation.only.value}."
    if operation.operation_id in _LINKED_IDS:
        first = str(min(operation.answers))
        described["responses"][first]["links"] = _links(*_LINKED_IDS[operation.operation_id])
    return described


def _responses(route: Route[Any, Any]) -> dict[int, Any]:
    return {**route.answers, **route.other_answers, **dict.fromkeys(route.errors, Error)}


def _tag(operation: Route[Any, Any]) -> str:
    """Return an operation's OpenAPI tag, which follows from its path: "jobs" for /api/v3/jobs/…."""
    _, _, api, subject, *_ = operation.path.split("/")
    if api == "p2p":
        return api
    return "jobs" if subject == "tasks" else subject if subject in _TAGS else "meta"


def _links(parameter: str, field: str) -> dict[str, Any]:
    return {
        other.operation_id: {
            "operationId": other.operation_id,
            "parameters": {parameter: f"$response.body#/{field}"},
        }
        for other in ROUTES
        if f"{{{parameter}}}" in other.path
    }


def _content(body: Any) -> dict[str, Any]:
    if body is None:
        return {}
    if isinstance(note := annotation_of(body), Media):
        return {"content": {kind: {} for kind in note.types}}
    name = note.name if note else body.__name__
    schema = {"$ref": _SCHEMAS + name}
    return {"content": {"application/json": {"schema": schema}}}


def _schemas() -> dict[str, Any]:
    bodies = [body for op in ROUTES for body in (*_responses(op).values(), op.body)]
    named = {note: body for body in bodies if isinstance(note := annotation_of(body), SchemaName)}
    records = {body for body in bodies if isinstance(body, type)}
    types = sorted({*records, *_EXTRA_SCHEMAS}, key=lambda record: record.__name__)
    references, schemas = msgspec.json.schema_components(
        [*named.values(), *types], ref_template=_SCHEMAS + "{name}"
    )
    for body, schema in zip(named, references, strict=False):
        schemas[body.name] = {**schema, "description": body.description}
    for schema in schemas.values():
        text = inspect.cleandoc(schema.pop("description", ""))
        # Only an enum's first sentence is published. The rest is for readers of the code.
        schema["description"] = text.partition(". ")[0] if "enum" in schema else text
    # The empty status, of a worker that never signed on, is internal.
    schemas["WorkerStatus"]["enum"].remove("")
    return dict(sorted(schemas.items()))


@functools.cache
def flamenco_document(version: str) -> bytes:
    """Return the API's description in OpenAPI 3.0, as JSON. `version` is this program's version.

    Flamenco generates its clients with OpenAPI Generator 5, which cannot read OpenAPI 3.1. Its
    add-on imports schemas by their names, and the generated code checks the type of each argument.
    """
    whole = msgspec.json.decode(openapi_document(version))
    for methods in whole["paths"].values():
        for operation in methods.values():
            _convert_operation(operation)
    schemas = {name: _convert(schema) for name, schema in whole["components"]["schemas"].items()}
    for (name, field), named in _NAMED_FIELDS.items():
        schemas[name]["properties"][field] = {"$ref": _SCHEMAS + named}
    whole["components"]["schemas"] = schemas | _NAMED_SCHEMAS
    return encode(whole | {"openapi": "3.0.3", "servers": [{"url": "/"}]})


def _convert_operation(operation: dict[str, Any]) -> None:
    for parameter in operation.get("parameters", ()):
        parameter["schema"] = _PARAMETER_SCHEMAS.get(parameter["name"], parameter["schema"])
    if operation["operationId"] == "shamanFileStore":
        operation["parameters"] += [
            {"name": name, "in": "header", "schema": {"type": kind}}
            for name, kind in _UPLOAD_HEADERS.items()
        ]
    for body in (operation.get("requestBody", {}), *operation["responses"].values()):
        body.pop("links", None)  # No generated client uses links.
        for kind, media in body.get("content", {}).items():
            media.setdefault("schema", _MEDIA_SCHEMAS.get(kind, _BINARY))


def _convert(schema: Schema) -> Schema:
    """Return a schema in the terms of OpenAPI 3.0. It may allow more values than the original."""
    if "$ref" in schema:
        return {"$ref": schema["$ref"]}
    converted = {key: value for key, value in schema.items() if key not in _LEFT_OUT}
    if choices := converted.pop("anyOf", None):
        values = [one for one in choices if one != {"type": "null"}]
        converted |= _convert(values[0]) if len(values) == 1 else {}
        if len(values) < len(choices):
            if "$ref" in converted:
                converted["allOf"] = [{"$ref": converted.pop("$ref")}]
            converted["nullable"] = True
        return converted
    if schema.get("type") == "array":
        converted["items"] = _convert(schema.get("items") or {})
    if isinstance(others := schema.get("additionalProperties"), dict):
        converted["additionalProperties"] = _convert(others)
    if "properties" in schema:
        converted["properties"] = {key: _convert(one) for key, one in schema["properties"].items()}
    if "enum" in schema:
        converted.setdefault("type", "string")
    if not schema.get("required"):
        converted.pop("required", None)
    return converted
