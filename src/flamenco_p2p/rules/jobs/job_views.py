"""Make the view of a job from facts: its progress, its notices, and the one next action."""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from typing import Any, Final

from msgspec import Struct, json
from msgspec.structs import replace

from flamenco_p2p.common.jobs.progress import ALMOST_FULL, KINDS, progress_text
from flamenco_p2p.common.jobs.scene_warnings import (
    GPU_DENOISING_KIND,
    GPU_DENOISING_OVERRIDE,
    is_solved,
)
from flamenco_p2p.common.notices import Notice, said, words
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.notices.errors import SCRIPT, SCRIPT_TO_RUN
from flamenco_p2p.common.notices.warnings import PROCESSOR_DENOISES
from flamenco_p2p.common.text import count_noun, end_sentence
from flamenco_p2p.farm.holds import HoldSummary
from flamenco_p2p.farm.ids import WorkerId, format_id
from flamenco_p2p.farm.job_reports import (
    Code,
    EarlierResults,
    ErrorGroup,
    JobState,
    JobSummary,
    Reason,
    Repair,
    WorkerCode,
    WorkerEligibility,
)
from flamenco_p2p.farm.job_views import (
    Action,
    ActionKind,
    JobNotice,
    JobView,
    KeptMachine,
    NamedJob,
    Severity,
    Topic,
)
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.kept import KeptFrames
from flamenco_p2p.farm.kept_scenes import SceneReport
from flamenco_p2p.farm.stalls import AwaitedTransfers
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.errors import ADDON_ERRORS, cause_in, needs_new_file, remedy_for, unrepeated
from flamenco_p2p.rules.frames.kept import kept_notice
from flamenco_p2p.rules.frames.raw_passes import count_rendered_instead
from flamenco_p2p.rules.jobs.awaited_transfers import (
    delivered_summary,
    late_results_notice,
    stalled_machines_notice,
)
from flamenco_p2p.rules.jobs.final_video import JobVideos, is_last_task, is_made, is_offered
from flamenco_p2p.rules.jobs.job_summary import stop_text
from flamenco_p2p.rules.jobs.repairs import first_sentence, is_copy_settled
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, SCHEDULABLE
from flamenco_p2p.rules.jobs.worker_eligibility import PERMANENT_OBSTACLES
from flamenco_p2p.rules.plan.kept_scenes import kept_scene_notice

MAX_PRIORITY: Final = 100
# A repair would resume a paused or canceled job, so it is not offered for those.
_MAY_REPAIR: Final = (*SCHEDULABLE, JobStatus.FAILED)
_USUAL: Final = {WorkerCode.OFFLINE, WorkerCode.BUSY, WorkerCode.RUNNING, WorkerCode.FREE}
_NAMED_IF_IN_USE: Final = {WorkerCode.IN_USE, WorkerCode.OFFLINE, WorkerCode.ASLEEP}
_QUOTING_PYTHON: Final = (SCRIPT, SCRIPT_TO_RUN, *ADDON_ERRORS)
_SETTLED: Final = (
    codes.KEPT,
    codes.FINISHED_AGAIN,
    codes.RENDERED_INSTEAD,
    codes.FINAL_VIDEO,
)  # These notices need no reaction, so their buttons are never offered as a job's next action.
_WAYS_OUT: Final = {
    Code.HELD_UP: Action(ActionKind.CONTINUE, "Continue anyway"),
    Code.AFTER: Action(ActionKind.START_NOW, "Start now"),
    Code.NOT_BEFORE: Action(ActionKind.START_NOW, "Start now"),
    Code.FARM_PAUSED: Action(ActionKind.RESUME_FARM, "Resume farm"),
    Code.PAUSED: Action(ActionKind.RESUME, "Resume"),
}
_USUAL_ACTIONS: Final = {
    **dict.fromkeys((JobState.RENDERING, JobState.WAITING), Action(ActionKind.PAUSE, "Pause")),
    **dict.fromkeys((JobState.PAUSING, JobState.PAUSED), _WAYS_OUT[Code.PAUSED]),
    **dict.fromkeys(
        (JobState.DONE, JobState.PARTLY_DONE), Action(ActionKind.OPEN_FOLDER, "Open folder")
    ),
    JobState.CANCELED: Action(ActionKind.REQUEUE, "Requeue"),
    JobState.FAILED: Action(ActionKind.RENDER_AGAIN, "Render all from the present scene"),
}


