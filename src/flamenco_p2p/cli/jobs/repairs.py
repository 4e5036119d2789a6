"""`repair` and `dismiss`: what people can do about a job's failure."""

from __future__ import annotations

import click

from flamenco_p2p.cli.farm_requests import call_farm
from flamenco_p2p.cli.lookup import find_job, label
from flamenco_p2p.cli.output import print_line, short_id
from flamenco_p2p.cli.shell_completion import complete_job
from flamenco_p2p.cli.target import node_options
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import Conflict


@click.command()
@click.argument("job", shell_complete=complete_job)
@node_options
def repair(*, job: str) -> None:
    """Remove why JOB failed, and render what is missing.

    `flamenco-p2p status` and `flamenco-p2p jobs JOB` say what that changes.
    """
    job_data = call_farm(find_job, job)
    if (offered := job_data.get("summary", {}).get("repair")) is None:
        raise Conflict(
            f"The farm cannot repair {label(job_data)} by itself.",
            remedy=f"See what went wrong: flamenco-p2p errors {short_id(job_data['id'])}",
        )
    call_farm(FarmClient.repair_job, job_data["id"], offered["kind"])
    print_line(f"{label(job_data)}: {offered['label']}.")


@click.command()
@click.argument("job", shell_complete=complete_job)
@node_options
def dismiss(*, job: str) -> None:
    """Let the failure of JOB need no attention any more.

    This happens by itself when a later job of the same file is done.
    """
    job_data = call_farm(find_job, job)
    call_farm(FarmClient.dismiss_failure, job_data["id"])
    print_line(f"The failure of {label(job_data)} is dismissed.")
