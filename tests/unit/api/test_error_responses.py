"""An unexpected error names itself."""

import json

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from flamenco_p2p.api.middleware import error_middleware


@pytest.mark.parametrize(
    ("error", "named"),
    [
        (TimeoutError(), "(TimeoutError)"),
        (ValueError("caf\udce9\n  is no name"), "(ValueError: caf? is no name)"),
        (ValueError("x" * 10_000), "xx…)"),
        (
            ExceptionGroup("", [ExceptionGroup("", [KeyError(1), OSError("no")]), KeyError(1)]),
            "(KeyError: 1; OSError: no)",
        ),
    ],
)
async def test_an_unexpected_error_names_itself_and_what_to_report(
    error: Exception, named: str
) -> None:
    async def fail(_: web.Request) -> web.Response:
        raise error

    response = await error_middleware(make_mocked_request("GET", "/"), fail)
    message = json.loads(response.body)["message"]
    assert response.status == 500
    assert named in message
    assert "logs/node.log" in message
    assert "flamenco-p2p selftest" in message
