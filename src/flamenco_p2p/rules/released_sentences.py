"""Translate between notices and the sentences by which versions up to 0.2.1 decide.

Such a version may be a worker, the manager, or the writer of old rows. So these sentences never
change, and no other module knows them. `store/released` says at which levels they are stored.
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import Final

from msgspec import json, structs

from flamenco_p2p.common.notices import (
    Notice,
    Value,
    causes,
    errors,
    remarks,
    said,
    warnings,
    words,
)
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.files import ReturnCause
from flamenco_p2p.farm.job_reports import Code
from flamenco_p2p.farm.workers import Availability
from flamenco_p2p.rules.errors import MEMORY_ERRORS, join_errors, normalize_message

SENTENCES: Final[dict[str, str]] = {
    Cause.TEST_FRAMES: "Its test frames are there: look at them, then let it go on",
    Cause.TEST_REPEATED: "Test frames are rendered again",
    Cause.AWAITED_JOB_DELETED: "Paused, as a job that it waited for was deleted permanently",
    causes.STOPPED_REPORTING: "Its machine stopped reporting",
    causes.RESTARTED: "Its machine has restarted",
    causes.MOVED_ON_REQUEST: "Taken from its worker on request",
}
_CODES: Final = {sentence: code for code, sentence in SENTENCES.items()}

# --- A job's activity

_FAILED: Final = "Failed: "
_ALL_FAIL_ALIKE: Final = "All its tasks fail alike"
_BEGINNINGS: Final = {
    **{text: Cause(code) for code, text in SENTENCES.items() if isinstance(code, Cause)},
    _ALL_FAIL_ALIKE: Cause.SCENE, _FAILED: Cause.FAILED_TASK, "Paused": Cause.PAUSED,
    "Canceled": Cause.CANCELED, "Marked as failed": Cause.MARKED_FAILED,
    "Resumed": Cause.RESUMED, "Requeued": Cause.RESUMED, "Frame": Cause.RESUMED,
}  # fmt: skip


def read_cause(activity: str) -> Cause:
    cause = next((one for text, one in _BEGINNINGS.items() if activity.startswith(text)), None)
    return cause if cause and SENTENCES.get(cause, activity) == activity else Cause.OTHER


def failed_task_activity(of_task: str) -> str:
    return _FAILED + of_task.removeprefix(_FAILED)


def scene_activity(workers: str, of_task: str) -> str:
    return f"{_ALL_FAIL_ALIKE}, on {workers}: {of_task.removeprefix(_FAILED)}"


def shown_activity(activity: str) -> str:
    return activity.replace(_ALL_FAIL_ALIKE, words(Notice(causes.SCENE)).line)


def follows_failure(code: str, remedy: str) -> bool:
    """Return whether a job's reason for waiting is a failed, canceled or deleted earlier job."""
    has_cause = code in (Code.AFTER, Code.NOT_BEFORE) and remedy.startswith(("Requeue", "Restore"))
    return has_cause or code == Code.HELD_UP


# --- Machines, and the journal

WAKES_WHEN_NEEDED: Final = "asleep, wakes when needed"
REQUESTS_STOPPED: Final = "stopped requesting machines"


def read_availability(sent: Availability) -> Availability:
    return structs.replace(sent, is_asleep=sent.is_asleep or sent.reason == WAKES_WHEN_NEEDED)


def stops_requests(what: str) -> bool:
    """Return whether a journal entry says that the farm has stopped asking for more machines."""
    return what.startswith(REQUESTS_STOPPED)


def read_setting(detail: str) -> tuple[str, str | None]:
    """Return the key and value from a journal entry about the change of a single setting.

    The value is None if the setting was reset to its default.
    """
    key, _, rest = ("" if "," in detail else detail).partition(" ")
    return key, None if rest.startswith("back ") else rest.removeprefix("to ")


# --- A job's warnings

_CAMERA: Final = "has not chosen its camera, such as “"


def warning_sentence(warning: Notice) -> str:
    if warning.code != warnings.CAMERA_TO_CHOOSE:
        return str(warning)
    return f"The scene “{warning.values['scene']}” {_CAMERA}{warning.values['camera']}”."


@lru_cache(1024)
def read_warning(text: str) -> Notice:
    if camera := text.partition(_CAMERA)[2].removesuffix("”."):
        return said(text, warnings.CAMERA_TO_CHOOSE).with_values(camera=camera)
    return said(text).with_values(path=text.partition("“")[2].partition("”")[0])


# --- Why an attempt has ended