class JobFacts(Struct, frozen=True, kw_only=True):
    """Everything that is known about a job, from which its view is made.

    Lists of jobs and events fill in only the first six fields, which need no database reads.
    """

    job: Job
    summary: JobSummary
    reasons: Sequence[Reason] = ()
    # True if a machine works on the job, or did a moment ago, even if the job has ended.
    had_machine: bool = False
    transfers: AwaitedTransfers = AwaitedTransfers()
    undelivered: int = 0  # The number of undelivered files; lists count only late ones.
    # Each item has a group of errors, a text about the tasks that have failed for good with these
    # errors, and a repair.
    errors: Sequence[tuple[ErrorGroup, str, Repair | None]] = ()
    is_failing: bool = False  # True if the job's last attempts have all failed.
    # The number of frames for which Blender is first evaluating earlier frames.
    evaluating: int = 0
    compiling: Mapping[str, str] = {}  # What Blender is compiling, by the name of its machine.
    warnings: Sequence[Notice] | None = None  # With None, only the number of warnings is shown.
    remarks: Sequence[Notice] = ()
    holds: HoldSummary | None = None
    kept_scene: SceneReport | None = None
    kept: KeptFrames | None = None
    finished_again: int = 0  # The number of frames that are made from raw passes, without a render.
    videos: JobVideos = JobVideos()
    earlier_results: EarlierResults | None = None
    delivery: Notice | None = None
    # True if a job that this one waits for, even indirectly, has failed or was canceled.
    follows_failure: bool = False
    held_up: tuple[NamedJob, ...] = ()
    awake: Set[WorkerId] = frozenset()
    top_priority: int = MAX_PRIORITY  # The highest priority in the queue.

    @property
    def delivered(self) -> JobSummary | None:
        """The job's summary counting only delivered results; None unless it would look finished."""
        return delivered_summary(self.summary, self.transfers.results)

    @property
    def shown_state(self) -> JobState:
        return (self.delivered or self.summary).state


def job_view(facts: JobFacts) -> JobView:
    job, summary = facts.job, facts.summary
    notices = (*_waiting(facts), *_failures(facts), *_prospects(facts), *_results(facts))
    urging = (one for one in notices if one.code not in _SETTLED)
    actions = [*_retry(facts), *(one for notice in urging for one in notice.actions)]
    share = summary.done / max(1, summary.total)
    view = counted_view(job.status, summary, share, notices, next_action(actions))
    if is_offered(job, facts.videos):
        view = replace(view, offers=(Action(ActionKind.MAKE_FINAL_VIDEO, "Make final video"),))
    if delivered := facts.delivered:
        view = _with_delivered_counts(view, delivered)
    return replace(view, undelivered=facts.undelivered) if facts.undelivered else view


def _with_delivered_counts(view: JobView, delivered: JobSummary) -> JobView:
    done, total, state = delivered.done, delivered.total, delivered.state
    progress = f"{done:,} of {count_noun(total, delivered.noun)} delivered"
    return replace(
        view,
        state=state,
        kind=KINDS[state],
        done=done,
        share=round(min(done / max(1, total), ALMOST_FULL), 4),
        progress=", ".join(filter(None, (progress, delivered.failures))),
        short_progress=f"{done:,} of {total:,}",
    )


def counted_view(
    status: JobStatus, summary: JobSummary, share: float, notices: tuple[JobNotice, ...],
    action: Action | None,
) -> JobView:  # fmt: skip
    """Return a view with the state and the counts of a job's summary, or of a set's."""
    state, done, total, noun = summary.state, summary.done, summary.total, summary.noun
    short_noun = "" if noun == "frame" and state is not JobState.DONE else noun
    return JobView(
        status=status, state=state, kind=KINDS[state], share=round(share, 4),
        progress=progress_text(done, total, noun, summary.failures, state),
        short_progress=progress_text(done, total, short_noun, summary.failures, state),
        done=done, total=total, noun=noun, machines=summary.machines, failures=summary.failures,
        needs_attention=summary.needs_attention, action=action, notices=notices,
        main=action or _USUAL_ACTIONS.get(state),
    )  # fmt: skip


def next_action(actions: Iterable[Action]) -> Action | None:
    return min(actions, key=lambda action: [*ActionKind].index(action.kind), default=None)


