"""Reads the add-ons and colour management that a job has brought from the artist's Blender."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from flamenco_p2p.common.machine.blender_variables import colour_variables
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.system.disk import read_json
from flamenco_p2p.wire.submissions import DESCRIPTION, FOLDER, BlenderProfile


def profile_of_checkout(checkout: str) -> tuple[Sequence[str], Mapping[str, str]]:
    """Return Blender's arguments and environment for a job's add-ons and colour management.

    Blocks.
    """
    description = Path(checkout, FOLDER, DESCRIPTION)
    if (profile := read_json(description, BlenderProfile)) is None:
        return (), {}
    colours = profile.colours
    if colours and "://" not in colours:
        colours = str(description.parent / colours)
    call = call_arguments(calls.use_profile, str(description))
    return ("--factory-startup", *call), colour_variables(colours)
