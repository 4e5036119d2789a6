"""Jobs, machines and numbers as short texts for narrow panels."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta

from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.notices.remarks import FAILED_CHECKS, SET_ASIDE
from flamenco_p2p.common.units import size_text

from .answers import NO_CONNECTION, ChangedFrames, Job, Notice, Submission, Worker

MAX_NAMES = 3
MAX_WITH_CARDS = 2  # A line with more machines than this has no room to name their graphics cards.
MAX_WORDS = 10  # A status line in the panel has at most this many words.
_MINUTE = 60


def short_text(*texts: str) -> str:
    """Return the first text that fits into a status line, or else cut the shortest text."""
    parts = [text.removesuffix(".").split() for text in texts if text] or [[]]
    words = next((one for one in parts if len(one) <= MAX_WORDS), min(parts, key=len))
    return " ".join(words[:MAX_WORDS]) + "…" * (len(words) > MAX_WORDS)


def workers_text(workers: Sequence[Worker]) -> str:
    """Name the machines that are ready to render: "This machine and BOX-2 (RTX 4090)"."""
    awake = [one for one in workers if one.is_ready]
    names = ["This machine" if one.here else one.name for one in awake]
    if len(awake) <= MAX_WITH_CARDS:
        names = [
            f"{name} ({one.card})" if one.card and not one.here else name
            for name, one in zip(names, awake, strict=True)
        ]
    return join_names(names) if names else "No machine is ready to render"


def absence_lines(workers: Sequence[Worker]) -> list[str]:
    """Return a sentence each for a few machines that are not ready, unresponsive machines first."""
    away = [one for one in workers if one.text and not one.is_ready]
    away.sort(key=lambda one: (one.state != "not responding", one.text == one.state))
    return [f"{one.name} is {one.text}." for one in away[:MAX_NAMES]]


def join_names(names: Sequence[str]) -> str:
    """Return "a, b and c", or "a, b, c and 2 more"."""
    if len(names) > MAX_NAMES + 1:
        names = [*names[:MAX_NAMES], f"{len(names) - MAX_NAMES:,} more"]
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def counted(number: int, one: str) -> str:
    return f"{number:,} {one}" if number == 1 else f"{number:,} {one}s"


def time_text(seconds: float) -> str:
    """Return an approximate duration: "20 s", "4 min", "2 h 10 min"."""
    if seconds < _MINUTE:
        return f"{max(1, round(seconds))} s"
    minutes = round(seconds / _MINUTE)
    hours, minutes_left = divmod(minutes, _MINUTE)
    if not hours:
        return f"{minutes} min"
    return f"{hours} h {minutes_left} min" if minutes_left and hours < 10 else f"{hours} h"


def clock_text(instant: str) -> str:
    """Format an ISO time as local time, with the day if needed: "09:00", "Mon 09:00"."""
    at = datetime.fromisoformat(f"{instant[:19]}+00:00" if instant[-1] == "Z" else instant)
    away = abs(at - datetime.now(at.tzinfo))  # noqa: TID251 -- Blender has no clock of the farm
    day = "" if away < timedelta(hours=20) else "%a " if away.days < 6 else "%d %b "
    return at.astimezone().strftime(f"{day}%H:%M")


def job_text(job: Job) -> str:
    """Return a job's state and progress: "Rendering, 102 of 120 frames, 2 failed"."""
    if job.state == NO_CONNECTION:
        return f"No connection, last seen at {job.progress}"
    if job.awaits_delivery and not job.members:
        # In this case, `progress` counts the delivered files, and is too long to add the state.
        return job.progress
    return f"{job.state.capitalize()}{' (test)' if job.is_test else ''}, {job.progress}"


