"""Let the Blender that waits for a job on this node read the settings of its scene."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.bundled_files import bundled_folder
from flamenco_p2p.farm.devices import NO_DEVICE_NEED
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.files.temporary_folder import temporary_folder
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.preflight import absolute_path
from flamenco_p2p.wire.jobs.submissions import ExpectedSubmission, SceneQuestion, SceneReply

READ_SCENE: Final = Path(__file__).with_name("read_scene.py")
ADDON_CORE: Final = bundled_folder("blender_addon") / "core"


async def takes_questions(expected: ExpectedSubmission, context: SubmissionContext) -> bool:
    """Start Blender for a submission; return whether it is the one that should read the scene."""
    if not expected.blender:
        return False
    try:
        _, saved_by = await asyncio.to_thread(check_blend_file, absolute_path(expected.blendfile))
        await context.start_blender(saved_by, NO_DEVICE_NEED)
    except FarmError:
        return False
    return context.waiting_blender(expected.blender) is not None


async def answer(question: SceneQuestion, context: SubmissionContext) -> SceneReply:
    """Return what `read_scene` answers; nothing if anything goes wrong."""
    if (call := context.waiting_blender(question.blender)) is not None:
        async with temporary_folder(context.folder) as folder:
            file, request = folder / "answer.json", question.request | {"core": str(ADDON_CORE)}
            await call(READ_SCENE, "answer_and_forget", [request, question.folder, str(file)])
            with suppress(OSError):
                return SceneReply(answer=await asyncio.to_thread(file.read_text, "utf-8"))
    return SceneReply()
