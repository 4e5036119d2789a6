"""`flamenco-p2p tasks`: lists the tasks of a job."""

from __future__ import annotations

import click

from flamenco_p2p.cli.farm_requests import call_farm, farm_options
from flamenco_p2p.cli.jobs.summary import activity_text, state_text
from flamenco_p2p.cli.jobs.waiting_reasons import why_waiting
from flamenco_p2p.cli.lookup import find_job, task_id, title
from flamenco_p2p.cli.output import ago, print_json, print_line, print_note
from flamenco_p2p.cli.shell_completion import complete_job
from flamenco_p2p.cli.tables import coloured, print_table, rows_for_reader
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.ids import MAX_TASK_NUMBER
from flamenco_p2p.farm.statuses import TaskStatus


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.option(
    "--status", "statuses", multiple=True, type=click.Choice([str(one) for one in TaskStatus]),
    help="Only tasks with this status; may be repeated.",
)  # fmt: skip
@click.option(
    "--after", type=click.IntRange(0, MAX_TASK_NUMBER), default=0, metavar="NUMBER",
    help="Only tasks after the one with this number.",
)  # fmt: skip
@farm_options
def tasks(*, job: str, statuses: tuple[str, ...], after: int, as_json: bool) -> None:
    """List the tasks of JOB.

    JOB is a name, an id or its beginning, or "last" for the newest job. A terminal gets the first
    500 tasks; a pipe, a file and --json get all.
    """
    limit = None if as_json else rows_for_reader()
    job_data = call_farm(find_job, job)
    query: dict[str, str | int] = {
        "status": ",".join(statuses),
        "after": task_id(job_data["id"], after),
        "limit": "" if limit is None else limit + 1,
    }
    job_tasks = call_farm(FarmClient.job_tasks, job_data["id"], query)
    if as_json:
        print_json({"tasks": job_tasks})
        return
    why = call_farm(why_waiting, job_data["id"]) if job_data["status"] == "queued" else ""
    print_line(
        f"{title(job_data)}, {state_text(job_data)}. {why or activity_text(job_data)}".rstrip()
    )
    rows = [
        (
            str(task["index_in_job"]),
            task["name"],
            coloured(task["status"]),
            f"{task['steps_completed']}/{task['steps_total']}",
            task["worker"]["name"],
            ago(task["updated"]),
        )
        for task in job_tasks[:limit]
    ]
    columns = ("no", "task", "status", "steps", "machine", "changed")
    print_table(columns, rows, f"The job has no {'such ' if statuses or after else ''}tasks.")
    if len(job_tasks) > len(rows):
        print_note(f"There are more tasks. Add --after {rows[-1][0]} or --status, or use a pipe.")
