"""Note the state in which a job's files are submitted from a shared folder."""

import os
from pathlib import Path

from flamenco_p2p.farm.completion import OpenedFile
from flamenco_p2p.submit.blend.scan_messages import ScanResult
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE


def shared_files(blendfile: str, scan: ScanResult) -> list[OpenedFile]:
    """Return the name, size and time of the .blend and its libraries, as they were scanned."""
    scanned = {one.path: one for one in scan.files}
    files = []
    for path in map(Path, (blendfile, *scan.libraries)):
        if file := scanned.get(os.fsencode(path.as_posix())):
            name = path.name.encode(errors="replace").decode()
            files.append(OpenedFile(name, file.size, file.mtime_ns // 10**6))
    return files[:MAX_AT_ONCE]
