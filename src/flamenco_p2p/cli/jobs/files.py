"""`files` and `fetch`: show where the files of jobs are, and download results to a folder."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import aclosing
from pathlib import Path

import click

from flamenco_p2p.cli.farm_requests import (
    AnyJson,
    call_farm,
    complete_job,
    farm_options,
    find_job_or_deleted,
    label,
)
from flamenco_p2p.cli.output import (
    ProgressNotes,
    count_text,
    print_json,
    print_line,
    print_note,
    short_id,
)
from flamenco_p2p.cli.summary import state_text
from flamenco_p2p.cli.tables import print_table, rows_for_reader
from flamenco_p2p.cli.target import local_node_token, target_node
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.library.results import FetchCount, fetch_job
from flamenco_p2p.rules.files.file_names import safe_checkout_path
from flamenco_p2p.rules.files.placement import delivery_trouble
from flamenco_p2p.rules.units import size_text


@click.command()
@click.argument("job", required=False, shell_complete=complete_job)
@farm_options
def files(*, job: str | None, as_json: bool) -> None:
    """Show where JOB's files are, or which files this machine keeps.

    JOB is a name, an id or its beginning, or "last" for the newest job.
    """
    if job is None:
        usage = call_farm(FarmClient.node_files)
        if as_json:
            print_json(usage)
        else:
            _print_disk_usage(usage)
        return
    token, limit = local_node_token(target_node()) or "", None if as_json else rows_for_reader()
    job_data = call_farm(find_job_or_deleted, job)
    job_files = call_farm(FarmClient.job_files, job_data["id"], token)
    outputs = call_farm(_first_outputs, job_data["id"], limit)
    if as_json:
        print_json({**job_files, "results": outputs})
        return
    print_line(f"{label(job_data)}, {state_text(job_data)}.")
    for line in _location_lines(job_files):
        print_line(line)
    if job_files["way"] == "peer":
        nodes = {node["id"]: node["name"] for node in call_farm(FarmClient.cluster)["nodes"]}
        rows = [
            (one.get("saved_as") or one["path"], size_text(one["size"]), _status_text(one),
             ", ".join(nodes[node] for node in one["holders"] if node in nodes))
            for one in outputs
        ]  # fmt: skip
        print_table(("result", "size", "status", "copies"), rows, "There are no results yet.")
        if len(outputs) == limit and (total := job_files["outputs"]["files"]) > limit:
            print_note(f"These are the first {limit} of {total:,} results. A pipe gets all.")


async def _first_outputs(farm: FarmClient, job: str, limit: int | None) -> list[AnyJson]:
    outputs: list[AnyJson] = []
    async with aclosing(farm.job_outputs(job)) as all_outputs:
        while len(outputs) != limit and (output := await anext(all_outputs, None)):
            outputs.append(output)
    return outputs


def _status_text(output: AnyJson) -> str:
    return "in the video" if "in_video" in output else "delivered" if output["home"] else "pending"


def _location_lines(job_files: AnyJson) -> Iterator[str]:
    if job_files["way"] == "shared":
        yield "The job's files and results are in a folder that all machines see."
        return
    inputs, outputs = job_files["inputs"], job_files["outputs"]
    known = (one for one in inputs["holders"] if one["name"])  # the others were removed
    holders = [one["name"] + ("" if one["online"] else " (not connected)") for one in known]
    yield (
        f"The job has {count_text(inputs['files'], 'file')}, {size_text(inputs['size_bytes'])}. "
        f"Copies are on: {', '.join(holders) or 'no machine'}."
    )
    if "home" in job_files:
        folder = f", into {job_files['folder']}" if "folder" in job_files else ""
        count = f"; {outputs['delivered']} of {outputs['files']} so far" * bool(outputs["files"])
        yield f"Its results are delivered to {job_files['home']['name']}{folder}{count}."
    elif outputs["files"] and outputs["delivered"] == outputs["files"]:
        yield "Its results were fetched. The farm keeps them as long as it has space."
    else:
        yield "The farm keeps its results until you fetch them: `flamenco-p2p fetch JOB`."
    if trouble := delivery_trouble(job_files):
        yield trouble


def _print_disk_usage(usage: AnyJson) -> None:
    print_line(
        f"Job files use {size_text(usage['used_bytes'])} of the disk. Their limit is "
        f"{size_text(usage['quota_bytes'])}; {size_text(usage['free_bytes'])} are free."
    )
    if downloading := usage["coming_bytes"]:
        print_line(
            f"Downloading {size_text(downloading)}, at {size_text(usage['coming_bytes_per_s'])}/s."
        )
    if upload_rate := usage["going_bytes_per_s"]:
        print_line(f"Uploading to other machines at {size_text(upload_rate)}/s.")
    if "trouble" in usage:
        print_line(usage["trouble"])
    rows = [
        (short_id(one["job_id"]), one["name"], size_text(one["inputs_bytes"]),
         size_text(one["results_bytes"]),
         "until space is needed: others have copies" if one["spare"] else "while the job needs it")
        for one in usage["kept"]
    ]  # fmt: skip
    columns = ("job", "name", "job files", "results", "kept")
    print_table(columns, rows, "No job needs these files. They are deleted when space is needed.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("folder", required=False, type=click.Path(file_okay=False, path_type=Path))
@farm_options
def fetch(*, job: str, folder: Path | None, as_json: bool) -> None:
    """Download the results of JOB to FOLDER.

    The default is a folder with the job's name. Results that are there already are skipped; other
    files are never replaced.
    """
    job_data = call_farm(find_job_or_deleted, job)
    if call_farm(FarmClient.job_files, job_data["id"])["way"] == "shared":
        path = job_data["settings"].get("render_output_path", "see its settings")
        raise Refused(
            f"The results of {label(job_data)} are in a folder that all machines see: {path}"
        )
    target = (folder or Path(_default_folder_name(job_data))).absolute()
    token, notes = local_node_token(target_node()), ProgressNotes()

    def show(count: FetchCount, _path: Path) -> None:
        notes.show(f"{count.files} results downloaded.")

    fetched = call_farm(fetch_job, job_data, target, token, show, print_note)
    if as_json:
        print_json({"folder": str(target), "files": fetched.files, "fetched": fetched.new})
        return
    print_line(
        f"{fetched.files} results of {label(job_data)} are in {target}; "
        f"{fetched.new} of them are new."
    )
    if job_data["status"] in ("active", "queued"):
        print_note("The job is not finished. Fetch again later to get further results.")


def _default_folder_name(job: AnyJson) -> str:
    return safe_checkout_path(job["name"].replace("/", "_").strip(". ") or job["id"])
