"""Mask secrets in what workers report, before it is forwarded, stored or published.

Each node on the way does it: only the worker's own node knows the secrets of that machine.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p.api.request_context import FARM, context_of, read_json, worker_credentials
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.rules.secrets import Secrets
from flamenco_p2p.wire.json import BadBody, decode

_REPORTS: Final = frozenset({"taskUpdate", "reportAvailability"})
_OUTPUT_FIELDS: Final = frozenset({"log", "activity", "remarks", "reason", "batch", "batch_logs"})


@web.middleware
async def masking_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Replace the body of a report that contains secrets."""
    if request.match_info.route.name in _REPORTS and request.content_type == "application/json":
        with suppress(NotAllowed, BadBody, RecursionError):  # the handler refuses these
            _, password = worker_credentials(request)
            report = decode(await read_json(request), object, "report")
            secrets = request.app[FARM].manager.settings.secrets.including(password)
            if (masked := _masked(report, secrets)) != report:
                context_of(request).body = msgspec.json.encode(masked)
    return await handler(request)


def _masked(value: object, secrets: Secrets, field: str = "") -> object:
    match value:
        case str():
            return secrets.mask(value, follows_cut=field == "log")
        case list():
            return [_masked(one, secrets) for one in value]
        case dict():
            keys = _OUTPUT_FIELDS.intersection(value)
            return value | {key: _masked(value[key], secrets, key) for key in keys}
        case _:
            return value
