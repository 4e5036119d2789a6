"""`override`: shows and changes the values with which a job is rendered instead of its file's."""

from __future__ import annotations

import click

from flamenco_p2p.cli.farm_requests import call_farm, farm_options
from flamenco_p2p.cli.lookup import find_job, label
from flamenco_p2p.cli.output import print_json, print_line
from flamenco_p2p.cli.shell_completion import complete_job
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.rules.frames.overrides import describe_overrides, parse_overrides


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("assignments", metavar="[NAME=VALUE]...", nargs=-1)
@click.option("--none", "remove_all", is_flag=True, help="Render what the file says again.")
@farm_options
def override(*, job: str, assignments: tuple[str, ...], remove_all: bool, as_json: bool) -> None:
    """Render what is left of JOB with other values than its file has.

    NAME is samples, size, device, camera, view_layers or engine, or the path of any property, such
    as cycles.max_bounces. Without VALUE, the file's own one counts again. Frames that are being
    rendered start anew; finished ones stay as they are. Without NAME, this lists the overrides.
    """
    removed = {text.removesuffix("=").strip() for text in assignments if text.endswith("=")}
    changes = parse_overrides([text for text in assignments if not text.endswith("=")])
    job_data = call_farm(find_job, job)
    before = {} if remove_all else job_data.get("overrides", {})
    overrides = {name: value for name, value in before.items() if name not in removed} | changes
    if assignments or remove_all:
        call_farm(FarmClient.set_job_overrides, job_data["id"], overrides)
    if as_json:
        print_json(overrides)
    elif job_data["status"] == "completed" and (assignments or remove_all):
        print_line(
            f"{label(job_data)} is completed, so this applies to what `frames` renders again."
        )
    elif overrides:
        print_line(
            f"The rest of {label(job_data)} is rendered with {describe_overrides(overrides)}."
        )
    else:
        print_line(f"{label(job_data)} is rendered as its file says.")
