"""Words for results that have not reached their output folder."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from flamenco_p2p.farm.text import list_some

_REMEDY: Final = "They arrive when it is back. To get them here: `flamenco-p2p fetch JOB`."


def delivery_trouble(job_files: Mapping[str, Any], *, is_done: bool = True) -> str:
    """Return why results of a job are not where they belong; "" if they are, or on their way."""
    if "home" not in job_files or "trouble" in job_files or not is_done:
        return str(job_files.get("trouble", ""))
    home, outputs = job_files["home"], job_files["outputs"]
    if not (waiting := outputs["files"] - outputs["delivered"]):
        return ""
    text = f"{waiting} of its {outputs['files']} results are not delivered yet"
    if home["online"]:
        return f"{text}. If that lasts, `flamenco-p2p status` on {home['name']} says why."
    return f"{text}, as {home['name'] or 'their machine'} cannot be reached. {_REMEDY}"


def awaited_machine_note(machine: str, jobs: Sequence[str]) -> str:
    """Return that the results of jobs with these names wait for a machine."""
    names = list_some([f"“{name}”" for name in dict.fromkeys(jobs)])
    return f"Results of {names} are not delivered yet, as {machine} cannot be reached. {_REMEDY}"