def shown(
    notice: Notice, topic: Topic, severity: Severity, *actions: Action, **more: Any
) -> JobNotice:
    """Return a notice with its texts and its buttons, as a job's view shows it.

    `more` sets further fields of the result, or replaces words from the table of notices.
    """
    fields = words(notice)._asdict() | more
    return JobNotice(code=notice.code, topic=topic, severity=severity, actions=actions, **fields)


def _retry(facts: JobFacts) -> Iterator[Action]:
    job, summary = facts.job, facts.summary
    errors = [group.example.error for group, failed, _ in facts.errors if failed]
    if job.spec.checkout and errors and all(map(needs_new_file, errors)):
        return  # A retry would use the job's copy of the file, and fail again.
    if summary.can_retry and job.status not in _MAY_REPAIR:
        yield Action(ActionKind.REQUEUE, "Requeue")
    elif summary.can_retry:
        frames = f": {count_noun(summary.failed_frames, 'frame')}" if summary.failed_frames else ""
        yield Action(ActionKind.RETRY, f"Try again{frames}")


def _failures(facts: JobFacts) -> Iterator[JobNotice]:
    """Yield one notice for each cause of failure. An offered repair replaces longer advice."""
    job, summary, error = facts.job, facts.summary, facts.job.error or Notice()
    is_stopped = bool(summary.reason) and summary.repair is None
    names_frames = any(failed for _, failed, _ in facts.errors)

    def failure(error: Notice, details: str, remedy: str, repair: Repair | None) -> JobNotice:
        line = words(error).line if error.code in _QUOTING_PYTHON else first_sentence(error)
        remedy = "" if is_copy_settled(error, job) else remedy
        return shown(
            error, Topic.FAILURE, Severity.ERROR, *(_repairs(repair) or _retry(facts)),
            line=end_sentence(line) or details, details=details,
            remedy="" if repair and repair.replaces_remedy else remedy,
        )  # fmt: skip

    if is_stopped:
        yield failure(error, stop_text(job), remedy_for(error), None)
    elif summary.failure and job.status is JobStatus.FAILED and not names_frames:
        yield failure(error, summary.failure, remedy_for(error), summary.repair)
    for group, failed, repair in facts.errors:
        own = group.example.error
        if failed and not (is_stopped and cause_in(own) == cause_in(error)):
            yield failure(own, failed, group.remedy, repair if job.status in _MAY_REPAIR else None)
        elif facts.is_failing and not (failed or group.is_consequence):
            notice = Notice(codes.TRIED_AGAIN, {"error": first_sentence(own)})
            yield shown(notice, Topic.FAILURE, Severity.WARNING)


def _repairs(repair: Repair | None) -> list[Action]:
    return [Action(ActionKind.REPAIR, repair.label, repair.kind)] if repair else []


def _waiting(facts: JobFacts) -> Iterator[JobNotice]:
    summary = facts.summary
    reasons, is_rendering = facts.reasons, summary.state is JobState.RENDERING
    if summary.state is JobState.WAITING and summary.repair:
        notice = said(summary.failure, codes.UNRENDERABLE)
        yield shown(notice, Topic.FAILURE, Severity.ERROR, *_repairs(summary.repair))
        # Reasons that list workers are dropped, as the notice above says why none can render.
        reasons = [one for one in reasons if not one.workers]
    if stalled := facts.transfers.machines:
        yield shown(stalled_machines_notice(stalled), Topic.WAITING, Severity.INFO)
        reasons = [one for one in reasons if one.code is not Code.NO_FILES]
    for reason in reasons:
        if reason.code not in codes.WAITING or _is_usual(reason, is_rendering=is_rendering):
            continue
        code, actions = codes.WAITING[reason.code], _ways_out(facts, reason)
        if reason.code is Code.PAUSED and summary.state is JobState.APPROVAL:
            code, actions = codes.TO_APPROVE, [Action(ActionKind.APPROVE, "Render all")]
        severity = Severity.ERROR if reason.code is Code.HELD_UP else Severity.INFO
        if facts.follows_failure and reason.code in (Code.AFTER, Code.NOT_BEFORE):
            severity = Severity.WARNING
        if reason.code in (Code.SOON, Code.DEPENDENCIES) or (
            is_rendering and reason.code in (Code.BUSY, Code.LIMIT)
        ):
            severity = Severity.DETAIL
        machines = _unexplained_machines(reason, is_rendering=is_rendering)
        notice = said(reason.sentence, code)
        yield shown(
            notice, Topic.WAITING, severity, *actions, remedy=reason.remedy, machines=machines
        )


