"""Random pairs of scene and edit: is every frame that is taken as unchanged really the same?"""

import tomllib
from contextlib import contextmanager
from pathlib import Path

_TABLES = tomllib.loads(Path(__file__).with_name("edits.toml").read_text("utf-8"))
EDITS = {name: (kind, *code) for kind, table in _TABLES.items() for name, code in table.items()}
"""By name: the kind, the code that prepares the scene, and the code that edits it."""


@contextmanager
def in_place(pair, version):
    """Yield the file of the "old" or "new" version, at the path that both had when saved."""
    project = (pair / version).rename(pair / "project")
    try:
        yield project / "shot.blend"
    finally:
        project.rename(pair / version)
