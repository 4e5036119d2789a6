"""Reads how long the frames and probes of a job with a deadline took."""

import sqlite3

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.rules.jobs.worker_commands import PROBE_PARAMETER
from flamenco_p2p.rules.queue.deadlines import FrameTask, with_machine_times
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import Reads, query
from flamenco_p2p.store.reads.history import overridden_ms
from flamenco_p2p.store.schema import COMPLETION

DEADLINES = queries("deadlines")


class DeadlineReads(Reads):
    @query
    def frame_tasks(self, db: sqlite3.Connection, job: JobId) -> list[FrameTask]:
        """Return a job's frame and probe tasks with their times, in the order of their completion.

        This reads all tasks of the job.
        """
        tasks, since_ms = [], overridden_ms(db, job)
        rows = db.execute(DEADLINES["frame_tasks"], (job, PROBE_PARAMETER))
        for no, text, state, worker, started_ms, ended_ms, completion, samples in rows:
            period = started_ms or 0, ended_ms or 0
            measured = COMPLETION.read(completion)
            times, frames = measured.times or TaskTimes(), listed_frames(text)
            once_s = times.starting + times.copying + (times.reopening if samples else 0)
            took_s = (period[1] - period[0]) / 1000 - once_s
            rendered = len(frames) - measured.reused
            task = FrameTask(no, frames, samples or 0, TaskState(state), None, 0.0, period)
            # A frame from before the last change of the overrides had other samples, so its time
            # says nothing.
            if rendered > 0 and (samples or period[0] >= since_ms):
                frame_s = (times.rendering or took_s) / rendered
                task = task._replace(
                    worker=worker, seconds=frame_s, rest_s=took_s / rendered - frame_s,
                    start_s=times.starting / rendered,
                )  # fmt: skip
            if frames:
                tasks.append(task)
        rows = db.execute(DEADLINES["other_attempts"], (job,))
        return with_machine_times(tasks, [(worker, (start, end)) for worker, start, end in rows])

    @query
    def predecessors(self, db: sqlite3.Connection, task: TaskKey) -> list[int]:
        return [no for (no,) in db.execute(DEADLINES["predecessors"], task)]
