"""Word a job's progress, and make views for the jobs of nodes before 0.3, which send no views."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any, Final

Json = Mapping[str, Any]

KINDS: Final = {
    "rendering": "works", "pausing": "paused", "canceling": "over", "waiting": "waits",
    "being submitted": "waits", "to approve": "paused", "paused": "paused", "failed": "fails",
    "canceled": "over", "partly done": "done", "done": "done",
}  # fmt: skip
"""Maps each job state to its kind. A set has the first of these states that any of its jobs has."""

ALMOST_FULL: Final = 0.95
"""A job's bar is at most this full until its results have arrived, so people still see a gap."""

_STATES_IN_0_1_0: Final = {"active": "rendering", "queued": "waiting", "completed": "done"}
# In version 0.1.0, the activity text of a job that waits for approval begins with these words.
_TO_APPROVE_IN_0_1_0: Final = "Its test frames are there"


def state_rank(state: str) -> int:
    return [*KINDS].index(state) if state in KINDS else 0


def states_text(states: Sequence[str], size: int) -> str:
    """Return "9 done, 2 failed, 1 missing". A missing job was not submitted, or is deleted."""
    counts = Counter(states)
    parts = [f"{counts[state]} {state}" for state in sorted(counts, key=state_rank)[::-1]]
    return ", ".join([*parts, f"{size - len(states)} missing"] if size > len(states) else parts)


def progress_text(done: int, total: int, noun: str, failures: str, state: str) -> str:
    """Return "102 of 120 frames, 2 failed", or "120 frames" when the job is done."""
    count = f"{total:,} {noun}{'s' * (total != 1)}" if noun else f"{total:,}"
    if state == "done":
        return count
    is_idle = state in ("waiting", "paused")
    # All frames may be done while later steps, such as the preview video, still wait.
    rest = "later steps remain" if noun and is_idle and done == total > 0 else ""
    return ", ".join(filter(None, (f"{done:,} of {count}", failures or rest)))


def view_of(job: Json) -> Json:
    """Return the view of a job from the API's JSON, making one if the node has sent none."""
    if job.get("view"):
        return dict(job["view"])
    status, summary = str(job.get("status") or ""), job.get("summary") or {}
    if not summary.get("state"):
        summary = {
            "state": _STATES_IN_0_1_0.get(status, status), "noun": "step",
            "done": job.get("steps_completed"), "total": job.get("steps_total"),
            "needs_attention": status == "failed",
        }  # fmt: skip
        if status == "paused" and str(job.get("activity")).startswith(_TO_APPROVE_IN_0_1_0):
            summary["state"] = "to approve"
    deadline, repair = summary.get("deadline") or {}, summary.get("repair")
    texts = [
        ("failure", "error", summary.get("reason") or summary.get("failure")),
        ("waiting", "error" if summary.get("is_held_up") else "info", summary.get("waits_for")),
        ("deadline", "info", deadline.get("sentence")),
        *(("remark", "warning", one) for one in job.get("remarks") or ()),
        *(("submission", "warning", one) for one in job.get("warnings") or ()),
    ]
    notices = [
        {"topic": topic, "severity": severity, "line": text, "details": text}
        for topic, severity, text in texts
        if text
    ]
    action = {"kind": "retry", "label": "Try again"} if summary.get("can_retry") else None
    if repair:
        action = {"kind": "repair", "label": repair["label"], "value": repair["kind"]}
    elif summary.get("is_held_up"):
        action = {"kind": "continue", "label": "Continue anyway"}
    return _with_progress({**summary, "status": status, "action": action, "notices": notices})


def set_view_of(jobs: Sequence[Json]) -> Json:
    """Return the view of a set, given its jobs as the API lists them."""
    if jobs[0].get("set_view"):
        return dict(jobs[0]["set_view"])
    views = [view_of(job) for job in jobs]
    lead = min(views, key=lambda view: state_rank(view["state"]))
    states, total = [view["state"] for view in views], jobs[0]["set"]["size"]
    done = states.count("done")
    state = "partly done" if lead["state"] == "done" and done < total else lead["state"]
    counts = {"done": done, "total": total, "noun": "job", "states": states_text(states, total)}
    plain = {"status": lead["status"], "needs_attention": lead.get("needs_attention", False)}
    return _with_progress({**plain, **counts, "state": state})


def _with_progress(view: Json) -> Json:
    done, total = int(view.get("done") or 0), int(view.get("total") or 0)
    noun, failures = view.get("noun") or "frame", view.get("failures") or ""
    return {**view, "progress": progress_text(done, total, noun, failures, view["state"])}
