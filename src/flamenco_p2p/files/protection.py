"""Backs up people's files before one of Flamenco's workers overwrites them.

The work goes through `system/drives`, because the drives with these files may hang.
"""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.results.ledger import digest_of
from flamenco_p2p.common.results.protection import protect_all
from flamenco_p2p.common.results.writer import Version, Writer, version_of
from flamenco_p2p.system import drives
from flamenco_p2p.system.errors import file_error_text

States = Mapping[Path, Version | None]
"""The state of each file at one moment, or None for a file that was missing."""


class NotProtected(Refused):
    def __init__(self, error: OSError) -> None:
        super().__init__(
            f"“{error.filename2}” would be overwritten, and no copy of it can be kept: "
            f"{file_error_text(error)}.",
            remedy="Move that file to another folder.",
        )


async def protect(paths: Sequence[str | Path]) -> list[Path]:
    """Back up the files among `paths` that people have made, and return the backups' paths.

    Raises `NotProtected` and `NotAnswering`.
    """
    if not paths:
        return []
    try:
        return await drives.run(Path(paths[0]).parent, protect_all, paths, drives.progress)
    except OSError as error:
        raise NotProtected(error) from error


async def states_of(paths: Sequence[str]) -> States:
    """Return the present state of each file, so that later changes can be found.

    Files that this machine cannot look at are left out. Raises `NotAnswering`.
    """

    def look() -> States:
        states = {}
        for path in drives.each(map(Path, paths)):
            with suppress(OSError, ValueError):
                states[path] = version_of(path)
        return states

    return await drives.run(Path(paths[0]).parent, look) if paths else {}


async def claim_changed(before: States) -> None:
    """Record each file that has changed since the states `before` as a result of the farm.

    Raises `OSError` and `NotAnswering`.
    """

    def claim() -> None:
        for path, old in drives.each(before.items()):
            if (new := version_of(path)) in (None, old) or path.is_symlink():
                continue
            if not (writer := Writer.for_shared(path.parent, drives.progress)).is_farms(path):
                digest = digest_of(path, drives.progress)
                # If the file has changed while it was hashed, a person has saved it, and it is not
                # the farm's.
                if version_of(path) == new:
                    writer.claim(path, digest=digest)

    if before:
        await drives.run(next(iter(before)).parent, claim)
