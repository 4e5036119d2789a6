"""Reads which frames a job has kept, and which ones a later version can keep from it."""

import sqlite3

import msgspec

from flamenco_p2p.farm.completion import KeptSource
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.jobs import FIRST_EPOCH
from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.rules.frames.blender_arguments import FrameNames
from flamenco_p2p.rules.frames.frame_state import FrameState, by_frame
from flamenco_p2p.rules.frames.raw_passes import OwnedFrame
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.reads.farm import Reads, query
from flamenco_p2p.store.reads.frames import frame_states

FILES, HISTORY, TASKS = map(queries, ("files", "history", "tasks"))


class KeptReads(Reads):
    @query
    def sources(self, db: sqlite3.Connection, job: JobId) -> dict[KeptSource, str]:
        """Return a job's kept frames as comma-separated numbers, by the version they come from."""
        rows = db.execute(HISTORY["kept_frames"], (job,))
        return {msgspec.json.decode(source, type=KeptSource): frames for source, frames in rows}

    @query
    def frame_tasks(self, db: sqlite3.Connection, job: JobId) -> dict[str, int]:
        """Return the numbers of the tasks that render a job's final frames, by their `frames`."""
        rows = db.execute(TASKS["roles"], (job,))
        return {frames: no for no, role, frames, _ in rows if role == "frame"}

    @query
    def finished_frames(self, db: sqlite3.Connection, job: JobId) -> list[FinishedFrame]:
        """Return the finished frames that have the job's present overrides, and await no check."""
        found = []
        unchecked = {no for (no,) in db.execute(TASKS["unchecked"], (job, FIRST_EPOCH))}
        for frame, state in sorted(by_frame(frame_states(db, job)).items()):
            if state.is_earlier or state.task in unchecked:
                continue
            task = job, state.task
            rows = db.execute(FILES["results_of_attempt"], (*task, state.attempt, ""))
            results = [OutputFile(*row) for row in rows]
            paths = [at for at, epoch in db.execute(TASKS["outputs"], task) if epoch == state.epoch]
            if state.frames != str(frame):
                names = FrameNames.of_task(*db.execute(TASKS["commands"], task).fetchone())
                results = [one for one in results if names.frame_in_path(one.path) == frame]
                paths = [one for one in paths if names.frame_in_path(one) == frame]
            completion = state.completion
            finished = FinishedFrame(
                frame,
                tuple(results),
                tuple(paths),
                ended_ms=state.ended_ms,
                is_proved=completion.kept.proved if completion.kept else bool(state.worker),
                took_ms=state.took_ms // max(1, state.steps),
                peak_bytes=completion.peak_bytes,
                key=next((one for one in completion.keys if one.frame == frame), None),
                opened=completion.opened,
                has_raw_passes=frame in _pass_names(state),
                is_finished_again=bool(completion.finished_again),
            )
            found.append(finished)
        return found

    @query
    def raw_passes(self, db: sqlite3.Connection, job: JobId) -> dict[int, tuple[OwnedFrame, int]]:
        """Return by frame the worker that has its raw passes, and when the frame was completed."""
        return {
            frame: (OwnedFrame(state.worker, frame, name), state.ended_ms)
            for frame, state in by_frame(frame_states(db, job)).items()
            if state.worker and not state.is_earlier and (name := _pass_names(state).get(frame))
        }

    @query
    def makers(self, db: sqlite3.Connection, job: JobId) -> dict[int, WorkerId]:
        """Return the worker that has rendered each frame of a job.

        For a kept frame, this is the worker that rendered it for the earlier version.
        """
        states = by_frame(frame_states(db, job))
        sources = {one.completion.kept.job for one in states.values() if one.completion.kept}
        earlier = {source: by_frame(frame_states(db, source)) for source in sources}
        for frame, state in states.items():
            if kept := state.completion.kept:
                states[frame] = earlier[kept.job].get(frame, state)
        return {frame: state.worker for frame, state in states.items() if state.worker}

    @query
    def finished_again(self, db: sqlite3.Connection, job: JobId) -> int:
        """Return how many of a job's frames were only composited, from saved render passes."""
        return len(db.execute(TASKS["finished_again"], (job,)).fetchall())


def _pass_names(state: FrameState) -> dict[int, str]:
    return dict(passes.names) if (passes := state.completion.raw_passes) else {}
