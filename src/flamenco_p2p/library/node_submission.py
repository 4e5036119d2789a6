"""Submits a scene through this machine's node, also across restarts of the node.

Where no node runs on this machine, `direct_submission` does the work.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError, Refused
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.rules.files.file_names import InvalidPath
from flamenco_p2p.system.node_search import read_token
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from flamenco_p2p.wire.submissions import Preflight, PreflightWanted, Submission, SubmissionWanted

OnProgress = Callable[[Submission], None]

_LONG_POLL_S: Final = 10
_RETRY_S: Final = 0.5
_RESTART_TIMEOUT_S: Final = 60.0  # for a restart of the node


async def run_preflight(target: TargetNode, request: PreflightWanted) -> Preflight:
    """Check a .blend and the files that it uses, without submitting it."""
    if (token := await asyncio.to_thread(local_node_token, target)) is not None:
        async with target.connect() as farm:
            return await farm.preflight(token, request)
    from flamenco_p2p.library import direct_submission  # slow to import

    return await direct_submission.preflight_directly(target, request)


async def find_existing_output(target: TargetNode, wanted: ExistingOutputWanted) -> ExistingOutput:
    """Find the files that a new job would replace, and let it replace those of the farm."""
    try:
        if (token := await asyncio.to_thread(local_node_token, target)) is not None:
            async with target.connect() as farm:
                return await farm.existing_output(token, wanted)
        from flamenco_p2p.library import direct_submission  # slow to import

        return await direct_submission.existing_output_directly(target, wanted)
    except (FarmSaid, InvalidPath) as error:
        if isinstance(error, FarmSaid) and error.answered not in (400, 404):
            raise
        # The node is older, or only machines that write there themselves can use these names.
        return ExistingOutput(existing=[*wanted.names], others=[*wanted.names])


async def submit_scene(
    target: TargetNode, request: SubmissionWanted, show: OnProgress, key: str = ""
) -> Submission:
    """Submit a .blend with its files; return its final state. A cancellation leaves no job.

    Submissions with the same `key`, a UUID, create one job.
    """
    key = key or format_id(clock.fresh_job_id())
    if await asyncio.to_thread(local_node_token, target) is None:
        from flamenco_p2p.library import direct_submission  # slow to import

        return await direct_submission.submit_directly(target, request, key, show)
    return await _submit_through_node(target, request, key, show)


async def _submit_through_node(
    target: TargetNode, request: SubmissionWanted, key: str, show: OnProgress
) -> Submission:
    """Begin the submission, and follow it to its end; repeat it after a restart of the node."""
    submission: Submission | None = None
    answered_s = clock.steady_s()
    try:
        while True:
            try:
                async with _connect(target) as (farm, token):
                    if submission is None:
                        submission = await farm.begin_submission(token, request, key)
                    while submission.state not in ("done", "failed", "aborted"):
                        show(submission)
                        submission = await farm.submission(token, key, _LONG_POLL_S)
                        answered_s = clock.steady_s()
                    return submission
            except FarmSaid as error:
                if error.answered != 404:
                    raise
                submission = None  # the node was restarted: submit again
            except FarmUnreachable:
                if clock.steady_s() - answered_s > _RESTART_TIMEOUT_S:
                    raise
                await asyncio.sleep(_RETRY_S)
    except asyncio.CancelledError:
        with suppress(FarmError):
            async with _connect(target) as (farm, token):
                await farm.abort_submission(token, key)
        raise


@asynccontextmanager
async def _connect(target: TargetNode) -> AsyncIterator[tuple[FarmClient, str]]:
    token = await asyncio.to_thread(read_token, target.data_dir)
    if token is None:
        raise Refused("The token of this machine's node is missing from its data folder.")
    async with target.connect() as farm:
        yield farm, token
