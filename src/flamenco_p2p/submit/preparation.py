"""Prepare a submission while the artist's program still reads the scene's settings."""

from __future__ import annotations

import asyncio
import logging

from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.rules.files.transfer_mode import choose_transfer_mode
from flamenco_p2p.submit.blend.early_scan import EarlyScan, scan_early
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.preflight import absolute_path
from flamenco_p2p.wire.jobs.submissions import ExpectedSubmission

log = logging.getLogger(__name__)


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
        early = await scan_early(path, context.folder, shared if choice.mode == "shared" else None)
        await context.start_blender(saved_by, early.result.device)  # it may take another one
        return early
    except FarmError:
        return None
    except Exception:  # an unexpected file must not stop the node
        log.exception("preparing the submission of “%s” failed", request.blendfile)
        return None
