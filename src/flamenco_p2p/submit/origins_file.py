"""Write the file that tells workers where a job's files came from, and which were not copied."""

import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from posixpath import basename, dirname
from typing import Final

import msgspec

from flamenco_p2p.rules.files.checkout_layout import DEEP_FOLDER
from flamenco_p2p.rules.files.origins import ORIGINS_PLACE, Origins
from flamenco_p2p.rules.files.transfer_mode import is_inside, with_forward_slashes
from flamenco_p2p.submit.blend.paths import project_of
from flamenco_p2p.submit.blend.scan_messages import NeededFile, ScanResult
from flamenco_p2p.system import drives
from flamenco_p2p.wire.submissions import FOLDER

# Only the folders nearest to the .blend are listed. If a script misses a file in another folder,
# the worker cannot tell whether the artist has that file.
MAX_FOLDERS: Final = 300
MAX_NAMES: Final = 20_000


def origins_file(
    scan: ScanResult, blendfile: Path, output: str, added: Sequence[str], folder: Path
) -> NeededFile:
    """Write the job's `Origins` into the submission's `folder`, and return that file. Blocks.

    `output` is the job's output folder. For `added`, see `added_files`.
    """
    own = (one for one in scan.files if not one.path.startswith(bytes(folder)))
    copied = {one.place: _text(one.path) for one in own if not is_inside(one.place, FOLDER)}
    paths = {place: path for place, path in copied.items() if basename(place) != basename(path)}
    for place, path in copied.items():
        while place and dirname(place) != DEEP_FOLDER:
            place, path = dirname(place), dirname(path)
            paths.setdefault(place, path)
    project, with_copies = project_of(blendfile.as_posix()), {*paths.values()}
    searched = sorted({_text(one.folder) for one in scan.searches} & with_copies)
    folders = [blendfile.parent.as_posix(), project, *searched]
    known, left_out, room = {*copied.values()}, dict[str, list[str]](), MAX_NAMES
    for one in folders:  # The loop appends to this list.
        if one in left_out or len(left_out) >= MAX_FOLDERS:
            continue
        drives.progress(one)
        with suppress(OSError), os.scandir(one) as entries:
            found = {f"{one}/{_text(each.name)}": each.is_dir() for each in entries}
            if len(names := sorted(map(basename, found.keys() - known))) <= room:
                left_out[one], room = names, room - len(names)
                below = (path for path in sorted(found) if found[path] and basename(path)[0] != ".")
                folders += [
                    path for path in below if is_inside(path, project) or path in with_copies
                ]
    origins = Origins(
        paths=paths, left_out=left_out, output=with_forward_slashes(output), added=tuple(added)
    )
    (folder / ORIGINS_PLACE).write_bytes(msgspec.json.encode(origins))
    return NeededFile.of(folder / ORIGINS_PLACE, ORIGINS_PLACE)


def _text(path: str | bytes) -> str:
    return os.fsencode(path).decode(errors="replace")
