"""`files` and `fetch`: show where the files of jobs are, and download results to a folder."""

from collections.abc import Iterator, Sequence
from contextlib import aclosing
from http import HTTPStatus
from pathlib import Path
from typing import Final

import click

from flamenco_p2p import routes
from flamenco_p2p.cli import output
from flamenco_p2p.cli.farm_requests import call, call_farm, call_for_result
from flamenco_p2p.cli.options import PathOnAnyDrive, complete_job, farm_options
from flamenco_p2p.cli.summary import label, state_text
from flamenco_p2p.cli.tables import print_table, rows_for_reader
from flamenco_p2p.cli.target import local_node_token, target_node
from flamenco_p2p.client.base_client import AnyJson, as_plain, as_record
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.variants import download_folders
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm.ids import short_id
from flamenco_p2p.library import lookup
from flamenco_p2p.library.download import FetchCount
from flamenco_p2p.library.results import fetch_job
from flamenco_p2p.rules.files.file_names import safe_checkout_path
from flamenco_p2p.wire.files.transferred_files import JobFiles, MadeFile, NodeFiles
from flamenco_p2p.wire.jobs import Job

_EARLIER_RESULTS: Final = (
    "Earlier results of what was requeued are not listed; delivered ones stay in their folder."
)


@click.command()
@click.argument("job", required=False, shell_complete=complete_job)
@farm_options
def files(*, job: str | None) -> None:
    """Show where JOB's files are, or which files this machine keeps.

    JOB is a name, an id or the start of an id, or "last" for the newest job.
    """
    if job is None:
        _print_disk_usage(call_for_result(routes.FETCH_NODE_FILES))
        return
    token = local_node_token(target_node()) or ""
    limit = rows_for_reader()
    found = call_farm(lookup.find_job_or_deleted, job)
    job_files = call_farm(FarmClient.job_files, found.id, token)
    results = call_farm(_first_outputs, found.id, limit)
    output.exit_if_json(as_plain(job_files) | {"results": results})
    output.print_lines(f"{label(found)}, {state_text(found)}.", *_location_lines(found, job_files))
    if job_files.outputs:
        output.print_lines(job_files.delivery_trouble(found.id))
        nodes = {node.id: node.name for node in call(routes.GET_CLUSTER).nodes}
        rows = [
            (one.saved_as or one.path, size_text(one.size), _status_text(one),
             ", ".join(nodes[node] for node in one.holders if node in nodes))
            for one in results
        ]  # fmt: skip
        has_earlier = job_files.outputs.has_earlier
        none = "There are no new results." if has_earlier else "There are no results yet."
        print_table(("result", "size", "status", "known copies"), rows, none)
        output.print_lines(_EARLIER_RESULTS if has_earlier else "")
        if len(results) == limit and (total := job_files.outputs.files) > limit:
            output.print_note(f"These are the first {limit} of {total:,} results. A pipe gets all.")


async def _first_outputs(farm: FarmClient, job: str, limit: int | None) -> list[MadeFile]:
    outputs: list[MadeFile] = []
    async with aclosing(farm.made_files(job)) as all_outputs:
        while len(outputs) != limit and (result := await anext(all_outputs, None)):
            outputs.append(result)
    return outputs


def _status_text(result: MadeFile) -> str:
    facts = {
        "withheld": result.withheld,
        "no longer there": result.missing,
        "replaced": result.replaced,
        "changed since": result.changed,
        "in the video": result.in_video,
        "delivered (from another attempt)": result.other_version,
        "delivered": result.home,
    }
    return next((text for text, holds in facts.items() if holds), "pending")


def _location_lines(job: Job, job_files: JobFiles) -> Iterator[str]:
    inputs, outputs = job_files.inputs, job_files.outputs
    if not inputs or not outputs:
        yield "The job's files and results are in a folder that all machines see."
        return
    known = (one for one in inputs.holders if one.name)  # the others were removed
    holders = [one.name + ("" if one.online else " (not connected)") for one in known]
    yield (
        f"The job has {output.count_text(inputs.files, 'file')}, {size_text(inputs.size_bytes)}. "
        f"Copies are on: {', '.join(holders) or 'no machine'}."
    )
    if job_files.home:
        folder = f", into {job_files.folder}" if job_files.folder else ""
        is_behind = outputs.delivered < outputs.files
        count = f"; {outputs.delivered} of {outputs.files} so far" * is_behind
        yield f"Its results are delivered to {job_files.home.name}{folder}{count}."
    elif outputs.files and outputs.delivered == outputs.files:
        had_folder = job.storage and job.storage.files and job.storage.files.home
        how = "delivered to a machine that has left the farm" if had_folder else "fetched"
        yield f"Its results were {how}. The farm keeps them as long as it has space."
    else:
        command = f"flamenco-p2p fetch {short_id(job.id)}"
        yield f"The farm keeps its results until you fetch them: `{command}`."


