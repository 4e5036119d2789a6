"""A small HTTP server with the routes for workers, whose answers a test chooses."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, Final

import msgspec
from aiohttp import web

from flamenco_p2p.api.middleware import add_version_header
from tests.unit.loopback import served

WORKER: Final = "0193-worker"
CUT: Final = -1
"""As an answer's status: the server closes the connection without an answer."""

Answer = tuple[int, Any]

_ANSWERED_BY_TESTS: Final = ("task", "state", "may-i-run")
_DEFAULT_ANSWERS: Final[dict[str, Answer]] = {
    "register-worker": (200, {"uuid": WORKER}),
    "sign-on": (200, {"status_requested": "awake"}),
    "sign-off": (204, None),
    "state-changed": (204, None),
    "availability": (204, None),
    "update": (204, None),
    "next": (204, None),
    "beside": (204, None),
    "output-produced": (202, None),
}


class FakeManager:
    """`answers[route].put_nowait(...)` sets an answer; `next_call` returns the next request."""

    def __init__(self) -> None:
        routes = (*_ANSWERED_BY_TESTS, *_DEFAULT_ANSWERS)
        self.answers: dict[str, asyncio.Queue[Answer]] = {name: asyncio.Queue() for name in routes}
        self._calls: dict[str, asyncio.Queue[Any]] = {name: asyncio.Queue() for name in routes}
        self.updates: list[dict[str, Any]] = []  # the accepted reports, in order
        self.order: list[str] = []  # the called routes
        self.headers: dict[str, dict[str, str]] = {}  # of the last call to each route
        self.queries: dict[str, dict[str, str]] = {}  # likewise
        self.silent: set[str] = set()  # routes that never answer
        self.is_offline = False  # closes all connections without an answer
        self.url = ""

    async def next_call(self, route: str) -> Any:
        """Return the body of the next call to this route."""
        async with asyncio.timeout(60):
            return await self._calls[route].get()

    async def next_update(self, **expected: object) -> dict[str, Any]:
        """Return the next report with these values, skipping others."""
        while True:
            update = await self.next_call("update")
            if all(update.get(name) == value for name, value in expected.items()):
                return dict(update)

    def assign_task(self, *commands: dict[str, Any], **more: object) -> None:
        """Answer the next request for a task."""
        task = {"uuid": "task-1", "job": "job-1", "name": "a task", "commands": commands, **more}
        self.answers["task"].put_nowait((200, task))

    def statuses(self) -> list[str]:
        return [update["taskStatus"] for update in self.updates if "taskStatus" in update]

    async def handle(self, request: web.Request) -> web.StreamResponse:
        route = _route(request)
        raw = await request.read()
        is_json = request.content_type == "application/json" and raw
        body: Any = msgspec.json.decode(raw) if is_json else raw
        if self.is_offline:
            return _cut(request)
        self.order.append(route)
        self.headers[route] = dict(request.headers)
        self.queries[route] = dict(request.query)
        self._calls[route].put_nowait(body)
        if route in self.silent:
            await asyncio.Event().wait()
        if route in _ANSWERED_BY_TESTS:
            status, answer = await self.answers[route].get()
        else:
            queue = self.answers[route]
            status, answer = _DEFAULT_ANSWERS[route] if queue.empty() else queue.get_nowait()
        if status == CUT:
            return _cut(request)
        if route == "update" and status == 204:
            self.updates.append(body)
        if answer is None:
            return web.Response(status=status, headers={"Preference-Applied": "wait"})
        return web.json_response(answer, status=status)


def _route(request: web.Request) -> str:
    *_, above, last = request.path.split("/")
    return "update" if above == "task" else last


def _cut(request: web.Request) -> web.Response:
    if request.transport is not None:
        request.transport.close()
    return web.Response(status=500)


@asynccontextmanager
async def serve_fake_manager() -> AsyncIterator[FakeManager]:
    """Serve a fake manager on a free port of the loopback interface."""
    farm = FakeManager()
    app = web.Application(client_max_size=32 * 1024 * 1024)
    app.on_response_prepare.append(add_version_header)
    app.router.add_route("*", "/{tail:.*}", farm.handle)
    async with served(app, handler_cancellation=True) as farm.url:
        yield farm
