"""Which files in a data folder this program has written.

`uninstall` deletes only these: people may have put files of their own beside them, such as scenes.
"""

from __future__ import annotations

import re
from typing import Final

_ID: Final = r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}"
_DATABASE: Final = r"(farm|raft|homes|digests)\.db"
_SIDE: Final = r"(-wal|-shm|-journal)?"
_SHA: Final = r"[0-9a-f]{64}"
_TEMPORARY: Final = r"(flamenco-p2p-[^/]+|tmp[a-z0-9_]{8})"

_OWN: Final = re.compile(
    "|".join(
        (
            r"(address|format|program|reserve|token|node\.json|peers\.json|flamenco-p2p\.toml"
            r"|shared-folders\.json|addons-to-copy\.json|data-was-lost\.txt|write-failed"
            r"|start-options\.json|temporary|admitted\.json|provider-call"
            r"|built-anew-for|left-the-farm|left-farms|differs-from-the-farm)(\.old)?(\.part)?",
            rf"{_DATABASE}(\.new)?{_SIDE}",
            rf"(attic|worker/attic)/({_DATABASE}|outbox\.sqlite)\.[0-9]+{_SIDE}",
            rf"snapshots/([0-9]{{19}}\.{_SHA}\.db|unfinished){_SIDE}",
            rf"incoming/{_SHA}\.(db|part){_SIDE}",
            r"hooks/([a-z0-9_-]+|commands/running)\.json(\.part)?",
            r"logs/(node\.log(\.[0-9]+)?|last-failure\.txt)",
            rf"worker/(outbox\.sqlite{_SIDE}|(credentials|running)\.json(\.part)?)",
            rf"job-files/job-[0-9a-f]{{4}}/{_ID}",
            rf"work/(inputs/[0-9a-f]{{16}}(~[0-9]+)?|outputs/{_ID}|{_TEMPORARY})",
            r"programs/(blender-[0-9.]+|ffmpeg)-[0-9a-f]{16}",
            r"updates/(lock|state\.json(\.part)?|[0-9][^/]*-[0-9a-f]{16})",
            rf"submitting/{_TEMPORARY}",
            r"shared-storage/file-store/stored/[0-9a-f]{2}/[0-9a-f]{62}",
            r"shared-storage/file-store/uploading/.+\.tmp",
            rf"shared-storage/file-store/partly/{_SHA}-[0-9]+\.(blob|parts)",
            rf"shared-storage/file-store/checkouts/{_SHA}\.json(\.new)?",
        )
    )
)


def is_own(path: str) -> bool:
    """Return whether this program has written a file, or a folder with all that is in it.

    `path`: below the data folder, with slashes.
    """
    return _OWN.fullmatch(path) is not None