def _print_disk_usage(usage: NodeFiles) -> None:
    output.print_line(
        f"Job files use {size_text(usage.used_bytes)} of the disk. Their limit is "
        f"{size_text(usage.quota_bytes)}; {size_text(usage.free_bytes)} are free."
    )
    if usage.raw_passes_bytes:
        output.print_line(
            f"Of these, {size_text(usage.raw_passes_bytes)} are raw passes, with which another "
            "look needs no render. They are deleted first."
        )
    if downloading := usage.coming_bytes:
        output.print_line(
            f"Downloading {size_text(downloading)}, at {size_text(usage.coming_bytes_per_s)}/s."
        )
    if upload_rate := usage.going_bytes_per_s:
        output.print_line(f"Uploading to other machines at {size_text(upload_rate)}/s.")
    output.print_lines(usage.trouble or "")
    rows = [
        (short_id(one.job_id), one.name, size_text(one.inputs_bytes),
         size_text(one.results_bytes),
         "until space is needed: others have copies" if one.spare else "while the job needs it")
        for one in usage.kept
    ]  # fmt: skip
    columns = ("job", "name", "job files", "results", "kept")
    print_table(columns, rows, "Files that no running frame uses are deleted when space is needed.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("folder", required=False, type=PathOnAnyDrive(file_okay=False, path_type=Path))
@farm_options
def fetch(*, job: str, folder: Path | None) -> None:
    """Download the results of JOB to FOLDER.

    The default is a folder with the job's name. Results that are there already are skipped. Those
    that were rendered again replace their earlier download; other files are never replaced.
    Each job of a set gets a folder inside.
    """
    try:
        found = call_farm(lookup.find_job_or_set, job)
    except lookup.NoMatch:
        found = call_farm(lookup.find_job_or_set, job, call_farm(FarmClient.jobs, {"bin": "true"}))
    jobs = lookup.jobs_in(found)
    shared = [
        one for one in jobs if call(routes.FETCH_JOB_FILES, one.id, fresh=True).way == "shared"
    ]
    if shared == jobs:
        raise Refused(_shared_text(jobs[0]))
    name = found.name.replace("/", "_").strip(". ") or found.id
    target = (folder or Path(safe_checkout_path(name))).absolute()
    labels = [one.set.labels for one in jobs if one.set]
    settings = [as_record(one.settings, AnyJson) for one in jobs]
    folders = download_folders(labels, settings) if isinstance(found, lookup.ListedSet) else [""]
    token, notes, total = local_node_token(target_node()), output.ProgressNotes(), FetchCount()

    def show(count: FetchCount, _path: Path) -> None:
        notes.show(f"Fetching: {output.count_text(total.files + count.files, 'result')} so far.")

    incomplete = []
    for one, inside in zip(jobs, folders, strict=True):
        if one in shared:
            output.print_note(_shared_text(one))
            continue
        try:
            fetched = call_farm(fetch_job, one, target / inside, token, show, output.print_note)
        except FarmSaid as error:
            if len(jobs) == 1 or error.answered != HTTPStatus.SERVICE_UNAVAILABLE:
                raise
            incomplete.append(f"{label(one)}: {error.message}")  # the others may be within reach
            continue
        total = FetchCount(total.files + fetched.files, total.new + fetched.new)
    if incomplete:
        raise FarmSaid(HTTPStatus.SERVICE_UNAVAILABLE, "\n".join(incomplete))
    output.exit_if_json({"folder": str(target), "files": total.files, "fetched": total.new})
    output.print_line(
        f"{total.files} results of {label(found)} are in {target}; {total.new} of them are new."
    )
    _note_if_incomplete("job" if isinstance(found, Job) else "set", jobs)


def _note_if_incomplete(noun: str, jobs: Sequence[Job]) -> None:
    if any(one.status in ("active", "queued") for one in jobs):
        output.print_note(f"The {noun} is not finished. Fetch again later to get further results.")
    elif any(one.status != "completed" and one.steps_completed < one.steps_total for one in jobs):
        output.print_note(f"The {noun} is not complete, so these are not all of its results.")


def _shared_text(job: Job) -> str:
    path = as_record(job.settings, AnyJson).get("render_output_path", "see its settings")
    return f"The results of {label(job)} are in a folder that all machines see: {path}"
