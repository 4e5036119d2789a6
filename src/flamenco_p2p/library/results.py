"""Waits until a job's results are delivered, or downloads them and its logs.

The node of the artist's machine delivers results by itself (transfers/delivery). On a machine
without a node, they are downloaded here: existing results are skipped, and only files that were
downloaded earlier are replaced.
"""

import asyncio
import time
from collections.abc import Callable, Mapping
from contextlib import aclosing, closing, suppress
from itertools import batched
from pathlib import Path
from typing import Final

from flamenco_p2p import routes
from flamenco_p2p.client.errors import FarmSaid, optional_request
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs.following import FINAL_STATUSES
from flamenco_p2p.config import os_name
from flamenco_p2p.data_folder import cache_folder
from flamenco_p2p.farm.ids import JobId, parse_id
from flamenco_p2p.files.output_folder import (
    folder_of_frames,
)
from flamenco_p2p.library.download import Download, FetchCount
from flamenco_p2p.library.members import outage_notice
from flamenco_p2p.library.target import Connectable
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.system.disk import lock, unlock
from flamenco_p2p.system.errors import file_error_text
from flamenco_p2p.wire.files import transferred_files as wire
from flamenco_p2p.wire.jobs import Job

_RESULTS_TO_LOCATE: Final = 500
_FIRST_POLL_S: Final = 0.05  # the last frame is usually on its way already
_POLL_INTERVAL_S: Final = 0.5

Say = Callable[[str], None]


async def wait_for_results(
    target: Connectable, job: str, folder: str, notice: Say, say: Say
) -> None:
    """Return once all results of a job are in its folder; at once if the folder is shared.

    `notice` gets why it takes longer; `say` gets what people should know afterwards.
    """
    pause_s = _FIRST_POLL_S
    while True:
        files = None
        try:
            async with target.connect() as farm:
                files = await farm.job_files(job)
                if files.way == "shared" or not files.outputs or not folder:
                    return
                if not files.home or not files.home.online:
                    release = not files.home
                    await fetch_results(farm, job, Path(folder), release_copies=release, say=say)
                    return
        except FarmSaid as error:
            if error.answered == 404 and files is None:
                return  # the job was deleted
            notice(str(error))
        except FarmError as error:
            notice(outage_notice(error))
        else:
            total, delivered = files.outputs.files, files.outputs.delivered
            if delivered >= total:
                if files.trouble:
                    await asyncio.to_thread(say, files.trouble)
                return
            progress = f"Copying the results: {delivered} of {total} files are delivered."
            notice(files.trouble or progress)
        await asyncio.sleep(pause_s)
        pause_s = min(2 * pause_s, _POLL_INTERVAL_S)


async def result_folder(farm: FarmClient, job: str, output: str, expected: str) -> str:
    """Return the folder that has a job's results: scripts may choose another than `expected`.

    `output`: the folder to which they are delivered. Raises `FarmError`.
    """
    paths = []
    async with aclosing(farm.made_files(job)) as results:
        async for made in results:
            paths.append(made.saved_as or made.path)
            if len(paths) == _RESULTS_TO_LOCATE:
                break
    return folder_of_frames(paths, output, expected, os_name())


async def fetch_job(
    farm: FarmClient,
    job: Job,
    folder: Path,
    token: str | None,
    on_progress: Callable[[FetchCount, Path], None],
    say: Say,
) -> FetchCount:
    """Download the results of a job for a person. `token`: of this machine's own node."""
    files, is_final = await farm.job_files(job.id), job.status in FINAL_STATUSES
    release_copies = not files.home and is_final
    try:
        fetched = await fetch_results(
            farm, job.id, folder, on_progress, release_copies=release_copies, say=say
        )
    except OSError as error:
        raise Refused(
            f"Nothing can be saved at “{error.filename or folder}”: {file_error_text(error)}.",
            remedy="Choose another folder, or make this one writable.",
        ) from error
    if token and is_final:
        with optional_request("Warnings about the job's folder were not cleared.", say):
            await farm.call(routes.FORGET_LOST_FOLDER, job.id, token=token)
    return fetched


async def fetch_results(
    farm: FarmClient,
    job: str,
    folder: Path,
    on_progress: Callable[[FetchCount, Path], None] = lambda *_: None,
    *,
    release_copies: bool,
    say: Say = lambda _: None,
) -> FetchCount:
    """Download the present results of a job to a folder. Raises `FarmError`.

    `release_copies`: report the results as delivered, so that the farm need not keep them.
    """
    newest: dict[str, wire.MadeFile] = {}
    undelivered: dict[str, int] = {}
    async for output in farm.made_files(job):
        if output.path not in newest or newest[output.path].at < output.at:
            newest[output.path] = output
        if not output.home:
            undelivered[output.task_id] = output.epoch
    with closing(await asyncio.to_thread(download_history)) as records:
        of_job = records.deliveries_of(JobId(parse_id(job) or b""))
        count = await Download(farm, folder, of_job, on_progress, say).run([*newest.values()])
    if release_copies and undelivered:
        with suppress(FarmError):  # the next download reports it again
            await _report_delivered(farm, job, undelivered)
    return count


def download_history() -> OutputFolders:
    """Open the records of what was downloaded here: newer results replace older ones. Blocks."""
    folder = cache_folder()
    folder.mkdir(parents=True, exist_ok=True)
    turn = (folder / "fetched.lock").open("a+b")  # several commands may create the tables at once
    try:
        with suppress(OSError):  # a disk without locks
            while not lock(turn):
                time.sleep(0.02)
        return OutputFolders(folder / "fetched.db")
    finally:
        unlock(turn)


async def _report_delivered(farm: FarmClient, job: str, tasks: Mapping[str, int]) -> None:
    """`tasks`: their epochs, by id."""
    node = (await farm.needed_files([])).node
    delivered = [
        wire.HeldThing(job_id=job, task_id=task, epoch=epoch, how="delivered")
        for task, epoch in tasks.items()
    ]
    for part in batched(delivered, wire.MAX_AT_ONCE):
        await farm.call(
            routes.REPORT_FILE_LOCATIONS, body=wire.Holdings(node=node, held=list(part))
        )


async def read_log(farm: FarmClient, task: str) -> str:
    if (found := await farm.call(routes.FETCH_TASK_LOG_INFO, task)) is None:
        return ""
    return b"".join([chunk async for chunk in farm.download(found.url)]).decode("utf-8", "replace")
