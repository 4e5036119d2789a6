"""Let Blender use what a job has brought along of the artist's one."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.disk import read_json
from flamenco_p2p.farm.task_file_provider import TaskFolders
from flamenco_p2p.wire.jobs.blender_profile import DESCRIPTION, FOLDER, BlenderProfile

SCRIPT: Final = Path(__file__).with_name("scripts") / "artist_profile.py"


class ProfileUse(NamedTuple):
    """`description`: the file for `scripts/artist_profile`; "": there is none.

    `variables`: environment variables for Blender.
    """

    description: str = ""
    variables: Mapping[str, str] = {}


def find_profile(folders: TaskFolders | None) -> ProfileUse:
    """Return how to use the profile in a job's files. Blocks."""
    if folders is None:
        return ProfileUse()
    description = Path(folders.checkout, FOLDER, DESCRIPTION)
    if (profile := read_json(description, BlenderProfile)) is None:
        return ProfileUse()
    colours = profile.colours
    if colours and "://" not in colours:
        colours = str(description.parent / colours)
    return ProfileUse(str(description), {"OCIO": colours} if colours else {})
