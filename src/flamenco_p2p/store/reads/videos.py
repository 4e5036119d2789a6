"""Reads which videos a job has, and whether a shared folder still has its frames."""

import sqlite3

from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK, JobId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus, TaskState
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.jobs.final_video import JobVideos, read_preview, replaced_frames
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import Reads, query
from flamenco_p2p.store.reads.frames import frame_states

FILES, TASKS = queries("files"), queries("tasks")


class VideoReads(Reads):
    @query
    def of_job(self, db: sqlite3.Connection, job: Job, *, in_any_state: bool = False) -> JobVideos:
        """Return which videos a job has, and the state of its final video.

        Views call this often, so the tasks of a job that is not completed are searched only with
        `in_any_state`.
        """
        no = FINAL_VIDEO_TASK
        final = next(frame_states(db, job.id, no, no, at_least=TaskState.WAITING), None)
        if job.status is not JobStatus.COMPLETED and not in_any_state:
            return JobVideos(final=final)
        tasks = db.execute(FILES["video_tasks"], (job.id, no)).fetchall()
        has_own = any(role == TaskRole.VIDEO for role, _, _ in tasks)
        if has_own or len(tasks) != 1:
            return JobVideos(has_own=has_own, final=final)
        _, preview_no, priority = tasks[0]
        (commands,) = db.execute(TASKS["commands"], (job.id, preview_no)).fetchone()
        preview = read_preview(preview_no, priority, commands)
        return JobVideos(preview, final=final)

    @query
    def replaced_in_shared_folder(
        self, db: sqlite3.Connection, job: JobId
    ) -> tuple[JobId, str, list[int]] | None:
        """Return the newest other job that has overwritten frames of `job` in a shared folder.

        The result has that job's id, its name and the overwritten frames. It is None if there is no
        such job.
        """
        own = [*frame_states(db, job)]
        for other, name in db.execute(FILES["sharing_output"], (job,)).fetchall():
            if frames := replaced_frames(own, frame_states(db, other)):
                return JobId(other), name, frames
        return None
