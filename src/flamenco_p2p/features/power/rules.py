"""Decide whether a machine may sleep or shut down. Reasons complete "it stays on for now: …"."""

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from flamenco_p2p.farm.cluster import Contact, NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.power import PowerState, WhenDone, down_text
from flamenco_p2p.rules.jobs.job_sets import ARRIVAL_MS
from flamenco_p2p.rules.workers.machine_use import Presence

FETCHED_WITHIN_MS: Final = 15 * 60_000
_BLENDER_IS_OPEN: Final = "no shutdown: Blender is open, and may have unsaved work"
VERBS: Final = {
    WhenDone.STAY_ON: "stays on",
    WhenDone.SLEEP: "sleeps",
    WhenDone.SHUT_DOWN: "shuts down",
}


def action_of(setting: WhenDone, once: WhenDone, *, was_woken: bool) -> WhenDone:
    chosen = setting if once is WhenDone.AUTO else once
    if chosen is WhenDone.AUTO:
        return WhenDone.SLEEP if was_woken else WhenDone.STAY_ON
    return chosen


def plan_text(
    action: WhenDone, state: PowerState, why: str, *, is_due: bool, spares: bool = False
) -> str:
    """`spares`: it sleeps instead of shutting down."""
    if state is PowerState.REFUSED:
        return f"has stayed on: {why}"
    if action is WhenDone.STAY_ON:
        return ""
    if not is_due:
        return f"{VERBS[action]} when the next queue is done"
    if spares:
        return f"{plan_text(WhenDone.SLEEP, state, '', is_due=True)} ({_BLENDER_IS_OPEN})"
    if state is PowerState.DOWN:
        return f"is {down_text(action)}"
    if state is PowerState.WARNING:
        return f"{VERBS[action]} within a minute, as the queue is done"
    return f"stays on for now: {why}" if why else f"{VERBS[action]} when the queue is done"


def person_reason(presence: Presence, away_after_s: float) -> tuple[str, bool]:
    """Return why a person may need a machine, and whether one has just used it."""
    if presence.idle_s is None:
        return f"somebody may be using it ({presence.unknown})", False
    if presence.idle_s < away_after_s:
        return "somebody uses it", True
    return presence.occupied_by and f"it is in use ({presence.occupied_by})", False


def staying_nodes(own: NodeView, others: Sequence[NodeView]) -> set[NodeId]:
    """Return the machines on which this one can rely.

    Of those that warn at the same time, the first by `_rank` stays on if one of them must.
    """
    return {
        one.id
        for one in others
        if one.responds and not one.temporary and not one.power.is_down
        if not one.power.is_leaving or _rank(one) < _rank(own)
    }


def _rank(node: NodeView) -> tuple[bool, NodeId]:
    return node.power.action is WhenDone.SLEEP, node.id  # no machine relies on one that needs it


def waking_reason(
    own: NodeView, others: Sequence[NodeView], networks: Mapping[NodeId, set[str]],
    with_workers: Collection[NodeId | None],
) -> str:  # fmt: skip
    """Name a sleeping machine that only this one can wake: calls do not leave their network."""
    staying = staying_nodes(own, others)
    for one in others:
        if one.power.is_leaving and one.power.action is WhenDone.SLEEP and one.id in with_workers:
            wakers = {node for node in (own.id, *staying) if networks[node] & networks[one.id]}
            if wakers == {own.id}:
                return f"it is the last machine that can wake “{one.name}”"
    return ""


def set_reason(sets: Sequence[Sequence[Job]], now_ms: int) -> str:
    """Name a set whose first jobs were done before the others have arrived."""
    for jobs in sets:
        whole = jobs[-1].spec.in_set
        if whole and len(jobs) < whole.size and now_ms - jobs[-1].created_ms < ARRIVAL_MS:
            return f"more jobs of “{whole.name}” are expected"
    return ""


def is_awaited(job: Job, now_ms: int) -> bool:
    """The farm never learns that results were fetched, so these get some time instead."""
    has_receiver = job.spec.checkout is not None and job.spec.checkout.submitting_node is not None
    return not job.is_deleted and (has_receiver or now_ms - job.updated_ms < FETCHED_WITHIN_MS)


def holds_up_delivery(
    own: NodeView, others: Sequence[NodeView], receiver: NodeId | None, holders: Collection[NodeId]
) -> bool:
    """Return whether undelivered results need this machine. One copy awaits an absent receiver."""
    # In a large farm, most members have no connection with each other.
    on = {own.id, *(one.id for one in others if one.responds or one.contact is Contact.UNKNOWN)}
    if receiver == own.id:
        return not on.isdisjoint(holders)
    return own.id in holders and (receiver in on or staying_nodes(own, others).isdisjoint(holders))