def job_notes(job: Job, *, is_submitting: bool = False) -> list[Notice]:
    """Return what the panel says about a job, the most urgent first."""
    due = job.done_by and f"Due by {clock_text(job.done_by)}"
    notes = [
        replace(one, line=due) if due and one.code == codes.DEADLINE else one
        for one in job.notices
        # The output folder has its own, more exact notices on videos and retouches.
        if not (job.in_folder.job_id and one.code == codes.FINAL_VIDEO)
        if not (job.in_folder.set_aside and one.code == SET_ASIDE)
        if one.topic != "speed-up" and not (is_submitting and one.code == codes.MISSING_JOBS)
    ]
    if job.has_ended and job.undelivered and not job.about("delivery"):
        text = f"{counted(job.undelivered, 'file')} not delivered yet."
        notes.append(Notice(topic="delivery", details=text))
    if job.awaits_approval and job.is_outdated:
        text = "The scene has changed since this test."
        notes.append(Notice(topic="waiting", severity="warning", details=text))
    if job.unchecked:
        notes.append(Notice(severity="warning", details=job.unchecked))
    return sorted(
        notes, key=lambda one: (one.severity != "error", one.topic != "waiting", not one.is_problem)
    )


def ended_text(job: Job) -> str:
    """Return how a job ended: "Shot is done", "Shot has failed: The scene has no camera."."""
    if job.is_stuck:
        return f"{job.title} cannot go on. {job.cause.details}"
    if job.status == "failed":
        return f"{job.title} has failed: {job.cause.text or job.progress}"
    if job.status == "completed" and not job.awaits_delivery:
        # The submission may have said that frames of the last version are kept. If a check has
        # since made the farm give up such a shortcut, this message must say so.
        corrections = (one.line for one in job.notices if one.code in FAILED_CHECKS)
        return ". ".join((f"{job.title} is {job.state or 'done'}", *corrections))
    if job.deadline.is_in_danger:
        return f"{job.title} is behind schedule."
    return status_bar_text(job)


def current_job(jobs: Sequence[Job], submitted: str) -> Job | None:
    """Return the job for the status bar: a job that is rendering, or else the newest job.

    A job that has ended is returned only if its id is `submitted`, the last job that was submitted
    from this Blender.
    """
    rendering = [job for job in jobs if job.state in ("rendering", NO_CONNECTION)]
    job = next(iter((*rendering, *jobs)), None)
    if job is None or (job.has_ended and (job.id != submitted or job.dismissed)):
        return None
    return job


def status_bar_text(job: Job) -> str:
    """Return "Shot: Rendering, 102 of 120 frames. 4 min left", or why the job waits."""
    if job.state == "waiting" and (causes := job.about("failure", "waiting", "delivery")):
        return f"{job.title}: Waiting. {causes[0].details}".removesuffix(".")
    rest = time_left_text(job) or ("Not delivered yet" if job.has_ended and job.undelivered else "")
    return ". ".join(filter(None, (f"{job.title}: {job_text(job)}", rest)))


def short_job_text(job: Job) -> str:
    """Return a job's state in a word or two: "102 of 120", "2 failed", "Done"."""
    if job.state == "rendering":
        return f"{job.done:,} of {job.total:,}"
    return job.failures or job.state.capitalize()


def time_left_text(job: Job) -> str:
    is_known = job.state == "rendering" and job.left_s is not None
    return f"{time_text(job.left_s or 0)} left" if is_known else ""


def estimate_lines(changes: ChangedFrames) -> list[str]:
    """Return lines on what has changed since the last version, and how much is left to render.

    This is an estimate from comparing files. The submission may find more frames to keep.
    """
    lines = [f"Since the last version, {join_names(changes.causes)}"] if changes.causes else []
    if changes.kept:
        total = counted(changes.count + changes.kept, "frame")
        lines.append(f"Estimate: {changes.count:,} of {total} to render")
    return lines


def submission_text(submission: Submission) -> str:
    if submission.notice:
        return submission.notice
    if submission.state == "storing" and submission.bytes_total:
        text = f"{size_text(submission.bytes_done)} of {size_text(submission.bytes_total)}"
        return text if submission.left_s is None else f"{text}, {time_text(submission.left_s)} left"
    return {"submitting": "Submitting the job"}.get(submission.state, "Checking the files")
