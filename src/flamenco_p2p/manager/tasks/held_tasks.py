"""Gives tasks that wait at a machine in use to other workers.

A suspended frame goes on when its machine is free again. Another worker would have to render it
from the start. So it waits there for as long as it has been rendered, but not longer: that costs at
most twice the time of the better choice, which nobody can know before.
"""

from __future__ import annotations

from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.farm.proposer import Proposer
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.workers.capable_workers import CapableWorkers


async def hand_on_held_tasks(
    proposer: Proposer, live_state: LiveState, capable_workers: CapableWorkers, now_ms: int
) -> None:
    """Take held tasks from their workers if others are free to run them."""
    for lease in list(live_state.leases.values()):
        held_ms = lease.held_since_ms
        if held_ms is None or now_ms - held_ms < held_ms - lease.started_ms:
            continue
        awake = filter(live_state.is_awake, live_state.workers)
        free = {one for one in awake if not live_state.leases_of(one)}
        try:
            is_wanted = free and free & await capable_workers.untried(lease.task, lease.worker)
        except Unknown:  # its job has just been removed
            continue
        if is_wanted:
            await proposer.propose(
                HandBackTasks(
                    worker=lease.worker, attempt=lease.attempt,
                    activity="Given to another machine, as its own one is in use",
                )
            )  # fmt: skip
