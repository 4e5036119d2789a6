"""Give errors their codes, group failures by their causes, and suggest a remedy.

Two failures have the same cause if their texts differ only in frames, files or addresses.
Messages of other programs are searched without their paths, since a file may have any name.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import lru_cache
from typing import Final

from flamenco_p2p.common.notices import Notice, errors, remarks, words
from flamenco_p2p.common.protocol.lines import AddonFailure, addon_fails
from flamenco_p2p.common.text import end_sentence, join_names
from flamenco_p2p.farm.ids import UUID, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import ErrorGroup, Failure
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames

MAX_MESSAGE_LENGTH: Final = 300

_PLACEHOLDERS: Final = (
    (re.compile(UUID, re.IGNORECASE), "<id>"),
    # A path begins with a drive, a share or a slash, and ends at a quote, space or punctuation.
    (re.compile(r"(?:[A-Za-z]:[\\/]|\\\\)[^\s'\"“”<>|*?,;]+"), "<path>"),
    (re.compile(r"(?<![\w/])(?:\{\w+\}|~|\.{1,2})?/[^\s'\"“”<>|*?,;:]+"), "<path>"),
    (re.compile(r"\b0[xX][0-9a-fA-F]+\b"), "<hex>"),
    (re.compile(r"\b(?=[0-9a-fA-F]*[0-9])(?=[0-9a-fA-F]*[a-fA-F])[0-9a-fA-F]{8,}\b"), "<hex>"),
    # A digit inside a name such as P2P is not replaced.
    (re.compile(r"(?!(?<=[A-Z])\d[A-Z])\d+(?:[.,:]\d+)*"), "#"),
    (re.compile(r"(?:# (?:day|hour|minute|second)s?\b(?:,? (?:and )?(?=#))?)+"), "<time>"),
)

_MAX_TASKS: Final = 100  # `describe_failure` looks at no more of an error's tasks than this.
_MAX_RANGES: Final = 8
_MAX_NAMES: Final = 3

# A program that was killed while it used fewer bytes did not run out of memory. The limit is low,
# as a container may have far less memory than its machine.
_LITTLE_MEMORY: Final = 2_000_000_000
# A smaller memory use is not reported, as it was measured before the program had really started.
_WORTH_MENTIONING: Final = 10_000_000


# This matches Blender's error lines: `Error: …`, `ERROR (bke.modifier): …`, since Blender 5 also
# `00:05.274  cycles  | ERROR …`, and after a crash `  what():  …` or Windows' `Error   : …`.
# Messages about Python are left out, because a traceback follows them.
_ERROR: Final = re.compile(
    r"^(?:(?:Error|ERROR)(?: \([\w.]+\))? *:|[\d:.]+ +[\w.]+ +\| ERROR|  what\(\): ) "
    r"(?!Python|Not freed memory)(.+)"
)
_EXCEPTION: Final = re.compile(r"^(?:Error: Python: )?[\w.]*(?:\wError|Exception): ")
# Blender's last lines are often only about its clean-up.
_EPILOGUE: Final = re.compile(r"^Blender quit|^Error: (?:Not freed memory|script failed)|^\s*$")

STRICT_CHECK_MESSAGES: Final = (
    "basic constraints", "key usage", "authority key identifier", "subject key identifier",
    "serial number", "not marked critical",
)  # fmt: skip
"""Parts of OpenSSL's messages about certificates that only newer versions of Python reject."""
_VERIFY_FAILED: Final = re.compile(r"certificate verify failed: (.*?)(?: \(_ssl\.c.*)?$", re.DOTALL)


ADDON_ERRORS: Final = {
    errors.ADDON_WINDOW: AddonFailure.WINDOW,
    errors.ADDON_OFFLINE: AddonFailure.OFFLINE,
    errors.ADDON_DOWNLOAD: AddonFailure.DOWNLOAD,
    errors.ADDON_MODULE: AddonFailure.MODULE,
    errors.ADDON_FAILS: AddonFailure.OTHER,
}

