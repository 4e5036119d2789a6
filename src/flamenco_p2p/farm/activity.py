"""Why a job has paused or failed, and the sentences that say so in its activity.

Rules decide by `Cause`. Versions up to 0.2.0 decide by the sentences, so these must not change.
"""

from __future__ import annotations

import re
from enum import StrEnum
from typing import Final

TEST_FRAMES_READY: Final = "Its test frames are there: look at them, then let it go on"
TEST_REPEATED: Final = "Test frames are rendered again"
AWAITED_JOB_DELETED: Final = "Paused, as a job that it waited for was deleted permanently"
FAILED: Final = "Failed: "
"""How the activity of a failed task begins, and that of a job whose tasks have ended with it."""
IN_AN_EARLIER_FRAME: Final = (
    "An earlier frame, on which this one depends, went wrong; see the first one that has failed. "
)
"""Precedes an error that came while Blender evaluated the frames before the task's own."""
ALL_FAIL_ALIKE: Final = "All its tasks fail alike"
MOVED_ON_REQUEST: Final = "Taken from its worker on request"
STOPPED_REPORTING: Final = "Its machine stopped reporting"  # such an attempt may be resumed

_EXIT_CODE: Final = re.compile(r" \(command exited abnormally with code -?[0-9]+\)")
_FRAME: Final = re.compile(r" \(at frame (-?[0-9]{1,9})\)$")


class Cause(StrEnum):
    """Why the farm has paused, resumed or failed a job. `OTHER`: it has not, or people have."""

    TEST_FRAMES = "test-frames"  # they wait for approval
    TEST_REPEATED = "test-repeated"  # they are rendered again, and the job pauses after them
    AWAITED_JOB_DELETED = "awaited-job-deleted"
    FAILED_TASK = "failed-task"
    SCENE = "scene"  # it cannot be rendered, so the job was stopped
    OTHER = ""


def scene_failure(workers: str, activity: str) -> str:
    """Return the activity of a job whose tasks all fail on these workers, from that of one task."""
    return f"{ALL_FAIL_ALIKE}, on {workers}: {failure_message(activity)}"


def failure_message(activity: str) -> str:
    """Return the error alone, of a failed task or job."""
    if activity.startswith(ALL_FAIL_ALIKE):
        return activity.partition(": ")[2]
    return activity.removeprefix(FAILED)


def with_frame(error: str, frame: int) -> str:
    """Add to the error of a task with several frames, or earlier ones, at which one it came."""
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
    return in_frames(_without_details(activity))


def in_frames(activity: str) -> str:
    """Return a stored activity in the words that people are shown."""
    return activity.replace(ALL_FAIL_ALIKE, "All frames tried so far fail alike")
