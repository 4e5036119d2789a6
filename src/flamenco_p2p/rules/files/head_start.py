"""Decide which machines get a job's files while the job is still being submitted.

Only a machine that would begin the job at once gains by that. A busy one fetches the files of its
next job anyway.
"""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.ids import TagId
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Availability, Takes, Worker
from flamenco_p2p.rules.jobs.blender_needs import any_fits, platform_fits
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE

MIN_BYTES: Final = 16 * 1024 * 1024  # smaller projects are stored before a download could begin
MOST_EARLY_BLENDERS: Final = 16  # the frames are not known yet; there may be only one


class ExpectedJob(Struct, frozen=True, kw_only=True):
    """What is known about a job before it exists. `tasks`: how many it has; None: unknown."""

    size_bytes: int
    tasks: int | None = None
    tag: TagId | None = None
    blender: BlenderNeed | None = None
    device: DeviceNeed = NO_DEVICE_NEED


def would_render(job: ExpectedJob, worker: Worker, availability: Availability) -> bool:
    """Return whether a worker without a task would probably get one of this job."""
    return (
        worker.status is WorkerStatus.AWAKE
        and worker.requested is None
        and worker.deleted_ms is None
        and availability.takes is Takes.EVERYTHING
        and worker.can_fetch
        and BLENDER_TASK_TYPE in worker.task_types
        and (job.tag is None or job.tag in worker.tags)
        and platform_fits(job.device, worker.platform)
        and any_fits(job.blender, job.device, worker.blenders)
    )
