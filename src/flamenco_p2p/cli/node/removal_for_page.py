"""Removes a node that its page has stopped, and tells that page the outcome at the node's address.

The node's own process does this: a service manager would end any other one together with it.
"""

import asyncio
from contextlib import suppress
from typing import Final

from aiohttp import web

from flamenco_p2p import clock
from flamenco_p2p.cli.node.removal import finish_on_windows, remove_everything
from flamenco_p2p.cli.output import print_line, print_note
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.distribution.addon_search import is_in_usual_place
from flamenco_p2p.features.removal.rules import RemovalOrder

PAGE_WAIT_S: Final = 30.0  # the page may have been closed
_ADDON_STAYS: Final = "The add-on stays in Blender. You can uninstall it in the preferences there."


def remove_and_report(folder: DataFolder, order: RemovalOrder) -> None:
    """Blocks, also until the page has fetched the report."""
    remarks, problem = asyncio.run(_remove_and_report(folder, order))
    for remark in remarks:
        print_line(remark)
    if problem:
        print_note(problem)
    else:
        finish_on_windows(folder)


async def _remove_and_report(folder: DataFolder, order: RemovalOrder) -> tuple[list[str], str]:
    has_reported = asyncio.Event()

    async def answer(request: web.BaseRequest) -> web.Response:
        if request.path != order.report_path or not removal.done():
            return web.Response(status=web.HTTPServiceUnavailable.status_code)
        remarks, problem = removal.result()
        response = web.json_response({"remarks": remarks, "problem": problem})
        await response.prepare(request)
        await response.write_eof()
        has_reported.set()
        return response

    server = web.ServerRunner(web.Server(answer, access_log=None), shutdown_timeout=1.0)
    await server.setup()
    removal = asyncio.get_running_loop().run_in_executor(None, _remove, folder)
    with suppress(OSError):  # another program has taken the port; the page says that it is not told
        await web.TCPSite(server, order.host, order.port).start()
    outcome = await removal
    await clock.wait_for(has_reported, PAGE_WAIT_S)
    await server.cleanup()
    return outcome


def _remove(folder: DataFolder) -> tuple[list[str], str]:
    """Return what stays, and the problem that has ended the removal, or ""."""
    remarks = []
    try:
        for remark in remove_everything(folder):
            remarks.append(remark)  # noqa: PERF402 -- those before an error count, too
    except FarmError as error:
        return remarks, str(error)
    return [*remarks, *([_ADDON_STAYS] if is_in_usual_place() else [])], ""
