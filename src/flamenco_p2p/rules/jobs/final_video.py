"""Decide whether a job can get a final video, and make the task for it.

The task depends on the job's preview, and through it on all frames. So whatever makes the preview
again, such as a re-rendered or added frame, also makes the final video again. Its number is the
same in every job: two requests, even in two parts of a farm, add one task.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.notices.remarks import NO_FINAL_VIDEO
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus, TaskState
from flamenco_p2p.farm.tasks import PackedTask, TaskRole
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.frames.frame_state import FrameState, by_frame
from flamenco_p2p.rules.jobs.rerendering import TaskPage
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.rules.jobs.worker_commands import (
    FINAL_SUFFIX,
    IS_FINAL_PARAMETER,
    VIDEO_COMMAND,
)

_NAME: Final = "final-video"


class Preview(NamedTuple):
    """The task of a job's preview video, and the parameters of its only command."""

    no: int
    priority: int
    parameters: Mapping[str, Any]


class JobVideos(NamedTuple):
    """The video tasks of a job.

    `has_own` is true if the job's type makes a final video itself. `final` is the state of the
    final video that a person has requested, if any.
    """

    preview: Preview | None = None
    has_own: bool = False
    final: FrameState | None = None

    @property
    def is_requested(self) -> bool:
        return self.final is not None and self.final.state is TaskState.WAITING


def is_made(final: FrameState | None) -> bool:
    """Return whether the task for a final video has really made a video.

    The task also counts as completed if it has failed or was canceled.
    """
    if final is None or final.attempt is None:
        return False
    return all(one.code != NO_FINAL_VIDEO for one in final.completion.notices)


def read_preview(no: int, priority: int, commands: bytes) -> Preview | None:
    """Return a task as a `Preview` if its only command joins frames into a video, else None.

    A final video would lack the effect of any other command.
    """
    match msgspec.json.decode(commands):
        case [{"name": name, "parameters": {"inputGlob": str(), "outputFile": str()} as values}]:
            return Preview(no, priority, values) if name == VIDEO_COMMAND else None
        case _:
            return None


def is_offered(job: Job, videos: JobVideos) -> bool:
    is_film = job.frames.total > 1 and videos.preview is not None and not videos.has_own
    is_finished = job.status is JobStatus.COMPLETED and not job.is_deleted
    return is_film and is_finished and not is_made(videos.final)


def is_last_task(job: Job, videos: JobVideos) -> bool:
    """Return whether a job is finished except for its final video."""
    is_open = videos.final is not None and videos.final.state is not TaskState.DONE
    return is_open and job.tally.done == job.tally.total - 1


def can_make(worker: Worker, nodes: Iterable[NodeView]) -> bool:
    """Return whether a worker can make final videos; its node must be a full member, no guest.

    Flamenco's workers would make another preview instead, and overwrite any file that has the
    video's name.
    """
    return any(node.id == worker.node and node.role != "guest" for node in nodes)


def require_possible(job: Job, videos: JobVideos) -> Preview:
    """Check that a job can get a final video, and return its preview task.

    Raises `Refused` and `Conflict`.
    """
    if videos.has_own:
        raise Refused(
            "The job renders the scene's own video, which is final.",
            remedy="Take it from the job's output folder.",
        )
    if videos.preview is None:
        raise Refused(
            "The job has no preview video, so the farm does not know how to join its frames.",
            remedy="Choose a video format in Blender's Output Properties, and render the scene.",
        )
    if job.is_deleted:
        raise Conflict("The job is deleted.", remedy="Restore it first.")
    if job.status is not JobStatus.COMPLETED and not is_last_task(job, videos):
        raise Conflict("The job is not finished.", remedy="Ask again when it has all its frames.")
    return videos.preview


def task_page(job: Job, preview: Preview) -> TaskPage:
    """Return the task for the final video, with its dependency."""
    stem = preview.parameters["outputFile"].rpartition(".")[0] or preview.parameters["outputFile"]
    parameters = {
        **preview.parameters,
        "inputGlob": _original_frames(preview.parameters["inputGlob"], job),
        "outputFile": f"{stem}{FINAL_SUFFIX}.mp4",
        IS_FINAL_PARAMETER: True,
    }
    commands = msgspec.json.encode([{"name": VIDEO_COMMAND, "parameters": parameters}])
    task = PackedTask(
        FINAL_VIDEO_TASK, _NAME, BLENDER_TASK_TYPE, preview.priority, 1, commands, TaskRole.VIDEO
    )
    return TaskPage([task], [(FINAL_VIDEO_TASK, [(preview.no, preview.no)])])


def _original_frames(pattern: str, job: Job) -> str:
    """Return the file pattern of a job's frames; a preview may use the JPEG beside each EXR."""
    is_exr = msgspec.json.decode(job.spec.settings).get("image_file_extension") == ".exr"
    return pattern.removesuffix(".jpg") + ".exr" if is_exr and pattern.endswith(".jpg") else pattern


def replaced_frames(own: Iterable[FrameState], others: Iterable[FrameState]) -> list[int]:
    """Return the frames of a job that other jobs have since rendered to the same files."""
    frames = by_frame(own)
    rendered = by_frame(one for one in others if one.worker and one.completion.skipped < one.steps)
    both = frames.keys() & rendered.keys()
    return sorted(frame for frame in both if rendered[frame].ended_ms > frames[frame].ended_ms)
