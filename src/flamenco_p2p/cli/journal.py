"""`flamenco-p2p journal`: shows who did what in the farm, and when."""

from __future__ import annotations

import click

from flamenco_p2p.cli.farm_requests import call_farm, farm_options, find_job
from flamenco_p2p.cli.output import ago, print_json
from flamenco_p2p.cli.shell_completion import complete_job
from flamenco_p2p.cli.tables import print_table
from flamenco_p2p.client.farm_client import FarmClient


@click.command()
@click.argument("job", required=False, shell_complete=complete_job)
@click.option(
    "--who", metavar="TEXT", help="Show only users and machines with this text in their name."
)
@click.option(
    "--topic", type=click.Choice(("jobs", "machines", "settings")), help="Show only this topic."
)
@click.option("--search", metavar="TEXT", help="Show only entries with this text.")
@click.option(
    "--since", metavar="TIME", help="Show only entries since TIME, such as 2026-02-03T16:40."
)
@click.option("--until", metavar="TIME", help="Show only entries until TIME.")
@click.option("--limit", type=click.IntRange(1, 10_000), default=50, show_default=True)
@farm_options
def journal(*, job: str | None, as_json: bool, **filters: str | int | None) -> None:
    """Show who did what in the farm, newest first; or only in JOB."""
    query = {name: value for name, value in filters.items() if value is not None}
    if job is not None:
        query["about"] = call_farm(find_job, job)["id"]
    entries = call_farm(FarmClient.journal, query)
    if as_json:
        print_json({"lines": entries})
        return
    rows = [(ago(line["time"]), line["who"], line["what"]) for line in entries]
    print_table(("when", "who", "what"), rows, "There are no entries.")
