"""Let Blender's command line call a function of one of our `scripts`."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.system.disk import read_json
from flamenco_p2p.wire.jobs.submissions import DESCRIPTION, FOLDER, BlenderProfile


def script_call_arguments(script: Path, function: str, *values: str) -> tuple[str, str]:
    """Return Blender's arguments for the call. Unlike `runpy`, they keep the compiled code."""
    arguments = ", ".join(map(repr, values))
    return (
        "--python-expr",
        f"import importlib.util as u; s = u.spec_from_file_location('script', {str(script)!r}); "
        f"m = u.module_from_spec(s); s.loader.exec_module(m); m.{function}({arguments})",
    )


# --- Let Blender use what a job has brought along of the artist's one.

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