def _is_usual(reason: Reason, *, is_rendering: bool) -> bool:
    """Return whether a reason only says that the job goes on as fast as it can."""
    obstacles = {one.code for one in reason.workers}
    if reason.code is Code.RUNNING:
        return WorkerCode.OFFLINE not in obstacles and obstacles != {WorkerCode.IN_USE}
    is_plain = obstacles <= _USUAL if obstacles else reason.code is Code.DEPENDENCIES
    return is_rendering and is_plain


def _unexplained_machines(reason: Reason, *, is_rendering: bool) -> tuple[KeptMachine, ...]:
    left_out = _USUAL if is_rendering else set()
    if reason.code is Code.IN_USE:
        left_out = left_out | _NAMED_IF_IN_USE
    kept = [one for one in reason.workers if one.code not in left_out]
    all_lack_it = {PERMANENT_OBSTACLES.get(one.code) for one in kept} == {reason.code}
    if all_lack_it or reason.code in (Code.BUSY, Code.RUNNING):
        return ()
    return tuple(KeptMachine(format_id(one.id), one.name, one.sentence) for one in kept)


def _ways_out(facts: JobFacts, reason: Reason) -> list[Action]:
    job, code = facts.job, reason.code

    def kept_by(obstacle: WorkerCode) -> list[WorkerEligibility]:
        return [one for one in reason.workers if one.code is obstacle]

    actions = [_WAYS_OUT[code]] if code in _WAYS_OUT else []
    if code is Code.NOT_AWAKE and (asleep := kept_by(WorkerCode.ASLEEP)):
        actions.append(_for_machines(ActionKind.WAKE, "Wake", asleep))
    if code is Code.NO_TAG:
        # A deleted tag is None, and cannot be given to a machine.
        if job.spec.worker_tag is not None:
            first = min(kept_by(WorkerCode.TAG), key=lambda one: one.id not in facts.awake)
            actions.append(_for_machines(ActionKind.TAG_MACHINE, "Tag", [first]))
        actions.append(Action(ActionKind.REMOVE_TAG, "Allow all machines"))
    if kept_by(WorkerCode.DEVICE) and not (job.spec.device.cpu_allowed or facts.summary.machines):
        label = "Render on CPUs" if job.spec.overridden_device.wants_card else "Try anyway"
        actions.append(Action(ActionKind.ALLOW_CPU, label))
    is_behind = code is Code.BUSY and reason.remedy and job.status is JobStatus.QUEUED
    if is_behind and facts.top_priority < MAX_PRIORITY:
        actions.append(Action(ActionKind.SET_PRIORITY, "Render next", str(facts.top_priority + 1)))
    return actions


def _for_machines(kind: ActionKind, verb: str, some: Sequence[WorkerEligibility]) -> Action:
    whom = f"{len(some)} machines" if some[1:] else some[0].name
    return Action(kind, f"{verb} {whom}", workers=tuple(format_id(one.id) for one in some))


def _preparations(facts: JobFacts) -> Iterator[JobNotice]:
    """Yield what the job's Blenders do before they can render their frames."""
    for what, code in codes.COMPILING.items():
        if names := sorted(name for name, one in facts.compiling.items() if one == what):
            notice = Notice(code, {"machines": ", ".join(names)})
            yield shown(notice, Topic.WAITING, Severity.INFO)
    if count := facts.evaluating:
        frames = "a frame" if count == 1 else f"{count} frames"
        yield shown(Notice(codes.EVALUATING, {"frames": frames}), Topic.OTHER, Severity.INFO)


def _prospects(facts: JobFacts) -> Iterator[JobNotice]:
    summary = facts.summary
    yield from _preparations(facts)
    has_frames = summary.state is JobState.RENDERING and 0 < summary.total <= summary.done
    if has_frames and json.decode(facts.job.spec.settings).get("fps"):
        is_final = is_last_task(facts.job, facts.videos)
        code = codes.MAKING_FINAL_VIDEO if is_final else codes.MAKING_VIDEO
        yield shown(Notice(code), Topic.OTHER, Severity.INFO)
    if summary.holds_up:
        notice = said(summary.holds_up, codes.HOLDS_UP)
        yield shown(notice, Topic.OTHER, Severity.INFO, jobs=facts.held_up)
    if (due := summary.deadline) and due.state.needs_attention:
        action = Action(ActionKind.REMOVE_DEADLINE, "Remove deadline")
        if due.offered:
            label = f"Use {count_noun(due.offered, 'sample')}"
            action = Action(ActionKind.ACCEPT_SAMPLES, label, str(due.offered))
        notice = said(due.sentence, codes.BEHIND_SCHEDULE)
        yield shown(notice, Topic.DEADLINE, Severity.WARNING, action)
    elif due:
        yield shown(said(due.sentence, codes.DEADLINE), Topic.DEADLINE, Severity.INFO)
    if _denoises_on_processor(facts.job):
        yield _gpu_denoising_offer(has_ended=facts.job.status in ENDED_STATUSES)


