"""Make the view of a set from the facts of its jobs."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from flamenco_p2p.common.jobs.progress import state_rank, states_text
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.text import count_noun, join_names
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.job_reports import JobState, JobSummary
from flamenco_p2p.farm.job_views import (
    PROBLEMS,
    Action,
    ActionKind,
    JobNotice,
    JobView,
    NamedJob,
    Severity,
    Topic,
)
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.jobs.job_sets import expected_until_ms
from flamenco_p2p.rules.jobs.job_views import JobFacts, counted_view, job_view, next_action, shown

# These actions go to the set itself, so they also affect jobs that arrive later.
_FOR_WHOLE_SET: Final = (ActionKind.APPROVE, ActionKind.RESUME)
_WITHOUT_RESULTS: Final = (JobState.FAILED, JobState.CANCELED)


def leading(members: Sequence[JobFacts]) -> JobFacts:
    """Return the job that gives a set its state; of several such jobs, the oldest."""
    # A job that only waits for its delivery must not hide a job that is unfinished or has failed.
    return min(
        members, key=lambda one: (state_rank(one.summary.state), state_rank(one.shown_state))
    )


def set_view(members: Sequence[JobFacts], arrived: Sequence[Job], most: int) -> JobView:
    """Return the view of a set of jobs, with at most `most` of their notices.

    `arrived` has the set's jobs including the deleted ones. It is ordered oldest first, as is
    `members`.
    """
    lead, states = leading(members), [one.shown_state for one in members]
    is_next = lead.summary.state is JobState.WAITING and not lead.summary.needs_attention
    if (
        is_next and not lead.transfers.machines and any(one.had_machine for one in members)
    ):  # Between two of its jobs, a set keeps rendering, as a job does between two tasks.
        going_on = replace(lead, summary=replace(lead.summary, state=JobState.RENDERING))
        members, lead = [going_on if one is lead else one for one in members], going_on
    total = max(len(members), lead.job.spec.in_set.size if lead.job.spec.in_set else 0)
    done = states.count(JobState.DONE)
    lost = () if {*states} == {JobState.CANCELED} else _WITHOUT_RESULTS
    failures = ", ".join(f"{states.count(one)} {one}" for one in lost if one in states)
    summary = JobSummary(
        state=JobState.PARTLY_DONE if len(members) == done < total else lead.shown_state,
        done=done, total=total, noun="job", failures=failures,
        machines=sum(one.summary.machines for one in members),
        needs_attention=any(one.summary.needs_attention for one in members),
    )  # fmt: skip
    by_urgency = sorted(members, key=lambda one: not one.summary.needs_attention)
    views = {_named(one.job): job_view(one) for one in by_urgency}
    # For each action, this collects the jobs that offer it.
    takers = defaultdict[tuple[str, str], dict[str, None]](dict)
    for job, view in views.items():
        for one in filter(None, (view.action, *(a for n in view.notices for a in n.actions))):
            takers[one.kind, one.value][job.id] = None

    def for_set(action: Action) -> Action:
        jobs = () if action.kind in _FOR_WHOLE_SET else tuple(takers[action.kind, action.value])
        return replace(
            action,
            jobs=jobs,
            label="Try again" if action.kind is ActionKind.RETRY else action.label,
        )

    notices = [
        replace(one, actions=tuple(map(for_set, one.actions)))
        for one in _merged_notices(views, _named(lead.job))[:most]
    ]
    if missing := total - len(members):
        jobs = f"{count_noun(missing, 'job')} {'is' if missing == 1 else 'are'}"
        notices.append(
            shown(Notice(codes.MISSING_JOBS, {"jobs": jobs}), Topic.OTHER, Severity.INFO)
        )
    action = next_action(view.action for view in views.values() if view.action)
    share = sum(view.share for view in views.values()) / total
    whole = counted_view(
        lead.job.status, summary, share, tuple(notices), action and for_set(action)
    )
    return replace(
        whole,
        main=whole.action or views[_named(lead.job)].main,
        undelivered=sum(one.undelivered for one in members),
        states=states_text(states, total),
        expected_until_ms=expected_until_ms(arrived, total),
    )


def _merged_notices(views: dict[NamedJob, JobView], lead: NamedJob) -> list[JobNotice]:
    """Return all notices of the job `lead` and the problems of all jobs, with equal ones merged."""
    equal = defaultdict[tuple[str, str], dict[NamedJob, JobNotice]](dict)
    for job, view in views.items():
        for one in view.notices:
            if job == lead or one.severity in PROBLEMS:
                equal[one.code, one.details][job] = one
    notices = []
    for by_job in equal.values():
        one, names = next(iter(by_job.values())), join_names([job.name for job in by_job], 3)
        # A plain reason for waiting concerns the whole set, so it names no jobs.
        if one.topic is not Topic.WAITING or one.severity in PROBLEMS:
            who = count_noun(len(by_job), "job") if len(by_job) > 1 else names
            line, details = f"{who}: {one.line}", f"{names}: {one.details}"
            one = replace(one, line=line, details=details, jobs=(*by_job, *one.jobs))
        notices.append(one)
    return sorted(
        notices,
        key=lambda one: (one.severity is not Severity.ERROR, one.topic is not Topic.WAITING),
    )


def _named(job: Job) -> NamedJob:
    labels = job.spec.in_set.labels.values() if job.spec.in_set else ()
    return NamedJob(format_id(job.id), " · ".join(labels) or job.spec.name)
