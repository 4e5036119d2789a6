"""Handlers that explain why a frame was rendered again, and list the inputs that make its picture.

They run Blender on this machine's files, so the caller needs the node's token, as for a submission.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from flamenco_p2p.api.jobs.shots import comparing
from flamenco_p2p.api.request_context import Farm
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.submit.keys.explanation import FrameQuestion
from flamenco_p2p.wire.frame_explanations import FrameExplanation, FrameInputs, FrameWanted


async def explain_frame(farm: Farm, job_id: JobId, body: FrameWanted) -> FrameExplanation:
    async with _question(farm, job_id, body.frame) as question:
        return await question.explanation()


async def dump_frame_inputs(farm: Farm, job_id: JobId, body: FrameWanted) -> FrameInputs:
    async with _question(farm, job_id, body.frame) as question:
        return await question.inputs()


@asynccontextmanager
async def _question(farm: Farm, job_id: JobId, frame: int) -> AsyncIterator[FrameQuestion]:
    await farm.manager.job_control.job(job_id)
    async with comparing(farm, job_id) as (comparison, source):
        if source is None:
            raise Unknown(
                "This machine's node does not know the files of this job.",
                remedy="Ask on the machine whose node has submitted it.",
            )
        yield FrameQuestion(farm.submissions.context, comparison, source, frame)
