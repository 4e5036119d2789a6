"""Hands a scene and its files to the farm.

This machine's node does the work, also across its restarts. Where none runs,
`direct_submission` does.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final

from flamenco_p2p import clock, routes
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable, suppress_status
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs.following import Retry, follow_submission
from flamenco_p2p.common.machine.node_search import read_token
from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.files.protection import protect
from flamenco_p2p.library.members import pauses_for
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.rules.files.file_names import InvalidPath
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from flamenco_p2p.wire.submissions import (
    ChangedFrames,
    Preflight,
    PreflightWanted,
    Submission,
    SubmissionWanted,
)

OnProgress = Callable[[Submission], None]

_LONG_POLL: Final = {"Prefer": "wait=10"}
_RESTART_TIMEOUT_S: Final = 60.0


async def run_preflight(target: TargetNode, request: PreflightWanted) -> Preflight:
    """Check a .blend and the files that it uses, without submitting it."""
    if (token := await asyncio.to_thread(local_node_token, target)) is not None:
        async with target.connect() as farm:
            return await farm.call(routes.PREFLIGHT, body=request, token=token)
    from flamenco_p2p.library import direct_submission

    return await direct_submission.run_preflight(target, request)


async def find_changed_frames(target: TargetNode, wanted: SubmissionWanted) -> ChangedFrames:
    """Return which frames a submission would render. Raises `Refused` as it would."""
    if (token := await asyncio.to_thread(local_node_token, target)) is None:
        from flamenco_p2p.library import direct_submission

        return await direct_submission.find_changed_frames(target, wanted)
    async with target.connect() as farm:
        return await farm.call(routes.FIND_CHANGED_FRAMES, body=wanted, token=token)


async def find_existing_output(target: TargetNode, wanted: ExistingOutputWanted) -> ExistingOutput:
    """Find the files that a new job would replace, and let it replace those of the farm."""
    try:
        if (token := await asyncio.to_thread(local_node_token, target)) is not None:
            async with target.connect() as farm:
                return await farm.call(routes.FIND_EXISTING_OUTPUT, body=wanted, token=token)
        from flamenco_p2p.library import direct_submission

        return await direct_submission.find_existing_output(target, wanted)
    except (FarmSaid, InvalidPath) as error:
        if isinstance(error, FarmSaid) and error.answered != Refused.status:
            raise
        # Only machines that write there themselves can use these names.
        names = [*wanted.names, *wanted.passes]
        if wanted.replace and wanted.overwrites:
            await protect([Path(wanted.folder, name) for name in names])
        elif wanted.replace:
            await drives.run(wanted.folder, _set_aside, Path(wanted.folder), names)
        return ExistingOutput(existing=names, others=names)


def _set_aside(folder: Path, names: Iterable[str]) -> None:
    """Free names that results could not take otherwise. Blocks."""
    writer = Writer.for_shared(folder, drives.progress)
    for name in drives.each(names):
        with suppress(FileNotFoundError):
            writer.set_aside(folder / name)


async def submit_scene(
    target: TargetNode, request: SubmissionWanted, show: OnProgress, key: str = ""
) -> Submission:
    """Submit a .blend with its files; return its final state. A cancellation aborts it.

    Submissions with the same `key`, a UUID, create one job.
    """
    key = key or format_id(clock.fresh_job_id())
    if await asyncio.to_thread(local_node_token, target) is None:
        from flamenco_p2p.library import direct_submission

        return await direct_submission.submit_scene(target, request, key, show)

    async def begin() -> Submission:
        async with _connect(target) as (farm, token):
            return await farm.call(routes.SUBMIT, body=request, token=token, key=key)

    async def progress(id_: str) -> Submission | None:
        with suppress_status(404):
            async with _connect(target) as (farm, token):
                return await farm.call(
                    routes.FETCH_SUBMISSION, id_, token=token, headers=_LONG_POLL
                )
        return None

    pauses = partial(pauses_for, _RESTART_TIMEOUT_S)
    retry = Retry(lambda error: isinstance(error, FarmUnreachable), pauses, asyncio.sleep)
    try:
        return await follow_submission(begin, progress, show, retry)
    except asyncio.CancelledError:
        with suppress(FarmError):
            async with _connect(target) as (farm, token):
                await farm.call(routes.ABORT_SUBMISSION, key, token=token)
        raise


@asynccontextmanager
async def _connect(target: TargetNode) -> AsyncIterator[tuple[FarmClient, str]]:
    token = await asyncio.to_thread(read_token, target.data_dir)
    if token is None:
        raise Refused("The token of this machine's node is missing from its data folder.")
    async with target.connect() as farm:
        yield farm, token
