"""Read-only visitors cannot change anything, if a setting says so."""

from types import SimpleNamespace
from typing import Any, cast

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request

from flamenco_p2p.api.access import SAFE_METHODS, WRITE_OPERATIONS, ReadOnlyVisitors
from flamenco_p2p.api.request_context import FARM
from flamenco_p2p.routes import ROUTES
from flamenco_p2p.rules.settings.farm_settings import FarmSettings
from flamenco_p2p.system.networks import Networks


@pytest.mark.parametrize(
    ("address", "only_look", "token", "guest"),
    [
        ("10.9.9.9", True, "", True),
        ("10.9.9.9", False, "", False),
        ("10.9.9.9", True, "hush", False),
        ("10.9.9.9", True, "husch", True),
        ("127.0.0.1", True, "", False),
        ("10.9.9.1", True, "", False),
        ("10.9.9.2", True, "", False),
    ],
)
async def test_all_machines_outside_the_farm_are_read_only_visitors(
    address: str, token: str, *, only_look: bool, guest: bool
) -> None:
    """10.9.9.1 has a node, 10.9.9.2 a worker. The token makes any machine a local one."""
    manager = SimpleNamespace(
        settings=SimpleNamespace(now=FarmSettings(visitors_read_only=only_look)),
        live_state=SimpleNamespace(workers={1: SimpleNamespace(address="10.9.9.2")}),
    )
    cluster = SimpleNamespace(is_member_address="10.9.9.1".__eq__)
    farm = cast(Any, SimpleNamespace(manager=manager, cluster=cluster, token="hush"))  # noqa: S106
    headers = {"Authorization": f"Bearer {token}"}
    request = make_mocked_request("POST", "/", headers=headers, app=cast(Any, {FARM: farm}))
    request = request.clone(remote=address)
    visitors = ReadOnlyVisitors(farm, Networks())

    async def door(_: web.Request) -> web.StreamResponse:
        return web.Response()

    await visitors.middleware(request, door)
    assert visitors.is_read_only(request) is guest


def test_read_only_visitors_may_only_use_operations_without_changes() -> None:
    could = {op.operation_id for op in ROUTES if op.method not in SAFE_METHODS}
    workers = {op.operation_id for op in ROUTES if op.worker_auth}
    assert could - workers - WRITE_OPERATIONS == {
        "checkSharedStoragePath", "checkBlenderExePath", "submitJobCheck", "previewPath",
        "previewSleepSchedule", "tryJobType", "shamanCheckoutRequirements", "whichFilesAreNeeded",
        "findKnownIds",
    }  # fmt: skip
