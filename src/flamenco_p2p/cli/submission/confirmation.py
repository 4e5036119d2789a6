"""Tells what there is to know about a job that was just submitted."""

from __future__ import annotations

from flamenco_p2p.cli.farm_requests import AnyJson, call_node
from flamenco_p2p.cli.output import duration, print_note, short_id
from flamenco_p2p.cli.summary import speed_up_lines, title, why_waiting
from flamenco_p2p.cli.target import TargetNode
from flamenco_p2p.client.answers import Job
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.library.submission import ignored_fields_note, newer_fields
from flamenco_p2p.library.submitted_job import SubmittedJob
from flamenco_p2p.rules.files.transfer_mode import USUAL_REASON
from flamenco_p2p.wire.jobs.job_reports import JobDetails


def confirm_submission(
    target: TargetNode, submitted: SubmittedJob, sent: AnyJson, *, wait: bool, quiet: bool
) -> None:
    """Print where the job's results go and, unless it is followed with `wait`, why it waits."""
    given = newer_fields(sent)
    if given and (note := call_node(target, ignored_fields_note, submitted.job.id, given)):
        print_note(note)
    if quiet:
        return
    job = submitted.job
    way = "" if submitted.transfer_reason == USUAL_REASON else submitted.transfer_reason
    print_note(f"{title(as_record(job, JobDetails))} is submitted: job {job.id}. {way}".rstrip())
    if submitted.needs_fetch and not wait:
        print_note(f"Download its frames with `flamenco-p2p fetch {short_id(job.id)} FOLDER`.")
    elif submitted.folder:
        print_note(f"Frames go to {submitted.folder}")
    if duration_text := _previous_duration_text(target, job):
        print_note(duration_text)
    if not wait:  # else the progress shows it
        for line in speed_up_lines(as_record(job, JobDetails)):
            print_note(line)
        if job.status == "queued" and (why := call_node(target, why_waiting, job.id)):
            print_note(why)


def _previous_duration_text(target: TargetNode, job: Job) -> str:
    """Return a note on the machine time of the last job of the same file; "" if unknown."""
    try:
        before = call_node(target, FarmClient.machine_time, job.id).get("before")
    except FarmError:  # this is only a note
        return ""
    if before is None:
        return ""
    return f"The last job of this file took {duration(before['seconds'])} of machine time."
