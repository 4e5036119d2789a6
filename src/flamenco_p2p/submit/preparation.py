"""Prepare a submission while the artist's program still reads the scene's settings."""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Sequence
from pathlib import Path

from msgspec import Struct

from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.rules.files.transfer_mode import choose_transfer_mode
from flamenco_p2p.submit.blend.scan import ScanResult, scan_blend
from flamenco_p2p.submit.blend.scan_messages import NeededFile
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.preflight import absolute_path
from flamenco_p2p.wire.jobs.submissions import ExpectedSubmission

log = logging.getLogger(__name__)


class EarlyScan(Struct, frozen=True):
    """The result of a scan for the scene with which the file opens; `shared`: see `scan_blend`."""

    shared: Sequence[str] | None
    result: ScanResult

    def fits(self, more: Sequence[str], shared: Sequence[str] | None, scene: str | None) -> bool:
        """Return whether `scan_blend` would return the same now. Blocks."""
        return (
            not more
            and not self.result.problems  # they may be solved by now
            and shared == self.shared
            and scene in ("", self.result.scene)
            and all(map(_is_unchanged, self.result.files))
        )


def _is_unchanged(file: NeededFile) -> bool:
    try:
        now = NeededFile.of(Path(os.fsdecode(file.path)), file.place)
    except OSError:
        return False
    return (now.size, now.mtime_ns, now.inode) == (file.size, file.mtime_ns, file.inode)


async def prepare(request: ExpectedSubmission, context: SubmissionContext) -> EarlyScan | None:
    """Start Blender for a .blend that will be submitted, and scan it.

    Returns None if this fails; the submission then reports the problem.
    """
    try:
        path, saved_by = await asyncio.to_thread(check_blend_file, absolute_path(request.blendfile))
        await context.start_blender(saved_by, NO_DEVICE_NEED)
        if request.only_blender:
            return None
        shared = tuple(context.shared_folders())
        choice = choose_transfer_mode(path.as_posix(), shared, request.way)
        folders = shared if choice.mode == "shared" else None
        result = await scan_blend(path, context.folder, shared=folders)
        await context.start_blender(saved_by, result.device)  # it may take another one
        return EarlyScan(folders, result)
    except FarmError:
        return None
    except Exception:  # an unexpected file must not stop the node
        log.exception("preparing the submission of “%s” failed", request.blendfile)
        return None
