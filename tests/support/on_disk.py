"""List files in a folder while other programs change it, which makes `Path.rglob` fail."""

import os
from fnmatch import fnmatch
from pathlib import Path


def files_below(folder: Path, pattern: str = "*") -> list[Path]:
    """Return all files below a folder whose names match, sorted."""
    paths = [Path(place, name) for place, _, names in os.walk(folder) for name in names]
    return sorted(path for path in paths if fnmatch(path.name, pattern))
