"""Reads which files the versions of a shot have put into their folder, copied or shared."""

import sqlite3
from collections import defaultdict
from collections.abc import Iterable

from msgspec import Struct

from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK, MAX_TASK_NUMBER, AttemptId, JobId
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.files.transfer_mode import OUTPUTS_REFERENCE
from flamenco_p2p.rules.frames.blender_arguments import FrameNames, is_frame_of_video
from flamenco_p2p.rules.frames.frame_state import FrameState, oldest_first
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.rules.jobs.final_video import is_made, read_preview
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import Reads, query
from flamenco_p2p.store.reads.frames import frame_states

FILES, TASKS = queries("files"), queries("tasks")

_INTERIM_ROLES = (TaskRole.TEST, TaskRole.PROBE, TaskRole.SLICE)


class PlacedFile(Struct, frozen=True, gc=False):
    """A result of a job that stays in its output folder, unlike a test frame or a slice.

    In a shared folder, `blob` is None and `path` is absolute. `frame` is None unless the file is
    the picture of a frame. `renderer` is the job that has rendered the file, which for a kept frame
    is an earlier version. `joins_frames` is true for a preview video or a final video.
    """

    path: str
    blob: Blob | None
    frame: int | None
    renderer: JobId
    attempt: AttemptId | None
    ended_ms: int
    joins_frames: bool
    is_final_video: bool


class FolderReads(Reads):
    @query
    def files(self, db: sqlite3.Connection, job: JobId) -> list[PlacedFile]:
        """Return the files that a job has put into its folder; undelivered results are left out."""
        return _files(db, job, 0, MAX_TASK_NUMBER)

    @query
    def videos(self, db: sqlite3.Connection, job: JobId) -> list[PlacedFile]:
        tasks = db.execute(FILES["video_tasks"], (job, FINAL_VIDEO_TASK)).fetchall()
        numbers = (*(no for _, no, _ in tasks), FINAL_VIDEO_TASK)
        return [one for no in numbers for one in _files(db, job, no, no) if one.joins_frames]

    @query
    def sharing_output(self, db: sqlite3.Connection, job: JobId) -> list[JobId]:
        """Return the other jobs that save to the same files of a shared folder."""
        return [JobId(other) for other, _ in db.execute(FILES["sharing_output"], (job,))]


def _files(db: sqlite3.Connection, job: JobId, first: int, last: int) -> list[PlacedFile]:
    """Return the files that the tasks from `first` to `last` have put into the job's folder.

    The paths are read with two queries for all tasks, as a job may have many thousands.
    """
    copied = defaultdict[tuple[int, AttemptId | None], list[tuple[str, Blob | None]]](list)
    for no, attempt, path, *blob in db.execute(FILES["results_of_tasks"], (job, first, last)):
        copied[no, attempt].append((path, Blob(*blob)))
    shared = defaultdict[tuple[int, int], list[tuple[str, Blob | None]]](list)
    for no, epoch, path in db.execute(FILES["outputs_of_tasks"], (job, first, last)):
        shared[no, epoch].append((path, None))
    found: dict[str, PlacedFile] = {}
    for state in oldest_first(frame_states(db, job, first, last)):
        if not (state.is_undelivered or state.role in _INTERIM_ROLES):
            files = copied[state.task, state.attempt] or shared[state.task, state.epoch]
            files = files or _shared_video(db, job, state)
            found |= {one.path: one for one in _of_task(db, job, state, files)}
    return [*found.values()]


def _shared_video(
    db: sqlite3.Connection, job: JobId, state: FrameState
) -> list[tuple[str, Blob | None]]:
    """Return the path of a finished video in a shared folder, as a list of at most one file.

    The path is taken from the task's command, because workers report only the files that Blender
    saves.
    """
    if not (_joins_frames(state) and is_made(state)):
        return []
    (commands,) = db.execute(TASKS["commands"], (job, state.task)).fetchone()
    video = read_preview(state.task, 0, commands)
    path = str(video.parameters["outputFile"]) if video else ""
    return [(path, None)] if path and not path.startswith(OUTPUTS_REFERENCE) else []


def _joins_frames(state: FrameState) -> bool:
    return state.task == FINAL_VIDEO_TASK or state.role is TaskRole.PREVIEW


def _of_task(
    db: sqlite3.Connection, job: JobId, state: FrameState, files: list[tuple[str, Blob | None]]
) -> Iterable[PlacedFile]:
    names = None
    if files and state.role.is_picture and not state.frames.isdecimal():
        names = FrameNames.of_task(*db.execute(TASKS["commands"], (job, state.task)).fetchone())
    for path, blob in files:
        if is_range_file(path) or is_frame_of_video(path.replace("\\", "/")):
            continue
        frame = None
        if state.role.is_picture and is_image(path):
            frame = names.frame_in_path(path) if names else int(state.frames)
        yield PlacedFile(
            path=path,
            blob=blob,
            frame=frame,
            renderer=state.completion.kept.job if state.completion.kept else job,
            attempt=state.attempt,
            ended_ms=state.ended_ms,
            joins_frames=_joins_frames(state),
            is_final_video=state.task == FINAL_VIDEO_TASK,
        )
