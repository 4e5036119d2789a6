"""Handlers are imported when they are needed; here all of them are."""

from inspect import getclosurevars, iscoroutinefunction
from types import NoneType, UnionType
from typing import Any, get_args, get_type_hints

import pytest
from aiohttp import web
from msgspec import Raw

from flamenco_p2p.api.app import ARGUMENTS, PAGES, load_handler
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.wire.route import Route, annotation_of


@pytest.mark.parametrize("path", sorted({*(op.handler for op in ROUTES), *PAGES.values()}))
def test_every_handler_exists(path: str) -> None:
    assert iscoroutinefunction(load_handler(path))


@pytest.mark.parametrize("route", ROUTES, ids=lambda route: route.operation_id)
def test_a_handler_takes_and_returns_what_its_route_declares(route: Route[Any, Any]) -> None:
    hints = get_type_hints(getclosurevars(load_handler(route.handler)).nonlocals["handle"])
    returned = hints.pop("return")
    for one in get_args(returned) if isinstance(returned, UnionType) else [returned]:
        assert one in (web.Response, web.StreamResponse, Raw, *map(plain, route.answers.values()))
    assert hints.pop("body", None) in (None, plain(route.body))
    assert hints.pop("worker", None) is None or route.worker_auth
    assert hints.keys() <= ARGUMENTS.keys()
    assert all(f"{{{name}}}" in route.path for name in hints if name.endswith("_id"))


def plain(declared: Any) -> Any:
    return get_args(declared)[0] if annotation_of(declared) else declared or NoneType
