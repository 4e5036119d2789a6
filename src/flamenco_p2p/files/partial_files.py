"""Names for files that are still being written into people's folders.

They have no leading dot: Samba marks such a file as hidden, and the mark can outlast its renaming.
Nor do they contain the final name, so that no pattern for a sequence of frames finds them.
"""

import hashlib
import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.system.disk import delete_file

SUFFIX: Final = ".part"


def partial_name(purpose: str) -> str:
    """Return the temporary name for a file that is being written.

    The name depends only on `purpose`, so a retry after a crash reuses the file that was left.
    """
    return hashlib.sha256(os.fsencode(purpose)).hexdigest()[:16] + SUFFIX


def delete_hidden(path: Path) -> None:
    """Delete the temporary file that version 0.3.0 or older may have left for `path`. Blocks.

    These versions used the same name with a leading dot.
    """
    with suppress(OSError):
        delete_file(path.with_name(f".{path.name}"))


def partial_path(target: Path) -> Path:
    """Return the temporary path at which to write `target`, which must have only one writer.

    A leftover of an older version is deleted. Blocks.
    """
    delete_hidden(target.with_name(target.name + SUFFIX))
    return target.with_name(partial_name(target.name))
