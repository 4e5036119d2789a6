"""Data folders that released versions have left after a power cut; their README tells more."""

import json
import tarfile
from pathlib import Path
from typing import Any

WRITTEN = Path(__file__).parents[1] / "integration" / "farm" / "written_by_releases"
RELEASES = ("94193a1", "2379ab7", "fbb9775", "c575d9c", "2173952", "b2e6c73", "48c2a13")
THREE = ("three-anna", "three-ben", "three-laptop")


def unpack(name: str, data_dir: Path) -> Path:
    with tarfile.open(WRITTEN / f"{name}.tar.xz") as archive:
        archive.extractall(data_dir, filter="data")
    return data_dir


def reported(name: str) -> Any:
    """Return the jobs, tags and settings that the old program has shown for a folder."""
    return json.loads((WRITTEN / f"{name}.json").read_text(encoding="utf-8"))
