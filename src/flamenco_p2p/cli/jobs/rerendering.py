"""`flamenco-p2p frames`: re-renders frames of a job, or adds frames to it."""

from __future__ import annotations

import click

from flamenco_p2p.cli.farm_requests import call_farm, farm_options
from flamenco_p2p.cli.lookup import find_job, label, task_names
from flamenco_p2p.cli.output import print_json, print_line
from flamenco_p2p.cli.shell_completion import complete_job
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.text import join_names

_MOST_NAMES = 12


@click.command()
@click.argument("job", shell_complete=complete_job)
@click.argument("numbers", metavar="FRAMES")
@farm_options
def frames(*, job: str, numbers: str, as_json: bool) -> None:
    """Re-render or add frames of a job.

    FRAMES is, for example, "12, 40-45". Frames that the job has are rendered again, others are
    added to it. Files made from frames, such as a preview video, are made again.
    """
    job_data = call_farm(find_job, job)
    answer = call_farm(FarmClient.ask_for_frames, job_data["id"], numbers)
    if as_json:
        print_json(answer)
        return
    names = call_farm(task_names, job_data["id"], [*answer["requeued"], *answer["added"]])
    for change, ids in (("requeued", answer["requeued"]), ("added", answer["added"])):
        if ids:
            shown = join_names([names.get(one, one) for one in ids], _MOST_NAMES)
            print_line(f"{label(job_data)}, {change}: {shown}.")