# These patterns match messages of Blender, Python, FFmpeg, the system and Flamenco's worker. Case
# is ignored.
_MESSAGES: Final = {
    **{code: addon_fails("[^”]*", failure) for code, failure in ADDON_ERRORS.items()},
    errors.OUT_OF_MEMORY: r"out of memory|memoryerror|bad_alloc",
    errors.DISK_FULL: r"no space left|disk (?:is )?full|\bdisk\b.* is full|no room left|"
    r"quota exceeded",
    errors.DAMAGED_FILE: r"not a blend file",
    errors.NOT_PERMITTED: r"permission denied|access is denied|read-only file system|"
    r"operation not permitted",
    errors.NO_MODULE: r"no module named",
    errors.MISSING_FILE: r"no such file|file is missing|cannot find the (?:file|path)|"
    r"no files found",
    errors.CARD_FAILED: r"\b(?:cuda|optix|oneapi|hip|gpus?|graphics card)\b",
    errors.EXIT_CODE: r"^command exited",
}
# Error codes rank in the order in which `notices/errors` defines them.
_RANKED: Final = [code for name, code in vars(errors).items() if name[0].isupper()]
_OF_MACHINES: Final = frozenset({errors.OUT_OF_MEMORY, errors.DISK_FULL, errors.NO_MODULE})
_OF_PYTHON: Final = frozenset({errors.SCRIPT, errors.SCRIPT_TO_RUN})
MEMORY_ERRORS: Final = (errors.OUT_OF_MEMORY, errors.KILLED_FOR_MEMORY, errors.ENDS_PROGRAM)
_OF_WHOLE_SCENES: Final = (errors.NO_CAMERA, errors.NO_SCENE, errors.NO_FORMAT)
# Trying again cannot help after these errors of a job's add-ons. Errors of downloads and missing
# modules are left out: a download may succeed later, or on another machine.
_OF_COPIED_ADDONS: Final = (errors.ADDON_WINDOW, errors.ADDON_OFFLINE, errors.ADDON_FAILS)


def join_errors(parts: Sequence[Notice], *known: str) -> Notice:
    """Combine all notices about one failure into one error, with the highest-ranking error code.

    `known` has further codes that apply. More are recognised in the values `text` and `why` of the
    parts, which quote other programs.
    """
    quoted = [one.values.get(name, "") for one in parts for name in ("text", "why")]
    message = normalize_message(" ".join(map(str, quoted)))
    codes = {code for code, one in _MESSAGES.items() if re.search(one, message, re.IGNORECASE)}
    reported = {*known, *(one.code for one in parts)}
    # A Python error may mention the module `gpu`, and a denoiser's error OptiX, although the
    # graphics card works.
    if reported & {*_OF_PYTHON, errors.NO_OPTIX}:
        codes.discard(errors.CARD_FAILED)
    codes |= reported
    if codes & _OF_MACHINES:  # If the machine is at fault, the job's script may be right.
        codes.discard(errors.SCRIPT_TO_RUN)
    code, *others = [one for one in _RANKED if one in codes] or [errors.UNKNOWN]
    *before, last = map(str, parts)
    text = " ".join((*map(end_sentence, before), last))
    error = Notice(code, {"text": text, **dict.fromkeys(others, True)})
    files = [file for one in parts for file in wanted_files(one)]
    return error.with_values(files="\n".join(files)) if files else error


@lru_cache(1024)
def normalize_message(message: str) -> str:
    """Return a message in one line, with placeholders for ids, paths and numbers."""
    text = " ".join(message.split())[:MAX_MESSAGE_LENGTH]
    for pattern, placeholder in _PLACEHOLDERS:
        text = pattern.sub(placeholder, text)
    return text


def cause_in(error: Notice) -> str:
    """Return an error's text without ids, paths and numbers, as the key for grouping errors."""
    return normalize_message(str(error))


def signature(error: Notice) -> tuple[str, bool]:
    """Return a key that is the same for equal errors.

    It has the cause, and whether the error happened in an earlier frame that the task needed.
    """
    return cause_in(error), "earlier" in error.values