def _denoises_on_processor(job: Job) -> bool:
    """Return whether the processor denoises for a card, and no override has decided about that."""
    is_found = any(one.code == PROCESSOR_DENOISES for one in job.warnings)
    return is_found and not is_solved(GPU_DENOISING_KIND, overridden=job.spec.overrides)


def _gpu_denoising_offer(*, has_ended: bool) -> JobNotice:
    """A card denoises slightly differently, so the farm only offers this."""
    name = "Denoise on GPU"
    sentence = f"With {name}, frames are faster, with very slightly different pixels."
    notice = said(sentence, codes.SPEED_UP_LATER if has_ended else codes.SPEED_UP)
    notice = notice.with_values(setting=name, place="Sampling > Render > Denoise")
    switch = () if has_ended else (Action(ActionKind.SWITCH_ON, name, GPU_DENOISING_OVERRIDE),)
    return shown(notice, Topic.SPEED_UP, Severity.INFO, *switch)


def _delivery(facts: JobFacts) -> Iterator[JobNotice]:
    late, delivery = facts.transfers.results, facts.delivery
    if late and (late.holders or (facts.delivered and delivery is None)):
        yield shown(late_results_notice(facts.job.id, late), Topic.DELIVERY, Severity.ERROR)
    if delivery is not None:
        is_usual = delivery.code == codes.UNDELIVERED
        yield shown(delivery, Topic.DELIVERY, Severity.DETAIL if is_usual else Severity.ERROR)


def _results(facts: JobFacts) -> Iterator[JobNotice]:
    yield from _delivery(facts)
    if is_made(facts.videos.final) and facts.job.status is JobStatus.COMPLETED:
        anew = Action(ActionKind.MAKE_FINAL_VIDEO, "Make final video again")
        yield shown(Notice(codes.FINAL_VIDEO), Topic.OTHER, Severity.INFO, anew)
    if kept := facts.kept:
        too = Action(ActionKind.RENDER_FRAMES, "Re-render the kept frames", kept.frames)
        offers = [] if facts.job.status is JobStatus.CANCELED else [too]
        yield shown(kept_notice(kept), Topic.OTHER, Severity.INFO, *offers)
    if facts.finished_again:
        notice = Notice(codes.FINISHED_AGAIN, {"frames": count_noun(facts.finished_again, "frame")})
        yield shown(notice, Topic.OTHER, Severity.INFO)
    if rendered := count_rendered_instead(facts.job, facts.finished_again):
        notice = Notice(codes.RENDERED_INSTEAD, {"frames": count_noun(rendered, "frame")})
        yield shown(notice, Topic.OTHER, Severity.INFO)
    if facts.holds:
        yield shown(said(facts.holds.sentence, codes.HOLDS), Topic.OTHER, Severity.INFO)
    if facts.kept_scene and facts.kept_scene.frames:
        yield shown(kept_scene_notice(facts.kept_scene), Topic.OTHER, Severity.INFO)
    if earlier := facts.earlier_results:
        again = Action(ActionKind.RENDER_FRAMES, "Re-render the earlier frames", earlier.frames)
        actions = [again] if earlier.frames and facts.job.status is not JobStatus.CANCELED else []
        notice = said(earlier.sentence, codes.EARLIER_RESULTS)
        yield shown(notice, Topic.OTHER, Severity.INFO, *actions)
    warnings = facts.warnings
    remarks = unrepeated(facts.remarks, warnings or ())
    yield from (shown(one, Topic.REMARK, Severity.WARNING) for one in remarks)
    if warnings is None and (count := facts.summary.warnings):
        warnings = [Notice(codes.WARNINGS, {"warnings": count_noun(count, "warning")})]
    # That the processor denoises is shown as an offer instead.
    faults = (one for one in warnings or () if one.code != PROCESSOR_DENOISES)
    yield from (shown(one, Topic.SUBMISSION, Severity.WARNING) for one in faults)
