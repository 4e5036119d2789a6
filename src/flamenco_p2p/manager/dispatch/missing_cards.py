"""Lets processors render scenes for graphics cards if no machine of the farm has a card.

Blender alone does the same. If any machine has one, on or off, the job waits for it: people may
prefer that to a slow processor.
"""

from __future__ import annotations

from contextlib import suppress

from msgspec import UNSET, structs

from flamenco_p2p.farm.devices import CPU_ALLOWED, DeviceNeed
from flamenco_p2p.farm.errors import Conflict, Unknown
from flamenco_p2p.farm.job_decisions import AddDeviceNeed
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.proposer import Proposer
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.rules.jobs.scheduling import is_schedulable
from flamenco_p2p.store.database import DEVICE_NEEDS
from flamenco_p2p.store.reads.farm import FarmReads


async def allow_processors(proposer: Proposer, reads: FarmReads, live_state: LiveState) -> None:
    """Allow them for the jobs that would wait for a card that nobody has."""
    waiting = {
        job.id: job.spec.device
        for job in live_state.jobs.values()
        if job.spec.device.gpu and not job.spec.device.cpu_allowed and is_schedulable(job)
    }
    unmet = {need for need in set(waiting.values()) if _has_no_card(live_state, need)}
    if unmet and await reads.level() >= DEVICE_NEEDS:
        for job in (job for job, need in waiting.items() if need in unmet):
            with suppress(Conflict, Unknown):  # the job has changed; the next round looks again
                await proposer.propose(AddDeviceNeed(job=job, device=CPU_ALLOWED))


def with_processors(job: Job, live_state: LiveState) -> Job:
    """Return a job as the next round of `allow_processors` leaves it."""
    need = job.spec.device
    if need.gpu and _has_no_card(live_state, need):
        return job.with_device(structs.replace(need, cpu_allowed=True))
    return job


def _has_no_card(live_state: LiveState, need: DeviceNeed) -> bool:
    """Return whether all machines have told their cards, and none has one for such a scene."""
    blenders = [one for worker in live_state.workers.values() for one in worker.blenders]
    return bool(blenders) and all(
        one.devices is not UNSET and not one.devices.capable_cards(need) for one in blenders
    )
