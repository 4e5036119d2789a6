"""Remember which further files the artist has had copied for the scripts of a .blend.

Workers only report what a job lacks. A file is added when the artist agrees, on this machine.
All functions block. `sources` is the folder of `job_sources`.
"""

import glob
import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.rules.files.origins import may_be_data
from flamenco_p2p.rules.files.transfer_mode import with_forward_slashes
from flamenco_p2p.submit.job_sources import short_hash
from flamenco_p2p.system.disk import read_json, write_atomically

_FOLDER: Final = "added"
_FROM_FIRST_WILDCARD: Final = re.compile(r"/[^/]*[*?[].*")


def added_globs(sources: Path, blendfile: str | Path) -> list[str]:
    return read_json(_record(sources, blendfile), list[str]) or []


def add_globs(sources: Path, blendfile: str, globs: Iterable[str]) -> None:
    """Raises `OSError`."""
    known = dict.fromkeys((*added_globs(sources, blendfile), *globs))
    (sources / _FOLDER).mkdir(parents=True, exist_ok=True)
    write_atomically(_record(sources, blendfile), msgspec.json.encode([*known]))


def matching_paths(globs: Iterable[str], output: str) -> list[str]:
    """Return the files and folders that globs name now. `output` is the job's output folder."""
    return sorted(
        path
        for one in globs
        for found in glob.glob(one, recursive=True)  # noqa: PTH207 -- the globs are absolute
        if may_be_data(
            path := found.replace(os.sep, "/"),
            _FROM_FIRST_WILDCARD.sub("", one),
            with_forward_slashes(output),
        )
    )


def _record(sources: Path, blendfile: str | Path) -> Path:
    return sources / _FOLDER / f"{short_hash(blendfile)}.json"
