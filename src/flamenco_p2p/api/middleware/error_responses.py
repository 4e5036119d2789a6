"""Turn errors into JSON responses, so that clients never get a traceback or HTML.

A person whose browser may not open a page gets the reason as plain text.

While the farm has no manager, workers get a response that they can handle (`Routing`).
"""

from __future__ import annotations

import logging

from aiohttp import web
from aiohttp.typedefs import Handler

from flamenco_p2p.api.operations.table import routing_of
from flamenco_p2p.api.request_context import (
    client_disconnected,
    context_of,
    empty_response,
    json_response,
)
from flamenco_p2p.farm.errors import (
    FarmError,
    NotAllowed,
    TemporarilyUnavailable,
    unexpected,
)
from flamenco_p2p.wire.farm_info import Error
from flamenco_p2p.wire.jobs.tasks import KEEP_RUNNING
from flamenco_p2p.wire.route import Routing

log = logging.getLogger(__name__)

HTTP_ERROR_MESSAGES = {
    404: "There is nothing at this address.",
    405: "This address does not support that method.",
    413: "The request is too large.",
}


@web.middleware
async def error_middleware(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Turn the exception of a handler into a response."""
    try:
        return await handler(request)
    except TemporarilyUnavailable as error:
        return _unavailable_response(request, error)
    except FarmError as error:
        if isinstance(error, NotAllowed) and _opens_page(request):
            headers = {"X-Content-Type-Options": "nosniff"}
            return web.Response(status=error.status, text=f"{error}\n", headers=headers)
        return error_response(error.status, str(error))
    except web.HTTPException as error:
        if error.status < 400:
            raise
        response = error_response(error.status, HTTP_ERROR_MESSAGES.get(error.status, error.reason))
        if "Allow" in error.headers:
            response.headers["Allow"] = error.headers["Allow"]
        return response
    except Exception as error:
        if isinstance(error, ConnectionError) and client_disconnected(request):
            return empty_response()  # nobody receives it
        log.exception("%s %s failed", request.method, request.path)
        return error_response(500, str(unexpected("The node has an internal error", error)))


def _opens_page(request: web.Request) -> bool:
    return request.headers.get("Accept", "").startswith("text/html,application/xhtml+xml")


def _unavailable_response(request: web.Request, error: TemporarilyUnavailable) -> web.Response:
    # A node that forwarded the request gets the error, and chooses the response for its client.
    if error.status == 503 and not context_of(request).forwarded:
        match routing_of(request.match_info.route.name):
            case Routing.WORKER_POLL:
                return empty_response()
            case Routing.WORKER_KEEP_ALIVE:
                return json_response(KEEP_RUNNING)
            case Routing.WORKER_REPORT:
                if request.transport is not None:
                    request.transport.close()
                return empty_response()
            case _:
                pass
    response = error_response(error.status, str(error))
    response.headers["Retry-After"] = "1"
    return response


def error_response(status: int, message: str) -> web.Response:
    """Return an error as JSON."""
    return json_response(Error(code=status, message=message), status=status)
