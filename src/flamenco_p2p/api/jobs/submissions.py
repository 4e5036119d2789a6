"""Handlers for submitting a .blend file from this machine.

They read the artist's disk. Therefore only this machine's user may call them, and requests are
never forwarded.
"""

from __future__ import annotations

import asyncio

from aiohttp import web

from flamenco_p2p.api.local_user import require_local_user
from flamenco_p2p.api.request_context import (
    FARM,
    client_disconnected,
    json_response,
    read_record,
    request_id,
    requested_wait_s,
)
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.files.output_folder import existing_output
from flamenco_p2p.rules.files.transfer_mode import choose_transfer_mode
from flamenco_p2p.submit import submissions as scene_questions
from flamenco_p2p.submit.preflight import preflight as run_preflight
from flamenco_p2p.submit.submissions import Submissions
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from flamenco_p2p.wire.jobs.submissions import (
    ExpectedSubmission,
    Preflight,
    PreflightWanted,
    SceneQuestion,
    SceneReply,
    Submission,
    SubmissionWanted,
)


async def preflight(request: web.Request) -> Preflight:
    """POST /api/p2p/v1/preflight"""
    submissions = _local_submissions(request)
    body = await read_record(request, PreflightWanted, "request")
    return await run_preflight(body, submissions.context)


async def expect_submission(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/expected-submissions"""
    submissions = _local_submissions(request)
    expected = await read_record(request, ExpectedSubmission, "request")
    return web.Response(status=202 if await submissions.expect(expected) else 204)


async def ask_about_scene(request: web.Request) -> SceneReply:
    """POST /api/p2p/v1/scene-questions"""
    submissions = _local_submissions(request)
    question = await read_record(request, SceneQuestion, "question")
    return await scene_questions.answer(question, submissions.context)


async def submit(request: web.Request) -> web.Response:
    """POST /api/p2p/v1/submissions"""
    submissions = _local_submissions(request)
    body = await read_record(request, SubmissionWanted, "submission")
    request.app[FARM].software.add_artists_blender(body.blender_path)
    return json_response(submissions.begin(body, format_id(request_id(request))), status=202)


async def fetch_submission(request: web.Request) -> Submission:
    """GET /api/p2p/v1/submissions/{submission_id}"""
    submissions = _local_submissions(request)
    return await submissions.wait_for_change(
        request.match_info["submission_id"],
        requested_wait_s(request),
        lambda: client_disconnected(request),
    )


async def abort_submission(request: web.Request) -> None:
    """DELETE /api/p2p/v1/submissions/{submission_id}"""
    _local_submissions(request).abort(request.match_info["submission_id"])


async def find_existing_output(request: web.Request) -> ExistingOutput:
    """POST /api/p2p/v1/existing-output"""
    farm = request.app[FARM]
    require_local_user(request)
    wanted = await read_record(request, ExistingOutputWanted, "request")
    shared = farm.manager.settings.shared_folders
    mode = choose_transfer_mode(wanted.blendfile, shared, wanted.way).mode
    return await asyncio.to_thread(
        existing_output, wanted, farm.output_folders, writes_there=mode == "shared", by_node=True
    )


def _local_submissions(request: web.Request) -> Submissions:
    require_local_user(request)
    return request.app[FARM].submissions