_EARLIER: Final = (
    "An earlier frame, on which this one depends, went wrong; see the first one that has failed. "
)
_DETAILS: Final = {
    "workers": re.compile(rf"^{_ALL_FAIL_ALIKE}, on (.*?): "),
    "earlier": re.compile(re.escape(_EARLIER)),
    "frame": re.compile(r" \(at frame (-?[0-9]{1,9})\)$"),
    "exit_code": re.compile(r" \(command exited abnormally with code (-?[0-9]{1,12})\)"),
}
_ERRORS: Final = {
    errors.OVERRIDE_FAILS: r"the override .+ does not hold",
    errors.OVERRIDE_REMOVED: r"the override .+ was removed",
    errors.SCRIPT_TO_RUN: r"python script of the job.*, line # \(",
    errors.SCRIPT: r"python (?:code failed|script of the job(?!.*, line # \())|driver in the file",
    errors.NO_CAMERA: r"has no camera",
    errors.NO_SCENE: r"has no scene",
    errors.NO_DENOISER: r"this blender lacks openimagedenoise",
    errors.NO_FEATURE: r"this blender lacks",
    errors.NO_ENGINE: r"has no render engine",
    errors.NO_FORMAT: r"does not know the render format",
    errors.NO_CARD: r"has no graphics card",
    errors.NO_OPTIX: r"set to the optix denoiser",
    errors.DEVICE_LOST: r"graphics driver was reset",
    errors.CARD_TOO_SMALL: r"memory of this machine's graphics card",
    errors.KILLED: r"ended from outside",
    errors.NEWER_FILE: r"\bnewer blender\b",
    errors.FORBIDDEN_NAME: r"windows forbids a name",
    errors.PATH_TOO_LONG: r"too long for windows",
    errors.NOT_SAVED: r"could not write|said it saved",
    errors.CANNOT_START: r"cannot start",
    errors.MISSING_FILE: r"not there",
    errors.TIME_LIMIT: r"longer than the limit",
    errors.SILENT: r"nothing was heard of it|it is frozen|it was silent for",
    errors.STALLED: r"it stalled",
    errors.CRASHED: r"blender crashed",
}
_KEYWORDS: Final = {
    **{code: one for code, one in _ERRORS.items() if re.fullmatch(r"[a-z' ]+", one)},
    **dict.fromkeys((errors.SCRIPT, errors.SCRIPT_TO_RUN), "python script of the job"),
    **dict.fromkeys((errors.CARD_FAILED, errors.USED_CARD), "graphics card"),
    **dict.fromkeys(MEMORY_ERRORS, "out of memory"),
    errors.NO_OSL_CARD: "has no graphics card",
}
"""Older versions search an error for these words, to decide on retries, stops and repairs."""
_ADDED: Final = re.compile(rf"\[(?:{'|'.join(_KEYWORDS.values())})\] ")


def error_sentence(error: Notice) -> str:
    """Return an error's text, prefixed with any keywords for older versions that it now lacks."""
    read = read_error(text := str(error))
    lost = (one for code, one in _KEYWORDS.items() if error.concerns(code) > read.concerns(code))
    return "".join(f"[{one}] " for one in lost if one not in text.lower()) + text


def error_activity(error: Notice, beginning: str = _FAILED) -> str:
    """Return the activity text of a failed task.

    It includes the exit code, because job types and people search for that.
    """
    values = error.values
    code = " (command exited abnormally with code {exit_code})" * ("exit_code" in values)
    details = (code + " (at frame {frame})" * ("frame" in values)).format_map(values)
    return f"{beginning}{_EARLIER * ('earlier' in values)}{error_sentence(error)}{details}"


@lru_cache(1024)
def read_error(activity: str) -> Notice:
    """Parse the error in the activity text of a failed task or job, whichever program wrote it."""
    text, values = activity.removeprefix(_FAILED), dict[str, Value]()
    for name, pattern in _DETAILS.items():
        if found := pattern.search(text):
            text, value = pattern.sub("", text), found[1] if pattern.groups else True
            values[name] = int(value) if name in ("frame", "exit_code") else value
    general = normalize_message(text)
    codes = [code for code, one in _ERRORS.items() if re.search(one, general, re.IGNORECASE)]
    return join_errors([said(text)], *codes).with_values(text=_ADDED.sub("", text), **values)


def read_ending(message: str, *, has_failed: bool) -> Notice:
    if (code := _CODES.get(message)) is None and has_failed:
        return read_error(message)
    return said(message, code or "")


def read_return_cause(cause: str, activity: str) -> ReturnCause | None:
    """Return why a worker has given a task back, or None if this version knows no such cause."""
    if not cause and "has no room for the job's files" in activity:
        return ReturnCause.NO_DISK_SPACE
    return next((one for one in ReturnCause if one == cause), None)


# --- Completions

