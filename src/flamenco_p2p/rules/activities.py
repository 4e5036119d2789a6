"""Word the activity of an ended task or a failed job, which people and Flamenco's programs read.

The farm itself decides by notices and never reads these texts.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import structs

from flamenco_p2p.common.notices import Notice, causes, said
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.rules.errors import join_errors

_FAILED: Final = "Failed: "  # Flamenco's workers begin the activity of a failed task with this.
_EARLIER: Final = (
    "An earlier frame, on which this one depends, went wrong; see the first one that has failed. "
)
_GB: Final = 1e9


def error_text(error: Notice) -> str:
    """Return an error with its frame and its exit code, for which job types and people search."""
    values, text = error.values, str(error)
    if "exit_code" in values:
        text += f" (command exited abnormally with code {values['exit_code']})"
    if "frame" in values:
        text += f" (at frame {values['frame']})"
    return _EARLIER + text if "earlier" in values else text


def failed_activity(why: str) -> str:
    return _FAILED + why.removeprefix(_FAILED)


def scene_activity(workers: str, error: Notice) -> str:
    """Return the activity of a job that was stopped, as its tasks fail alike on these workers."""
    return str(Notice(causes.SCENE, {"workers": workers, "error": error_text(error)}))


def quoted_error(activity: str) -> Notice:
    """Return the error for a failure that has only a text: a Flamenco worker's, or a person's."""
    return join_errors([said(activity.removeprefix(_FAILED))])


def completed_activity(
    peak_bytes: int = 0, times: TaskTimes | None = None, remarks: Sequence[Notice] = ()
) -> str:
    """Return the activity of a completed task, with its peak memory unless that is tiny.

    The memory is that of the process, because Blender's own numbers are too low: Blender 5 reports
    no memory for most scenes, and Blender 3 and 4 leave out much.
    """
    gigabytes = f"{peak_bytes / _GB:.2f}"
    text = "Completed" if gigabytes == "0.00" else f"Completed with up to {gigabytes} GB of memory"
    if times is not None:
        text += f" ({_phases(times) or 'no rendering'})"
    return f"{text}. {' '.join(map(str, remarks))}" if remarks else text


def _phases(times: TaskTimes) -> str:
    return ", ".join(
        f"{phase} {seconds:.{2 if seconds >= 0.01 else 3}f} s"
        for phase, seconds in structs.asdict(rounded_times(times)).items()
        if seconds
    )


def rounded_times(times: TaskTimes) -> TaskTimes:
    """Round a task's times to hundredths of a second, as its activity shows them.

    The rendering time never becomes 0, since that marks tasks that do other work.
    """
    if not times.rendering:
        return TaskTimes()
    rendering, *others = (round(seconds, 2) for seconds in structs.astuple(times))
    return TaskTimes(rendering or max(0.001, round(times.rendering, 3)), *others)
