"""Decide for which jobs a machine lacks a Blender, and which one of a neighbour it copies."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec import structs

from flamenco_p2p.farm.devices import NO_DEVICE_NEED, RenderDevices
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.software import PortableProgram
from flamenco_p2p.farm.workers import InstalledBlender, Worker
from flamenco_p2p.rules.jobs.blender_needs import blender_fits, platform_fits
from flamenco_p2p.rules.jobs.scheduling import is_schedulable, job_sort_key, opens_file

NOEXEC_REMEDY = (
    "Mount that disk with `exec`, or move the data folder to another disk (--data-dir), and "
    "restart the node; or install Blender on that machine."
)


def jobs_for(worker: Worker, jobs: Iterable[Job]) -> list[Job]:
    """Return the waiting jobs that a worker could render with the right Blender, in their order."""
    suitable = (
        job
        for job in jobs
        if job.tally.ready
        and is_schedulable(job)
        and opens_file(job)
        and job.spec.worker_tag in (None, *worker.tags)
        and platform_fits(job.spec.device, worker.platform)
    )
    return sorted(suitable, key=job_sort_key)


def lacks_blender(job: Job, worker: Worker) -> bool:
    """Return whether another Blender would let a worker render a job.

    It would not if the machine lacks the memory or the graphics card.
    """
    if not worker.blenders:
        return True
    if blender_fits(job.spec, worker.blenders):
        return False
    any_version = structs.replace(job.spec, blender=None)
    hardware = structs.replace(job.spec.device, features=(), unfit=())
    return blender_fits(structs.replace(any_version, device=hardware), worker.blenders)


def best_offer(job: Job, offers: Iterable[PortableProgram]) -> PortableProgram | None:
    """Return the Blender to copy for a job: of the nearest series that fits, the newest one."""
    fitting = [one for one in offers if fits(job, one)]
    if job.spec.blender is None:  # only the newest one surely opens its file
        return max(fitting, key=lambda one: (one.version, one.id), default=None)
    return min(fitting, key=lambda one: (one.version[:2], -one.version[2], one.id), default=None)


def fits(job: Job, program: PortableProgram) -> bool:
    """Return whether a program is a Blender with the version and the features that a job needs."""
    if program.kind != "blender" or len(program.version) != 3:
        return False
    major, minor, patch = program.version
    devices = RenderDevices(missing_features=program.missing_features)
    need = job.spec.device
    software = structs.replace(
        NO_DEVICE_NEED, features=need.features, secondary=need.secondary, unfit=need.unfit
    )
    blender = InstalledBlender(major=major, minor=minor, patch=patch, devices=devices)
    return blender_fits(structs.replace(job.spec, device=software), [blender])