_MAYBE_INCOMPLETE: Final = "Something may be missing in the frames."
_MAYBE_WRONG: Final = "Frames may look wrong."
_MISSING_FILE: Final = re.compile(rf"[^.]* is missing: (.+?)\. {re.escape(_MAYBE_INCOMPLETE)}")
_GB: Final = 1e9
_BEGINNING: Final = re.compile(r"Completed(?: with up to [0-9.]+ GB of memory)?")
# A number has at most nine digits, so that even as gigabytes it fits an integer in the farm's log.
_NUMBER: Final = r"([0-9]{1,9}\.[0-9]+)"
_MESSAGE: Final = re.compile(
    rf"Completed(?: with up to {_NUMBER} GB of memory)?"
    rf"( \((?:no rendering|rendering {_NUMBER} s(?:, starting {_NUMBER} s)?"
    rf"(?:, reopening {_NUMBER} s)?(?:, copying {_NUMBER} s)?(?:, saving {_NUMBER} s)?)[^)]*\))?"
    r"(?:\. (.+))?",
    re.DOTALL,
)
_completions: Final = json.Decoder(Completion)


def remark_sentence(remark: Notice) -> str:
    end = _MAYBE_WRONG if remark.code == remarks.PYTHON_FAILED else _MAYBE_INCOMPLETE
    is_unmarked = remark.code in remarks.AFTER_ERRORS and end not in str(remark)
    return f"{remark} {end}" if is_unmarked else str(remark)


def read_remark(text: str) -> Notice:
    if text.endswith(_MAYBE_WRONG):
        return said(text, remarks.PYTHON_FAILED)
    return said(text, remarks.INCOMPLETE * (_MAYBE_INCOMPLETE in text or _MAYBE_WRONG in text))


def separate_remarks(remark: Notice) -> list[Notice]:
    """Split a task's joined remarks into one notice for each missing file, and one for the rest."""
    text = str(remark.values.get("text", ""))
    if "path" in remark.values or not (files := [*_MISSING_FILE.finditer(text)]):
        return [remark]
    missing = [said(one[0].strip(), remarks.MISSING).with_values(path=one[1]) for one in files]
    rest = _MISSING_FILE.sub("", text).strip()
    return [*missing, read_remark(rest)] if rest else missing


def with_remarks(completion: Completion, more: Sequence[Notice]) -> Completion:
    notices = (*completion.notices, *(one.worded() for one in more))
    text = " ".join(map(remark_sentence, notices))
    return structs.replace(completion, remarks=text, notices=notices)


def completion_message(peak_bytes: int, sentences: Sequence[str] = ()) -> str:
    """Return the activity text of a completed task, with its peak memory unless that is tiny.

    The memory is that of the process, because Blender's own numbers are too low: Blender 5 reports
    no memory for most scenes, and Blender 3 and 4 leave out much.
    """
    gigabytes = f"{peak_bytes / _GB:.2f}"
    text = "Completed" if gigabytes == "0.00" else f"Completed with up to {gigabytes} GB of memory"
    return ". ".join((text, " ".join(sentences))) if sentences else text


def add_times(message: str, times: TaskTimes) -> str:
    """Add the task's times to a `completion_message`."""
    if (beginning := _BEGINNING.match(message)) is None:
        return message
    phases = [
        f"{phase} {seconds:.{2 if seconds >= 0.01 else 3}f} s"
        for phase, seconds in structs.asdict(_as_shown(times)).items()
        if seconds
    ]
    text = ", ".join(phases) or "no rendering"
    return f"{beginning[0]} ({text}){message[beginning.end() :]}"


def reported_completion(
    message: str, times: TaskTimes | None, memory_bytes: int | None, notices: Sequence[Notice]
) -> Completion:
    """Return the facts of a completed task from its worker's report.

    Times are rounded as the report's message shows them.
    """
    if memory_bytes is None and not notices:
        completion = read_completion(message)
    else:
        completion = with_remarks(Completion(memory_bytes or 0), notices)
    return completion if times is None else structs.replace(completion, times=_as_shown(times))


def _as_shown(times: TaskTimes) -> TaskTimes:
    """Round a task's times to hundredths of a second, as messages show them.

    The rendering time never becomes 0, since that marks tasks that do other work.
    """
    if not times.rendering:
        return TaskTimes()
    rendering, *others = (round(seconds, 2) for seconds in structs.astuple(times))
    return TaskTimes(rendering or max(0.001, round(times.rendering, 3)), *others)


def stored_completion(column: str, message: str) -> Completion:
    """Return the facts of a completed attempt from its stored row.

    Farms with older members store only the `message`, which is then parsed.
    """
    return _with_notices(_completions.decode(column)) if column else read_completion(message)


def read_completion(message: str) -> Completion:
    """Parse a `completion_message`; any other text, as from Flamenco's workers, gives no facts."""
    if (match := _MESSAGE.fullmatch(message)) is None:
        return Completion()
    gigabytes, has_times, *phases, text = match.groups("")
    times = TaskTimes(*[float(one or 0) for one in phases]) if has_times else None
    return _with_notices(Completion(round(float(gigabytes or 0) * _GB), times, text))


def _with_notices(completion: Completion) -> Completion:
    if completion.notices or not completion.remarks:
        return completion
    return structs.replace(completion, notices=(read_remark(completion.remarks),))
