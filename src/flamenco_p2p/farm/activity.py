"""The stored activities that say why a job has paused or failed, and the one place that reads them.

Rows and log records of all versions hold these sentences and nothing else about the cause, so they
must stay as they are. Rules decide by `Cause`.
"""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from flamenco_p2p.farm.patterns import lazy_pattern

TEST_FRAMES_READY: Final = "Its test frames are there: look at them, then let it go on"
TEST_REPEATED: Final = "Test frames are rendered again"
"""Also the activity of the pause that follows them."""
AWAITED_JOB_DELETED: Final = "Paused, as a job that it waited for was deleted permanently"
FAILED: Final = "Failed: "
"""How the activity of a failed task begins, and that of a job whose tasks have ended with it."""
IN_AN_EARLIER_FRAME: Final = (
    "An earlier frame, on which this one depends, went wrong; see the first one that has failed. "
)
"""Precedes an error that came while Blender evaluated the frames before the task's own."""
_ALL_FAIL_ALIKE: Final = "All its tasks fail alike"
_EXIT_CODE: Final = lazy_pattern(r" \(command exited abnormally with code -?[0-9]+\)")
_FRAME: Final = lazy_pattern(r" \(at frame (-?[0-9]{1,9})\)$")


class Cause(Enum):
    """Why the farm has paused or failed a job. `OTHER`: it has not, or people have said why."""

    TEST_FRAMES = auto()  # they wait for approval
    AWAITED_JOB_DELETED = auto()
    FAILED_TASK = auto()
    SCENE = auto()  # it cannot be rendered, so the job was stopped
    OTHER = auto()


def cause_of(activity: str) -> Cause:
    """Return the cause that a job's activity names."""
    if activity == TEST_FRAMES_READY:
        return Cause.TEST_FRAMES
    if activity == AWAITED_JOB_DELETED:
        return Cause.AWAITED_JOB_DELETED
    if activity.startswith(_ALL_FAIL_ALIKE):
        return Cause.SCENE
    return Cause.FAILED_TASK if activity.startswith(FAILED) else Cause.OTHER


def scene_failure(workers: str, activity: str) -> str:
    """Return the activity of a job whose tasks all fail on these workers, from that of one task."""
    return f"{_ALL_FAIL_ALIKE}, on {workers}: {failure_message(activity)}"


def failure_message(activity: str) -> str:
    """Return the error alone, of a failed task or job."""
    if activity.startswith(_ALL_FAIL_ALIKE):
        return activity.partition(": ")[2]
    return activity.removeprefix(FAILED)


def with_frame(error: str, frame: int) -> str:
    """Add to the error of a task with several frames at which one it came."""
    return f"{error} (at frame {frame})"


def split_frame(activity: str) -> tuple[str, int | None]:
    """Return the two parts of `with_frame`."""
    found = _FRAME.search(activity)
    return (activity[: found.start()], int(found[1])) if found else (activity, None)


def error_text(activity: str) -> str:
    """Return the error for people: without its program's exit code, and where it came."""
    return _without_details(failure_message(activity))


def _without_details(text: str) -> str:
    return _EXIT_CODE.sub("", split_frame(text)[0]).replace(IN_AN_EARLIER_FRAME, "")


def stop_text(activity: str) -> str:
    """Return the activity of a stopped job in the words of artists."""
    return _without_details(activity).replace(_ALL_FAIL_ALIKE, "All its frames fail alike")
