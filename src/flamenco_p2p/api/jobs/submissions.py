"""Handlers for submitting a .blend file from this machine.

They read the artist's disk. Therefore only this machine's user may call them, and requests are
never forwarded.
"""

from functools import partial

from aiohttp import web

from flamenco_p2p.api.request_context import Farm, client_disconnected, requested_wait_s
from flamenco_p2p.farm.ids import RequestId, format_id
from flamenco_p2p.files.existing_output import existing_output
from flamenco_p2p.rules.files.transfer_mode import choose_transfer_mode
from flamenco_p2p.submit.preflight import preflight as run_preflight
from flamenco_p2p.system import drives
from flamenco_p2p.wire import submissions as wire
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted


async def preflight(farm: Farm, body: wire.PreflightWanted) -> wire.Preflight:
    return await run_preflight(body, farm.submissions.context)


async def expect_submission(farm: Farm, body: wire.ExpectedSubmission) -> web.Response:
    return web.Response(status=202 if await farm.submissions.expect(body) else 204)


async def ask_about_scene(farm: Farm, body: wire.SceneQuestion) -> wire.SceneReply:
    return await farm.submissions.read_scene(body)


async def submit(farm: Farm, body: wire.SubmissionWanted, key: RequestId) -> wire.Submission:
    farm.software.offers.add_artists_blender(body.blender_path)
    return farm.submissions.begin(body, format_id(key))


async def fetch_submission(request: web.Request, farm: Farm) -> wire.Submission:
    return await farm.submissions.wait_for_change(
        request.match_info["submission_id"],
        requested_wait_s(request),
        lambda: client_disconnected(request),
    )


async def abort_submission(request: web.Request, farm: Farm) -> None:
    farm.submissions.abort(request.match_info["submission_id"])


async def find_existing_output(farm: Farm, body: ExistingOutputWanted) -> ExistingOutput:
    mode = choose_transfer_mode(body.blendfile, farm.manager.settings.shared_folders, body.way).mode
    find = partial(existing_output, writes_there=mode == "shared", by_node=True)
    return await drives.run(body.folder, find, body, farm.output_folders)
