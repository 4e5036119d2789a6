"""Parses the sentences in which old formats keep facts that now have fields.

These are the wordings of released versions, so they never change.
"""

import re
from functools import lru_cache
from typing import Any, Final

import msgspec

from flamenco_p2p.common.notices import Notice, Value, causes, errors, remarks, said, warnings
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.completion import Completion, TaskTimes
from flamenco_p2p.farm.hooks import HOOK_PREFIX, PROVIDER
from flamenco_p2p.rules.errors import join_errors, normalize_message


def is_temporary(software: str) -> bool:
    return software.endswith(" (temporary)")


# --- A job's activity

_FAILED: Final = "Failed: "
_ALL_FAIL_ALIKE: Final = "All its tasks fail alike"
_ACTIVITIES: Final = {
    "Its test frames are there: look at them, then let it go on": Cause.TEST_FRAMES,
    "Test frames are rendered again": Cause.TEST_REPEATED,
    "Paused, as a job that it waited for was deleted permanently": Cause.AWAITED_JOB_DELETED,
}
_FAILURES: Final = {_ALL_FAIL_ALIKE: Cause.SCENE, _FAILED: Cause.FAILED_TASK}
_REQUESTS: Final = {
    "Paused": Cause.PAUSED,
    "Canceled": Cause.CANCELED,
    "Marked as failed": Cause.MARKED_FAILED,
    "Resumed": Cause.RESUMED,
    "Requeued": Cause.RESUMED,
    "Frame": Cause.RESUMED,
}


def read_cause(activity: str) -> Cause:
    return _ACTIVITIES.get(activity) or _by_beginning(_FAILURES | _REQUESTS, activity)


def read_request(activity: str) -> Cause:
    """Return the cause if it is a person's request, which the formats 10 to 14 do not store."""
    return _by_beginning(_REQUESTS, activity)


def _by_beginning(beginnings: dict[str, Cause], activity: str) -> Cause:
    return next((one for text, one in beginnings.items() if activity.startswith(text)), Cause.OTHER)


# --- A job's warnings


def read_warning(text: str) -> Notice:
    if camera := text.partition("has not chosen its camera, such as “")[2].removesuffix("”."):
        return said(text, warnings.CAMERA_TO_CHOOSE).with_values(camera=camera)
    return said(text).with_values(path=text.partition("“")[2].partition("”")[0])


# --- Why an attempt has ended

_ENDINGS: Final = {
    "Its machine stopped reporting": causes.STOPPED_REPORTING,
    "Its machine has restarted": causes.RESTARTED,
    "Taken from its worker on request": causes.MOVED_ON_REQUEST,
    **{text: cause.value for text, cause in _ACTIVITIES.items()},
}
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
# An error may begin with keywords in brackets, which were added for still older versions to find.
_KEYWORDS: Final = (
    *(one for one in _ERRORS.values() if re.fullmatch(r"[a-z' ]+", one)),
    "python script of the job",
    "graphics card",
    "out of memory",
)
_ADDED: Final = re.compile(rf"\[(?:{'|'.join(_KEYWORDS)})\] ")


@lru_cache(1024)
def read_error(activity: str) -> Notice:
    """Parse the error in the activity of a failed task or job."""
    if (ending := read_ending(activity)) is not None:
        return ending
    text, values = activity.removeprefix(_FAILED), dict[str, Value]()
    for name, pattern in _DETAILS.items():
        if found := pattern.search(text):
            text, value = pattern.sub("", text), found[1] if pattern.groups else True
            values[name] = int(value) if name in ("frame", "exit_code") else value
    general = normalize_message(text)
    codes = [code for code, one in _ERRORS.items() if re.search(one, general, re.IGNORECASE)]
    return join_errors([said(text)], *codes).with_values(text=_ADDED.sub("", text), **values)


def read_ending(message: str) -> Notice | None:
    """Return why an attempt has ended without an error, or None if its message has no code."""
    return said(message, _ENDINGS[message]) if message in _ENDINGS else None


# --- Completions

_MAYBE_INCOMPLETE: Final = "Something may be missing in the frames."
_MAYBE_WRONG: Final = "Frames may look wrong."
_MISSING_FILE: Final = re.compile(rf"[^.]* is missing: (.+?)\. {re.escape(_MAYBE_INCOMPLETE)}")
_GB: Final = 1e9
# A number has at most nine digits, so that even as gigabytes it fits an integer in the farm's log.
_NUMBER: Final = r"([0-9]{1,9}\.[0-9]+)"
_MESSAGE: Final = re.compile(
    rf"Completed(?: with up to {_NUMBER} GB of memory)?"
    rf"( \((?:no rendering|rendering {_NUMBER} s(?:, starting {_NUMBER} s)?"
    rf"(?:, reopening {_NUMBER} s)?(?:, copying {_NUMBER} s)?(?:, saving {_NUMBER} s)?)[^)]*\))?"
    r"(?:\. (.+))?",
    re.DOTALL,
)


def read_completion(stored: dict[str, Any] | None, message: str) -> Completion:
    """Return the facts of an attempt from its decoded completion or, without one, its message."""
    fields = _parse_message(message) if stored is None else dict(stored)
    text = fields.pop("remarks", "")
    completion = msgspec.convert(fields, Completion)
    notices = completion.notices or ((_read_remark(text),) if text else ())
    separate = tuple(part for one in notices for part in _separate_remarks(one))
    return msgspec.structs.replace(completion, notices=separate)


def _parse_message(message: str) -> dict[str, Any]:
    if (match := _MESSAGE.fullmatch(message)) is None:
        return {}
    gigabytes, has_times, *phases, text = match.groups("")
    times = TaskTimes(*[float(one or 0) for one in phases]) if has_times else None
    return {"peak_bytes": round(float(gigabytes or 0) * _GB), "times": times, "remarks": text}


def _read_remark(text: str) -> Notice:
    if text.endswith(_MAYBE_WRONG):
        return said(text, remarks.PYTHON_FAILED)
    return said(text, remarks.INCOMPLETE * (_MAYBE_INCOMPLETE in text or _MAYBE_WRONG in text))


def _separate_remarks(remark: Notice) -> list[Notice]:
    """Split a task's joined remarks into one notice for each missing file, and one for the rest."""
    text = str(remark.values.get("text", ""))
    if "path" in remark.values or not (files := [*_MISSING_FILE.finditer(text)]):
        return [remark]
    missing = [said(one[0].strip(), remarks.MISSING).with_values(path=one[1]) for one in files]
    rest = _MISSING_FILE.sub("", text).strip()
    return [*missing, _read_remark(rest)] if rest else missing


# --- The journal


def stops_requests(note: str) -> bool:
    return note.startswith("stopped requesting machines")


def read_deed(deed: str, detail: str) -> tuple[str, str]:
    """Return today's deed and detail of an entry. Hooks and updates were listed as settings."""
    if deed == "provider" and stops_requests(detail):
        return "provider-stopped", detail
    if deed != "settings" or "," in detail:
        return deed, detail
    key, _, change = detail.partition(" ")
    if key.startswith(HOOK_PREFIX):
        hook = key.removeprefix(HOOK_PREFIX)
        verb = "deleted" if change.startswith("back ") else "saved"
        return (f"provider-{verb}", "") if hook == PROVIDER else (f"hook-{verb}", hook)
    if key == "update_to" and (found := re.match(r"to (\S+)", change)):
        return ("update-stopped", "") if found[1] == "stopped" else ("update-requested", found[1])
    return deed, detail
