"""Find the cause in an error's text, group failures by it, and suggest a remedy.

Two failures have the same cause if their messages differ only in frames, files or addresses.
Remedies are looked up for messages without paths, since a file may have any name.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence, Set
from itertools import chain
from typing import Final, NamedTuple

from flamenco_p2p.farm.activity import IN_AN_EARLIER_FRAME, error_text, split_frame, with_frame
from flamenco_p2p.farm.completion import MAYBE_WRONG
from flamenco_p2p.farm.ids import UUID, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import ErrorGroup, Failure, RepairKind
from flamenco_p2p.farm.text import end_sentence, join_names
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames

MAX_MESSAGE_LENGTH: Final = 300

_PLACEHOLDERS: Final = (
    (re.compile(UUID, re.IGNORECASE), "<id>"),
    # A drive, a share or a path with a slash, up to a character that ends paths in messages.
    (re.compile(r"(?:[A-Za-z]:[\\/]|\\\\)[^\s'\"“”<>|*?,;]+"), "<path>"),
    (re.compile(r"(?<![\w/])(?:\{\w+\}|~|\.{1,2})?/[^\s'\"“”<>|*?,;:]+"), "<path>"),
    (re.compile(r"\b0[xX][0-9a-fA-F]+\b"), "<hex>"),
    (re.compile(r"\b(?=[0-9a-fA-F]*[0-9])(?=[0-9a-fA-F]*[a-fA-F])[0-9a-fA-F]{8,}\b"), "<hex>"),
    (re.compile(r"(?!(?<=[A-Z])\d[A-Z])\d+(?:[.,:]\d+)*"), "#"),  # not in a name like P2P
    (re.compile(r"(?:# (?:day|hour|minute|second)s?\b(?:,? (?:and )?(?=#))?)+"), "<time>"),
)

_MAX_TASKS: Final = 100  # of an error, for `describe_failure`
_MAX_RANGES: Final = 8
_MAX_NAMES: Final = 3

_MEMORY_MESSAGES: Final = r"out of memory|memoryerror|bad_alloc"
_CRASHED: Final = "blender crashed"
_GPU_MESSAGES: Final = r"\b(?:cuda|optix|oneapi|hip|gpus?|graphics card)\b"
_MISSING_FILE: Final = r"no such file|file is missing|cannot find the (?:file|path)|not there"
LIKELY_MEMORY: Final = ", most likely because the machine ran out of memory"
_LITTLE_MEMORY: Final = 2_000_000_000  # bytes; a container may have far less than its machine
_THAT_MACHINE: Final = "that machine"  # replaced by the names of machines
_WORTH_MENTIONING: Final = 10_000_000  # bytes; less was measured before the program had begun


# `Error: …`, `ERROR (bke.modifier): …`, since Blender 5 also `00:05.274  cycles  | ERROR …`, and
# after a crash `  what():  …` or Windows' `Error   : …`. Tracebacks follow messages about Python.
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


class _FileChange(NamedTuple):
    """A remedy that needs a new file: what to do in Blender."""

    what: str
    is_in_blend: bool = True

    def __str__(self) -> str:
        if not self.is_in_blend:
            return f"{self.what}, and submit the job again."
        return f"In Blender, {self.what}, save the file, and submit the job again."


class _ByMachines(NamedTuple):
    """A remedy that depends on how many machines have had the error."""

    unknown: str
    one: str
    several: str


# The first pattern that matches wins; case is ignored.
_REMEDIES: Final = {
    r"the override .+ does not hold": (
        "Change or remove the override, in the job's details or with `flamenco-p2p override`."
    ),
    r"the override .+ was removed": "Set it again, or submit the job again without it.",
    # Of Run a Script, unless the machine may be the cause.
    r"python script of the job.*, line [#\d]+ \((?!.*(?:memory|no space|no module))": (
        _FileChange("Fix the script", is_in_blend=False)
    ),
    r"has no camera": _FileChange("choose the scene's camera"),
    r"has no scene": _FileChange("choose one of the file's scenes"),
    r"python code failed|python script of the job(?!.*, line [#\d]+ \()|driver in the file": (
        _FileChange("fix the script")
    ),
    r"this blender lacks openimagedenoise": (
        "Render without denoising, or install Blender from blender.org on that machine."
    ),
    r"this blender lacks": (
        "On that machine, install Blender from blender.org; others may leave parts out."
    ),
    r"has no render engine": (
        "On that machine, install the add-on with this engine. Or submit the job with add-ons, "
        "or with `--override engine=eevee`."
    ),
    r"does not know the render format": _FileChange("choose another format"),
    r"has no graphics card|memory of this machine's graphics card": (
        "Let processors render the job, or add a machine with a suitable graphics card."
    ),
    _MEMORY_MESSAGES: "Give the job the tag of machines with more memory, or simplify the scene.",
    r"ended from outside": (
        "On that machine, find what ends Blender: a person, a script, a virus scanner, or "
        "other programs that fill the memory."
    ),
    r"no space left|disk (?:is )?full|\bdisk\b.* is full|no room left|quota exceeded": (
        "Free disk space on that machine and in the output folder."
    ),
    r"\bnewer blender\b|not a blend file": (
        "On that machine, install the Blender version that saved the file."
    ),
    r"windows forbids a name": "Give the job or its output another name, and submit again.",
    r"too long for windows": (
        "Shorten the job's name or its output path, or enable long paths on that machine."
    ),
    r"permission denied|access is denied|read-only file system|operation not permitted": (
        "On that machine, let the user read the job's files and write to the output folder."
    ),
    r"could not write|said it saved": (
        "Check that the machine can reach the output folder, and that its disk is not full."
    ),
    r"cannot start": "Install the program on that machine, or correct the variable with its path.",
    r"no module named": "On that machine, install the add-on or the Python module.",
    rf"{_MISSING_FILE}|no files found": (
        "Make the file available on that machine, or pack it into the .blend."
    ),
    _GPU_MESSAGES: "Restart that machine and update the graphics driver, or render on the CPU.",
    r"longer than the limit": (
        "Render with fewer samples, or raise the time limit in the farm's settings."
    ),
    r"nothing was heard of it|it is frozen|it was silent for|it stalled": (
        "Read the end of its log, and check that the machine is still on."
    ),
    _CRASHED: _ByMachines(
        "Render a failed frame in Blender itself, to see whether the scene is the cause.",
        "Only that machine has had this. If the frame renders in Blender elsewhere, update "
        "Blender and the graphics driver there; if not, the scene is the cause.",
        "As that machine had this, the scene is the likely cause. In Blender, look "
        "at what changes in that frame, and at the file's scripts.",
    ),
}
_REPAIRS: Final = {
    RepairKind.CAMERA: r"has no camera",
    RepairKind.DENOISER: r"this blender lacks openimagedenoise",
    RepairKind.CPU: _GPU_MESSAGES,
    RepairKind.MEMORY: _MEMORY_MESSAGES,
    RepairKind.SAMPLES: r"longer than the limit",
    RepairKind.AGAIN: rf"\A(?!.*(?:cannot start|windows forbids a name))(?s:.*)(?:{_MISSING_FILE})",
}


def normalize_message(message: str) -> str:
    """Return a message in one line, with placeholders for ids, paths and numbers."""
    text = " ".join(split_frame(message.strip())[0].split())[:MAX_MESSAGE_LENGTH]
    for pattern, placeholder in _PLACEHOLDERS:
        text = pattern.sub(placeholder, text)
    return text


def group_errors(
    failures: Iterable[Failure], name_of: Callable[[WorkerId], str] = lambda _: ""
) -> list[ErrorGroup]:
    """Return groups of equal failures: causes before consequences, the most frequent first."""
    by_message: dict[str, list[Failure]] = {}
    for failure in failures:
        by_message.setdefault(normalize_message(failure.message), []).append(failure)
    messages = (members[0].message for members in by_message.values())
    causes = {cause_in(one) for one in messages if IN_AN_EARLIER_FRAME not in one}
    workers = defaultdict[str, set[WorkerId]](set)  # also those that met it in an earlier frame
    for members in by_message.values():
        workers[cause_in(members[0].message)].update(one.worker for one in members)
    # Systems and devices word the same crash differently.
    crashes = [some for words, some in by_message.items() if _CRASHED in words.lower()]
    crashed_on = defaultdict[TaskKey, set[WorkerId]](set)
    for one in chain.from_iterable(crashes):
        crashed_on[one.task].add(one.worker)
    for members in crashes:
        workers[cause_in(members[0].message)].update(*(crashed_on[one.task] for one in members))
    machines = {cause: sorted(filter(None, map(name_of, some))) for cause, some in workers.items()}
    groups = [
        _error_group(words, members, causes, machines[cause_in(members[0].message)])
        for words, members in by_message.items()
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


def group_remarks(remarks: Iterable[tuple[str, str]]) -> list[str]:
    """Return the remarks of machines; similar failures of scripts once, and where they happened."""
    groups: dict[str, tuple[str, set[str]]] = {}
    for machine, remark in remarks:
        is_of_script = remark.endswith(MAYBE_WRONG)
        key = re.sub("[0-9]+", "#", remark) if is_of_script else remark
        _, machines = groups.setdefault(key, (remark, set()))
        machines.update([machine] if machine and is_of_script else [])
    return [
        f"{remark} This happened on {join_names(sorted(machines))}." if machines else remark
        for remark, machines in groups.values()
    ]


def cause_in(message: str) -> str:
    """Return a text that a failure has in common with equal ones, and with their consequences."""
    return normalize_message(error_text(message))


def _error_group(
    words: str, failures: list[Failure], causes: Set[str], machines: Sequence[str]
) -> ErrorGroup:
    per_worker = Counter(failure.worker for failure in failures)
    tasks = {failure.task.no for failure in failures}
    latest = max(failures, key=lambda one: (not one.is_requeued, one.ended_ms, one.attempt))
    text, is_consequence = end_sentence(error_text(latest.message)), False
    if IN_AN_EARLIER_FRAME in latest.message:
        is_consequence = cause_in(latest.message) in causes
        which = "" if (frame := split_frame(latest.message)[1]) is None else f": frame {frame}"
        text += f" This happened in an earlier frame that is needed{which}."
        if is_consequence:
            text = "Not rendered, because a script or simulation may need an earlier, failed frame."
    elif (frame := split_frame(min(failures, key=lambda one: one.task.no).message)[1]) is not None:
        text += f" It {'happened' if len(tasks) == 1 else 'began'} at frame {frame}."
    return ErrorGroup(
        words=words,
        text=text,
        is_consequence=is_consequence,
        remedy="" if is_consequence else remedy_for(words, machines),
        needs_new_file=needs_new_file(words),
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
    """Return "Frames 7-9, 12: The scene has no camera."; "" if no task has failed permanently.

    `names`: of the error's failed tasks; `frames`: what they render, such as "7-9".
    """
    if not names:
        return ""
    numbers = {number for text in frames if text for number in parse_frames(text)}
    noun = {0: "", 1: "Frame "}.get(len(numbers), "Frames ")
    parts = format_frames(numbers).split(",") if numbers else names
    most = _MAX_RANGES if numbers else _MAX_NAMES
    rest = " and more" if error.tasks > _MAX_TASKS or len(parts) > most else ""
    return f"{noun}{', '.join(parts[:most])}{rest}: {error.text}"


def repair_kinds(message: str) -> tuple[RepairKind, ...]:
    """Return the repairs that may fix an error without a new file, the best first."""
    return tuple(kind for kind, pattern in _REPAIRS.items() if _mentions(message, pattern))


def remedy_for(message: str, machines: Sequence[str] = ()) -> str:
    """Return the likeliest remedy for an error, or "". `machines`: where it occurred."""
    if isinstance(remedy := _remedy(message), _ByMachines):
        remedy = remedy[min(len(machines), 2)]
    names = " and ".join(machines) if len(machines) <= 2 else join_names(machines, 3)
    return str(remedy).replace(_THAT_MACHINE, names or _THAT_MACHINE)


def _remedy(message: str) -> object:
    return next((fix for pattern, fix in _REMEDIES.items() if _mentions(message, pattern)), "")


def _mentions(message: str, pattern: str) -> bool:
    return re.search(pattern, message, re.IGNORECASE) is not None


def needs_new_file(message: str) -> bool:
    """Return whether no machine can ever render the job's file: trying again does not help."""
    return isinstance(_remedy(message), _FileChange)


def concerns_whole_scene(message: str) -> bool:
    return _mentions(message, r"has no camera|has no scene|does not know the render format")


def is_out_of_memory(message: str) -> bool:
    return _mentions(message, _MEMORY_MESSAGES)


def add_memory_use(why: str, used_bytes: int, installed_bytes: int) -> str:
    """Return why a task failed; if memory ran out, with how much was used and installed."""
    if used_bytes < _WORTH_MENTIONING or not is_out_of_memory(why):
        return why
    if used_bytes < min(_LITTLE_MEMORY, installed_bytes // 10):
        why = why.replace(LIKELY_MEMORY, "")
    used, installed = used_bytes / 1e9, installed_bytes / 1e9
    why, frame = split_frame(why)
    why += f" It used up to {used:.2f} GB of memory; its machine has {installed:.2f} GB."
    return why if frame is None else with_frame(why, frame)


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
    """Return the end of a sentence, and a remedy. `reader`: the machine that rejects it."""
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
