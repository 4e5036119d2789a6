"""`revert` and `save-scene`: get the results or the scene of an earlier version back."""

import click

from flamenco_p2p import routes
from flamenco_p2p.cli import output
from flamenco_p2p.cli.farm_requests import call_farm, call_for_result
from flamenco_p2p.cli.options import complete_job, farm_options
from flamenco_p2p.cli.target import local_node_token, target_node
from flamenco_p2p.library import lookup


@click.command()
@click.argument("job", shell_complete=complete_job)
@farm_options
def revert(*, job: str) -> None:
    """Go back to the version JOB: its results return to their folder.

    JOB is a version such as "shot v1", an id or the start of an id. Nothing is rendered. The
    version's retouches return with it, and those of other pictures are kept with the ending .old.
    Run this on the machine that submitted the job.
    """
    found, token = call_farm(lookup.find_job, job), local_node_token(target_node()) or ""
    output.print_line(call_for_result(routes.REVERT_TO_JOB, found.id, token=token).sentence)


@click.command()
@click.argument("job", shell_complete=complete_job)
@farm_options
def save_scene(*, job: str) -> None:
    """Save a copy of the .blend that JOB was submitted with.

    The copy is saved beside the original, as shot_v1.blend for "shot v1", and replaces no file.
    It uses your textures and linked files as they are now.
    """
    found, token = call_farm(lookup.find_job, job), local_node_token(target_node()) or ""
    output.print_line(call_for_result(routes.SAVE_JOB_SCENE, found.id, token=token).sentence)
