"""Say which transfers a job waits for, and count only the results that have arrived."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.text import count_noun, join_names
from flamenco_p2p.farm.files import FETCH_REMEDY
from flamenco_p2p.farm.ids import JobId, format_id, short_id
from flamenco_p2p.farm.job_reports import JobState, JobSummary
from flamenco_p2p.farm.stalls import LateResults, StalledMachine


def stalled_machines_notice(machines: Sequence[StalledMachine]) -> Notice:
    names = sorted(one.name for one in machines)
    holders = sorted({name for one in machines for name in one.holders})
    return Notice(
        codes.FILES_STALLED, {"machines": join_names(names, 3), "holders": join_names(holders, 3)}
    )


def late_results_notice(job: JobId, late: LateResults) -> Notice:
    values = {"files": count_noun(late.files, "file"), "machine": late.receiver_name}
    if late.holders:
        return Notice(codes.DELIVERY_STALLED, {**values, "holders": join_names(late.holders, 3)})
    if late.is_receiver_away:
        remedy = FETCH_REMEDY.format(job=short_id(format_id(job)))
        return Notice(codes.FOLDER_AWAY, {**values, "remedy": remedy})
    return Notice(codes.UNDELIVERED, {**values})


def stalled_delivery_note(titles: Iterable[str], receiver: str, holders: Sequence[str]) -> str:
    """Return a sentence for the farm's status about results that `receiver` cannot fetch."""
    jobs = join_names([f"“{title}”" for title in dict.fromkeys(titles)], 3)
    return (
        f"Some results of {jobs} are not in their folder yet, "
        f"as {receiver} cannot reach them on {join_names(holders, 3)}."
    )


def delivered_summary(summary: JobSummary, late: LateResults | None) -> JobSummary | None:
    """Return a summary that counts only delivered results, if the job would look finished.

    Return None if no results are late, or if the job is still rendering anyway.
    """
    is_done = summary.state is JobState.DONE
    if late is None or not (is_done or summary.done >= summary.total):
        return None
    missing = late.frames if summary.noun == "frame" else late.tasks
    state = JobState.WAITING if is_done else summary.state
    return replace(summary, state=state, done=max(0, summary.done - missing))
