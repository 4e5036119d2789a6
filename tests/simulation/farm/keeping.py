"""What the artist's machine and the workers do for a job that keeps frames of an earlier one."""

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.jobs import FIRST_EPOCH
from flamenco_p2p.farm.kept import FrameFiles, Keep
from flamenco_p2p.rules.frames.frame_ranges import format_frames


async def frames_to_keep(job, node, record):
    """Return the `Keep` of a submission, or None. The machine must have the frames' files."""
    fix = job.plan.fix
    if fix is None or (earlier := record.jobs.get(fix.earlier)) is None:
        return None
    try:
        finished = await node.call(lambda to: to.manager.keeping.finished_frames(earlier.id))
    except Refused:  # it is deleted, or this part of the farm does not know it
        return None
    files = tuple(
        FrameFiles(one.frame, one.results)
        for one in finished.frames
        if one.frame in fix.kept and one.results and node.blobs.has(one.results[0].blob)
    )
    if not files:
        return None
    for one in files:
        (file,) = one.results
        job.kept[one.frame] = record.pictures[node.blobs.read(file.blob, 0, file.size)]
    record.say(node.name, f"  keeps {', '.join(map(str, job.kept.values()))}")
    return Keep(
        job_id=format_id(earlier.id), frames=format_frames(job.kept), proved=True, files=files,
        node=format_id(node.id),
    )  # fmt: skip


def finds_difference(job, task, frame, machine):
    """Return whether a worker's check of a frame fails. A repeated frame is no check."""
    if not job.kept:
        return False
    fix = job.plan.fix
    is_repeated = any((one.epoch or 0) > FIRST_EPOCH for one in (task, *task.batch))
    return frame == fix.checked and machine in fix.differs_on and not is_repeated