def group_errors(
    failures: Iterable[Failure], name_of: Callable[[WorkerId], str] = lambda _: ""
) -> list[ErrorGroup]:
    """Return groups of equal failures: causes before consequences, the most frequent first."""
    alike: dict[tuple[str, bool], list[Failure]] = {}
    # This maps each cause to the workers that met it, also in a frame before their task's own.
    workers = defaultdict[str, set[WorkerId]](set)
    for failure in failures:
        alike.setdefault(signature(failure.error), []).append(failure)
        workers[cause_in(failure.error)].add(failure.worker)
    # Systems and devices word the same crash differently, so all crashes of one task share their
    # list of workers.
    crashes = [one for some in alike.values() for one in some if one.error.concerns(errors.CRASHED)]
    crashed_on = defaultdict[TaskKey, set[WorkerId]](set)
    for one in crashes:
        crashed_on[one.task].add(one.worker)
    for one in crashes:
        workers[cause_in(one.error)] |= crashed_on[one.task]
    machines = {cause: sorted(filter(None, map(name_of, some))) for cause, some in workers.items()}
    groups = [
        _error_group(members, machines[cause], is_consequence=earlier and (cause, False) in alike)
        for (cause, earlier), members in alike.items()
    ]
    return sorted(
        groups,
        key=lambda one: (
            one.example.is_requeued,
            one.is_consequence,
            -one.count,
            -one.last_ms,
            one.words,
        ),
    )


def group_remarks(said_by: Iterable[tuple[str, Notice]]) -> list[Notice]:
    """Merge the remarks that machines have made about a job, so that each appears once.

    Failures of scripts that differ only in numbers are merged, too, and name their machines.
    """
    groups: dict[str, tuple[Notice, set[str]]] = {}
    for machine, remark in said_by:
        is_of_script = remark.code == remarks.PYTHON_FAILED
        key = re.sub("[0-9]+", "#", str(remark)) if is_of_script else str(remark)
        _, machines = groups.setdefault(key, (remark, set()))
        machines.update([machine] if machine and is_of_script else [])
    return [
        remark.with_values(text=f"{remark} This happened on {join_names(sorted(machines))}.")
        if machines
        else remark
        for remark, machines in groups.values()
    ]


def unrepeated(remarked: Iterable[Notice], warnings: Iterable[Notice]) -> list[Notice]:
    """Return the remarks on a job, except those about a file that one of its warnings names."""

    def file_of(notice: Notice) -> str:
        return re.split(r"[/\\]", str(notice.values.get("path", "")).strip("\"'"))[-1]

    known = {*map(file_of, warnings)} - {""}
    return [one for one in remarked if file_of(one) not in known]


def _error_group(
    failures: list[Failure], machines: Sequence[str], *, is_consequence: bool
) -> ErrorGroup:
    per_worker = Counter(failure.worker for failure in failures)
    tasks = {failure.task.no for failure in failures}
    latest = max(failures, key=lambda one: (not one.is_requeued, one.ended_ms, one.attempt))
    error, first = latest.error, min(failures, key=lambda one: one.task.no).error
    text = end_sentence(str(error))
    if is_consequence:
        text = "Not rendered, because a script or simulation may need an earlier, failed frame."
    elif "earlier" in error.values:
        which = f": frame {error.values['frame']}" if "frame" in error.values else ""
        text += f" This happened in an earlier frame that is needed{which}."
    elif "frame" in first.values:
        text += (
            f" It {'happened' if len(tasks) == 1 else 'began'} at frame {first.values['frame']}."
        )
    return ErrorGroup(
        words=cause_in(error),
        text=text,
        is_consequence=is_consequence,
        remedy="" if is_consequence else remedy_for(error, machines),
        needs_new_file=needs_new_file(error),
        count=len(failures),
        tasks=len(tasks),
        task_numbers=format_frames(tasks),
        first_ms=min(failure.ended_ms for failure in failures),
        last_ms=latest.ended_ms,
        workers=tuple(sorted(per_worker.items(), key=lambda each: (-each[1], each[0]))),
        example=latest,
    )


def tasks_to_describe(error: ErrorGroup) -> list[int]:
    return parse_frames(error.task_numbers)[:_MAX_TASKS]


def describe_failure(error: ErrorGroup, names: Sequence[str], frames: Collection[str]) -> str:
    """Return a sentence such as "Frames 7-9, 12: The scene has no camera."

    `names` are the names of the tasks that have failed permanently with this error; without any,
    the result is "". `frames` has the frames that each of them renders, such as "7-9".
    """
    if not names:
        return ""
    numbers = {number for text in frames if text for number in parse_frames(text)}
    noun = {0: "", 1: "Frame "}.get(len(numbers), "Frames ")
    parts = format_frames(numbers).split(",") if numbers else names
    most = _MAX_RANGES if numbers else _MAX_NAMES
    rest = " and more" if error.tasks > _MAX_TASKS or len(parts) > most else ""
    return f"{noun}{', '.join(parts[:most])}{rest}: {error.text}"


