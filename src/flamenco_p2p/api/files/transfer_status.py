"""Handlers for the status of job files: which machines have them, and what this node stores."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from aiohttp import web
from msgspec import UNSET, UnsetType

from flamenco_p2p import clock
from flamenco_p2p.api.files.frames_folder import scripted_folder
from flamenco_p2p.api.local_user import is_local_user, require_local_user
from flamenco_p2p.api.request_context import (
    FARM,
    Farm,
    entry_node_of,
    job_in_path,
    read_record,
    request_id,
)
from flamenco_p2p.farm.errors import NotAllowed
from flamenco_p2p.farm.files import Checkout
from flamenco_p2p.farm.ids import NodeId, format_id, parse_id
from flamenco_p2p.wire.files.transferred_files import (
    Holder,
    Holdings,
    JobFiles,
    JobInputs,
    KeptForJob,
    NodeFiles,
    parse_held,
)
from flamenco_p2p.wire.json import BadBody


async def fetch_job_files(request: web.Request) -> JobFiles:
    """GET /api/p2p/v1/jobs/{job_id}/files"""
    farm = request.app[FARM]
    job = await farm.manager.job_control.job(job_in_path(request))
    if (checkout := job.spec.checkout) is None:
        return JobFiles(way="shared")
    submitter = await farm.manager.files.delivery_node(checkout)
    folder = await _output_folder(request, checkout) if submitter == farm.node_id else UNSET
    return JobFiles(
        way="peer",
        home=UNSET if submitter is None else _file_locations(farm, [submitter])[0],
        folder=folder,
        scripted_folder=UNSET
        if folder is UNSET
        else await scripted_folder(farm, job, folder) or UNSET,
        inputs=JobInputs(
            files=checkout.files,
            size_bytes=checkout.size_bytes,
            holders=_file_locations(farm, await farm.manager.files.locations(job.id)),
        ),
        outputs=await farm.manager.files.count_results(job.id),
        trouble=(submitter == farm.node_id and farm.transfers.problem_of(job.id)) or UNSET,
    )


def _file_locations(farm: Farm, nodes: Iterable[NodeId]) -> list[Holder]:
    known = {node.id: node for node in farm.cluster.view().nodes}
    return [
        Holder(
            id=format_id(id_),
            name=known[id_].name if id_ in known else "",
            online=id_ in known and known[id_].online,
        )
        for id_ in nodes
    ]


async def _output_folder(request: web.Request, checkout: Checkout) -> str | UnsetType:
    """Return the job's output folder, but only to the user of the machine that has it."""
    farm = request.app[FARM]
    if not is_local_user(request):
        return UNSET
    folder = await asyncio.to_thread(farm.output_folders.folder, checkout.folder_id)
    return UNSET if folder is None else str(folder)


async def fetch_node_files(request: web.Request) -> NodeFiles:
    """GET /api/p2p/v1/node/files"""
    farm = request.app[FARM]
    transfers, now_s = farm.transfers, clock.steady_s()
    share = await transfers.disk_cache.share()
    retained = await transfers.disk_cache.retained_jobs()
    jobs = {entry.job: await farm.reads.job(entry.job) for entry in retained}
    return NodeFiles(
        used_bytes=share.used_bytes,
        quota_bytes=share.quota_bytes,
        free_bytes=share.free_bytes,
        kept=[
            KeptForJob(
                job_id=format_id(entry.job),
                name=job.spec.name,
                inputs_bytes=entry.inputs_bytes,
                results_bytes=entry.results_bytes,
                spare=entry.is_releasable,
            )
            for entry in retained
            if (job := jobs[entry.job]) is not None
        ],
        coming_bytes=transfers.downloader.incoming.left_bytes,
        coming_bytes_per_s=transfers.downloader.incoming.rate.per_s(now_s),
        going_bytes_per_s=transfers.uploads.rate.per_s(now_s),
        trouble=transfers.problem or UNSET,
    )


async def forget_lost_folder(request: web.Request) -> None:
    """DELETE /api/p2p/v1/jobs/{job_id}/lost-folder"""
    require_local_user(request)
    await request.app[FARM].transfers.delivery.forget_lost_folder(job_in_path(request))


async def report_file_locations(request: web.Request) -> None:
    """POST /api/p2p/v1/holdings"""
    report = await read_record(request, Holdings, "list of files")
    if (node := parse_id(report.node)) is None:
        raise BadBody("The `node` must be the node's id, a UUID.")
    if node != entry_node_of(request):
        raise NotAllowed(
            "A node can only report its own files.", remedy="Send the report to that node."
        )
    held = tuple(parse_held(location) for location in report.held)
    await request.app[FARM].manager.output_tracking.record_locations(
        NodeId(node), held, request_id(request)
    )
