"""Derive a worker's status after each event.

event              status     request
register           ""         none
sign on            starting   kept
reports S          S          fulfilled if it was for S, else kept
signs off          offline    offline/restart: fulfilled; if none is left and the worker was
                              awake or asleep, that is requested for its return
falls silent       error      offline/restart: dropped; others are kept until it returns
is back            awake when it asks for a task, asleep when it asks for its status
people request S   unchanged  S; the worker is only told if it has another status
"""

from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import StatusRequest


def request_after_report(status: W, request: StatusRequest | None) -> StatusRequest | None:
    if request is None or request.status is status:
        return None
    return None if status is W.ERROR and request.status in (W.OFFLINE, W.RESTART) else request


def request_after_sign_off(before: W, request: StatusRequest | None) -> StatusRequest | None:
    """Return the status request that a worker which signs off will find when it signs on again."""
    if request is not None and request.status not in (W.OFFLINE, W.RESTART):
        return request
    return StatusRequest(status=before) if before in (W.AWAKE, W.ASLEEP) else None


def request_after_change(status: W, request: StatusRequest) -> StatusRequest | None:
    return None if request.status is status else request


def loses_tasks(now: W) -> bool:
    """Return whether a worker that reports this status loses its tasks.

    Its previous status does not matter: a worker that crashed while awake returns through
    `starting`, still with its task, and may then have to sleep.
    """
    return now is not W.AWAKE


def status_at_sign_on(request: StatusRequest | None, scheduled: W) -> W:
    return request.status if request is not None else scheduled


def can_be_requested(status: W, requested: W) -> bool:
    return requested in (W.AWAKE, W.ASLEEP, W.OFFLINE, W.RESTART) or requested is status
