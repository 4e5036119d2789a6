"""Recognize the problems that Blender prints, and say them in sentences of ours.

`Effect` tells what one means; the rule behind it is in docs/jobs.md, "What Blender reports".
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from enum import Enum, auto
from functools import cache
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.blender_features import DENOISER, FEATURES
from flamenco_p2p.farm.patterns import lazy_pattern


class Effect(Enum):
    """What an issue means for the task."""

    ENDS_RUN = auto()
    """The run cannot succeed any longer, so end it."""
    FAILS_TASK = auto()
    """The task has failed, whatever the exit status, and frames saved from now on may be wrong."""
    WARNING = auto()
    """Blender goes on as it does for the artist: people see the sentence with the frame."""
    EXPLANATION = auto()
    """This may be the reason if Blender ends with an error."""


class BlenderIssue(Struct, frozen=True):
    """A problem that Blender reported, as a sentence of ours.

    `feature`: what this Blender lacks; the run cannot succeed if the job's scene uses it.
    """

    sentence: str
    effect: Effect
    feature: str = ""


class _IssuePattern(Struct, frozen=True):
    pattern: str
    message: str | Callable[[re.Match[str]], str]
    """`{0}` in a text is the first group of `pattern`."""
    effect: Effect = Effect.FAILS_TASK
    names_feature: bool = False
    """Whether the first group of `pattern` is a feature that this Blender lacks."""
    feature: str = ""
    needs_card: bool = False
    """Whether it only applies while a graphics card renders."""


def _cannot_save(match: re.Match[str]) -> str:
    why = "" if match[1] in ("", "Success") else f" ({match[1]})"
    return (
        f"Blender could not write {match[2]}{why}: "
        "check that the folder exists there and that there is space."
    )


def _missing_file_pattern(pattern: str, kind: str) -> _IssuePattern:
    """Return a pattern for a missing file, without which Blender renders nevertheless.

    The artist may know about it: before submitting a file with missing files, the program asks.
    """
    return _IssuePattern(pattern, f"{kind} is missing: {{0}}. {MAYBE_INCOMPLETE}", Effect.WARNING)


MAYBE_INCOMPLETE: Final = "Something may be missing in the frames."
SAVED_ELSEWHERE: Final = (
    "Files outside the job's folders stay on the machine that has rendered them: {0}"
)

NO_CARD: Final = (
    "The scene is set to GPU Compute, but this machine has no graphics card that Blender can use."
)
NO_OSL_CARD: Final = (
    "The scene is set to GPU Compute with Open Shading Language, but this machine has no graphics "
    "card that can run it. That needs OptiX, and Blender 3.5 or newer."
)
USED_CARD: Final = "Cycles used the graphics card with"
"""Followed by its type, after a failure that the card may have caused."""
CARD_TOO_SMALL: Final = (
    "The scene does not fit into the memory of this machine's graphics card: Blender ran out of it."
)
CARD_FAILED: Final = "The graphics card or its driver failed while Blender was rendering."
NO_DRAWING: Final = "EEVEE needs OpenGL, and this machine has no driver for it."

_LACKS: Final = "This Blender lacks"
_LACKS_SOMETHING: Final = lazy_pattern(
    _LACKS + r"|This Blender (?:has no|does not know the) render"
)


def lacks_something(why: str) -> bool:
    """Return whether a task may succeed with another Blender. `why`: why it has failed."""
    return _LACKS_SOMETHING.search(why) is not None


def lacking_features(why: str) -> tuple[str, ...]:
    """Return the known features that a Blender lacked. `why`: why a task has failed."""
    return tuple(feature for feature in FEATURES if _lacks(feature) in why)


def lacking_text(features: Iterable[str]) -> str:
    """Return the sentences about the features that a Blender lacks."""
    return " ".join(map(_lacks, features))


def _lacks(feature: str) -> str:
    return f"{_LACKS} {FEATURES.get(feature, feature)}."


def _no_engine(match: re.Match[str]) -> str:
    engine = match[1]
    return (
        _lacks(engine) if engine in FEATURES else f'This Blender has no render engine "{engine}".'
    )


def _no_format(match: re.Match[str]) -> str:
    name = match[1]
    if name in FEATURES:
        return _lacks(name)
    return "This Blender does not know the render format of the job."


_UNREADABLE: Final = f"Blender could not read {{0}}. {MAYBE_INCOMPLETE}"
_DAMAGED_OR_NEWER: Final = (
    "Blender cannot read {0}: it is damaged, or was saved by a newer Blender than this one."
)


_PATTERNS: Final = (
    _IssuePattern(
        r"^Error: (The override .+ (?:does not hold:|was removed,) .+)", "{0}", Effect.ENDS_RUN
    ),
    _IssuePattern(
        r"(?i:can't|cannot) find scene:? ['\"](.*?)['\"] in",
        'The file has no scene "{0}". Choose one of its scenes and submit the job again.',
        Effect.ENDS_RUN,
    ),
    _IssuePattern(r"Error: Format from .* not known(?:.*: (\w+)$)?", _no_format, Effect.ENDS_RUN),
    _IssuePattern(
        r"Error: (?:not a number|incorrect comma use|incorrect range|negative range) '(.*)'",
        "Blender does not understand a frame number: {0}",
        Effect.ENDS_RUN,
    ),
    _IssuePattern(
        r"negative range ignored '(.*)'", "A frame range runs backwards: {0}", Effect.ENDS_RUN
    ),
    _IssuePattern(
        r"Error: exceeds range '\S+ / \S+ (.*)'",
        "Blender cannot render frame {0}: the last possible frame is 1048574.",
        Effect.ENDS_RUN,
    ),
    _IssuePattern(
        r"Error: (?:frame number|\w+ number) must follow '(.*)'",
        "A frame number is missing after {0}",
        Effect.ENDS_RUN,
    ),
    _IssuePattern(
        r"Error: no blend loaded\. cannot use '(.*)'",
        "There is no blend file to render: it must come before {0} in the job's arguments.",
        Effect.ENDS_RUN,
    ),
    _IssuePattern(r"Error: engine not found ['\"](.*)['\"]", _no_engine),
    _IssuePattern(  # it would render with EEVEE instead
        r"Engine '(\w+)' not available for scene",
        _no_engine,
        Effect.WARNING,
        names_feature=True,
    ),
    _IssuePattern(
        r"Build without OpenImageDenoise", _lacks(DENOISER), Effect.ENDS_RUN, feature=DENOISER
    ),
    _IssuePattern(  # the Python package is built without the solver's functions
        r"^AttributeError: 'LevelsetGrid' object has no attribute",
        f"{_LACKS} the simulation of liquids and smoke.",
        Effect.ENDS_RUN,
    ),
    _IssuePattern(r"Couldn't find valid video codec", f"{_LACKS} the video codec of the scene."),
    _IssuePattern(r"Error: Cannot render, no camera", "The scene has no camera."),
    _IssuePattern(
        r"(?i)(?:saved|written|created) (?:by|in|with|from) (?:a )?newer",
        "The file was saved by a newer Blender than this one.",
        Effect.EXPLANATION,
    ),
    _IssuePattern(
        r"Error: Failed to read blend file ['\"](.*?)['\"], not a blend file",
        _DAMAGED_OR_NEWER,
        Effect.EXPLANATION,
    ),
    _IssuePattern(
        r"Error: File format is not supported in file ['\"](.*)['\"]",
        _DAMAGED_OR_NEWER,
        Effect.EXPLANATION,
    ),
    _IssuePattern(
        r"Error: (?:Cannot|Failed to) read file ['\"](.*?)['\"]",
        "Blender cannot read {0}: it is not there, or this machine may not open it.",
        Effect.EXPLANATION,
    ),
    _IssuePattern(r"Error: Render error (?:\((.*?)\) )?cannot save: '(.*)'", _cannot_save),
    _IssuePattern(
        r"(?i)shader graph: failed to read file ['\"]?(.+?)['\"]?\.?$", _UNREADABLE, Effect.WARNING
    ),
    _IssuePattern(r"Image file '?(.+?)'? failed to load", _UNREADABLE, Effect.WARNING),
    _IssuePattern(
        r"^This Blender was built without OSL",
        f"This Blender ignores scripts in Open Shading Language. {MAYBE_INCOMPLETE}",
        Effect.WARNING,
    ),
    _IssuePattern(r"^Saved elsewhere: (.+)", SAVED_ELSEWHERE, Effect.WARNING),
    _IssuePattern(
        r"^Saved beside the frames: (.+)",
        "Files for a folder outside the job's output folder arrive beside the frames: {0}",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"^One file for all frames: (.+)",
        "A script seems to write one file for several frames: {0}. It may have only some of them.",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"^Written at each opening: (.+)",
        "A script writes a file whenever a machine opens the .blend: {0}. It may differ from "
        "Blender's.",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"^A script has started: (.+)",
        "A script starts another program: {0}. Files that it writes outside the job's folders, or "
        "after the frame, stay on the machine that has rendered.",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"^The note has a path",
        "A script seems to put a path into the stamp's note, which may read differently than in "
        "Blender.",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"^Frames in another folder: (.+)",
        "A script sets the output path, so frames are in another folder: {0}",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"^Output path not used: (.+)",
        "The result has the job's name for it, although a script sets the output path: {0}",
        Effect.WARNING,
    ),
    _IssuePattern(r"^(The files of the node .+ are not delivered: .+)", "{0}", Effect.WARNING),
    _IssuePattern(
        r"^The file name is stamped as a note",
        "The burnt-in file name is a line of the note, so that corner has another layout than in "
        "Blender.",
        Effect.WARNING,
    ),
    _missing_file_pattern(r"Image file '?(.+?)'? does not exist", "A texture"),
    _missing_file_pattern(r"^A sequence lacks the picture (.+)", "A picture of a sequence"),
    _missing_file_pattern(r"(?:ERROR|WARNING) Could not read (?:\w+ )?file from (.+)", "A file"),
    _IssuePattern(
        r"System is out of GPU (?:and shared host )?memory|"
        r"[Oo]ut of memory in (?:CUDA|HIP|cu|hip)|couldn't allocate integrator state",
        CARD_TOO_SMALL,
    ),
    # The denoiser's words; Cycles' own about main memory begin with a capital.
    _IssuePattern(r"(?i:error):? out of memory$", CARD_TOO_SMALL, needs_card=True),
    _IssuePattern(
        r"(?:^|[:,|] |ERROR )(?i:out of memory)(?: (?:in|on|while) .+)?[.!]?$|"
        r"[Mm]alloc returns null|Calloc returns null",
        "Blender ran out of memory: this machine has too little.",
    ),
    _IssuePattern(
        r"(?i)found no cycles device of the specified type|is not a valid cycles device",
        "This Blender cannot render with the device that the job's arguments name.",
    ),
    _IssuePattern(
        r'^TypeError: .* enum "(OPTIX|CUDA|HIP|METAL|ONEAPI)" not found in',
        "The job type asks for {0}, which this Blender does not have.",
        Effect.WARNING,
    ),
    _IssuePattern(r"^Error: No graphics card for Cycles", NO_CARD, Effect.ENDS_RUN),
    _IssuePattern(r"^Error: No graphics card for OSL", NO_OSL_CARD, Effect.ENDS_RUN),
    _IssuePattern(
        r"^No graphics card for Cycles: the processor renders",
        "The processor rendered this, as there was no suitable graphics card.",
        Effect.WARNING,
    ),
    _IssuePattern(
        r"Failed to build OptiX acceleration structure|Failed to allocate .* for [BT]LAS|"
        r" in (?:CUDA|HIP|Metal) queue \w+|oneAPI kernel \".*\" got runtime exception|"
        r"Failed to create OptiX denoiser|Failed to \w+ (?:CUDA|HIP) context \(.*(?i:memory)",
        CARD_FAILED,
    ),
    _IssuePattern(
        r"No OpenGL vendor detected|Unable to open a display", NO_DRAWING, Effect.EXPLANATION
    ),
    _missing_file_pattern(
        r"Warning: (?:Unable to open|Unrecognized file format) '(.*)'", "A linked file"
    ),
)


@cache
def _compiled_patterns() -> list[tuple[re.Pattern[str], _IssuePattern]]:
    """Compiling them takes longer than most imports."""
    return [(re.compile(issue.pattern), issue) for issue in _PATTERNS]


def find_issue(line: str, *, on_card: bool = False) -> BlenderIssue | None:
    """Return the problem that a line of output reports, if any."""
    for pattern, issue in _compiled_patterns():
        if (on_card or not issue.needs_card) and (match := pattern.search(line)):
            message = issue.message
            text = message.format(*match.groups()) if isinstance(message, str) else message(match)
            return BlenderIssue(
                text, issue.effect, match[1] if issue.names_feature else issue.feature
            )
    return None