def remedy_for(error: Notice, machines: Sequence[str] = ()) -> str:
    """Return the likeliest remedy for an error that occurred on these machines, or ""."""
    if machines and error.code == errors.CRASHED:
        error = Notice(errors.CRASHED_ON_SEVERAL if machines[1:] else errors.CRASHED_ON_ONE)
    names = " and ".join(machines) if len(machines) <= 2 else join_names(machines, 3)
    error = error.with_values(wanted=", ".join(f"“{one}”" for one in wanted_files(error)))
    return words(error.with_values(machines=names) if names else error).remedy


def wanted_files(error: Notice) -> list[str]:
    """Return the globs, on the artist's machine, of the files that an error says a job lacks."""
    return str(error.values.get("files", "")).splitlines()


def needs_new_file(error: Notice) -> bool:
    """Return whether an error lies in the job's file, so that trying again cannot help."""
    return error.code in (*_OF_WHOLE_SCENES, *_OF_PYTHON, *_OF_COPIED_ADDONS, errors.NOT_COPIED)


def concerns_whole_scene(error: Notice) -> bool:
    return error.concerns(*_OF_WHOLE_SCENES)


def is_out_of_memory(parts: Sequence[Notice]) -> bool:
    return join_errors(parts).concerns(*MEMORY_ERRORS)


def add_memory_use(parts: Sequence[Notice], used_bytes: int, installed_bytes: int) -> list[Notice]:
    """Return the parts of an error; if memory ran out, add how much was used and installed."""
    if used_bytes < _WORTH_MENTIONING or not is_out_of_memory(parts):
        return [*parts]
    if used_bytes < min(_LITTLE_MEMORY, installed_bytes // 10):
        other = {errors.KILLED_FOR_MEMORY: errors.KILLED}
        parts = [Notice(other.get(one.code, one.code), one.values) for one in parts]
    sizes = Notice(errors.MEMORY_USE, {"used": used_bytes / 1e9, "all": installed_bytes / 1e9})
    return [*parts, sizes]


def error_in(line: str) -> str:
    match = _ERROR.match(line)
    return "" if match is None else match[1]


def error_line(lines: Iterable[str]) -> str:
    """Return the line that best explains a failure: the last error, else the last line, else ""."""
    told = [line for line in lines if not _EPILOGUE.match(line)]
    errors = [line for line in told if error_in(line) or _EXCEPTION.match(line)]
    return (errors or told or [""])[-1].strip()


def quote_error(lines: Iterable[str]) -> str:
    line = error_line(lines)
    return f"From its last messages: {line.removesuffix('.')}." if line else "It printed nothing."


def explain_connection_error(message: str) -> str:
    """Return a library's error message, with a remedy if it is about a certificate."""
    match = _VERIFY_FAILED.search(message)
    return explain_certificate_error(match[1]) if match else message


def explain_certificate_error(reason: str) -> str:
    return ". ".join(certificate_problem(reason, "the manager's machine"))


def certificate_problem(reason: str, reader: str) -> tuple[str, str]:
    """Return why a TLS certificate was rejected, as the end of a sentence, and a remedy.

    `reader` names the machine that rejects the certificate.
    """
    detail = reason.strip().rstrip(".")
    lower = detail.lower()
    if any(words in lower for words in STRICT_CHECK_MESSAGES):
        remedy = (
            "Python 3.13 and newer are stricter with private CAs: create the CA's certificate "
            "again, with critical basicConstraints, keyUsage and key identifiers."
        )
    elif "expired" in lower or "not yet valid" in lower:
        remedy = "Renew it, or correct the clocks of both machines."
    elif "mismatch" in lower or "not valid for" in lower or "doesn't match" in lower:
        remedy = "Use the host name that is in it."
    else:
        remedy = (
            f"If a private CA issued it, {reader} must trust that CA: add it to the system's CAs, "
            "or start flamenco-p2p there with SSL_CERT_FILE."
        )
    return f"its certificate is rejected ({detail})", remedy
