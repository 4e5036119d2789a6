"""Parse the output of Blender 3.4 to 5.3: saved files, rendered frames, and errors.

Blender ends with status 0 even after a missing scene, an unknown format or a full disk. Only its
output shows these errors.
"""

from __future__ import annotations

import re
import sys
from collections import deque
from collections.abc import Callable, Collection, Iterable
from enum import Enum, auto
from functools import partial
from typing import Any, Final

from msgspec import Struct

from flamenco_p2p.farm.completion import MAYBE_INCOMPLETE, MAYBE_WRONG
from flamenco_p2p.farm.devices import DENOISER, FEATURES
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.rules.errors import error_in, is_out_of_memory, quote_error

# Blender 5 puts a time and a category before the message: `00:00.327  render           | Saved: …`.
_LINE_PREFIX: Final = r"(?:^\s*|render +\| +)"
# It does so for errors, too, unless Python has caused them: `00:02.121  reports  | ERROR …`.
_REPORT: Final = re.compile(r"^[\d:.]+ +reports +\| (ERROR|WARNING) ")
_SAVED: Final = re.compile(_LINE_PREFIX + r"Saved: '(.+)'")
_REMOVED: Final = "A script has removed: "  # by scripts/render_outputs
_FRAME_TIME: Final = re.compile(
    _LINE_PREFIX + r"Time: ([0-9:]+[0-9.]*)(?: \(Saving: ([0-9:]+[0-9.]*)\))?"
)
_SKIPPED: Final = re.compile(_LINE_PREFIX + r"[sS]kipping existing frame(?: \"(.+)\")?")
_APPENDED: Final = re.compile(_LINE_PREFIX + r"(?:Video a|A)ppend frame ")
_NOTHING_TO_DO: Final = re.compile(r"No frames rendered, skipped to not overwrite")
_STATISTICS: Final = re.compile(_LINE_PREFIX + r"Fra:|^Progress: ")  # or by scripts/frame_server
_CARD_TYPE: Final = re.compile(r"^Cycles renders with (\w+): ")  # by scripts/render_devices
_SAMPLES: Final = re.compile(r"(?:Sample|Rendering) (\d+) ?/ ?(\d+)")
_SAMPLE_TIME: Final = re.compile(r"Time: ?((?:[0-9]+:)*[0-9]+\.?[0-9]*) .*\| Sample [0-9]")
_TILES: Final = re.compile(r"Rendered (\d+)/(\d+) Tiles")
_REMAINING: Final = re.compile(r"Remaining: ?([0-9:]+[0-9.]*)")
_READ_BLEND: Final = re.compile(r"(?:^|\| )Read blend: ")
_DRIVER_ERROR: Final = re.compile(r"^Error in (?:Py)?Driver")
_SCRIPT_FAILED: Final = re.compile(r"^Error: script failed, ")
_UNREADABLE_SCRIPT: Final = re.compile(r"^(?:Error: Python: )?(\w+: Python file .+)")
# A syntax error has no first line of its own, only the place in the file.
_TRACEBACK: Final = re.compile(
    r"Traceback \(most recent call last\):|^(?:Error: Python:)?\s+File \".*\", line \d+$"
)
_PART_OF_TRACEBACK: Final = re.compile(
    r"^\s|^$|^During handling of the above|^The above exception was"
)
_OWN_LINES: Final = ("The file is open", "The frame itself", "Holds: ", "Preparing: ")
"""Beginnings of lines that explain no failure."""
_LINES_KEPT: Final = 20

_Message = str | Callable[[re.Match[str]], str]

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
_LACKS_SOMETHING: Final = re.compile(_LACKS + r"|This Blender (?:has no|does not know the) render")

_UNREADABLE: Final = f"Blender could not read {{0}}. {MAYBE_INCOMPLETE}"
_DAMAGED_OR_NEWER: Final = (
    "Blender cannot read {0}: it is damaged, or was saved by a newer Blender than this one."
)


class Effect(Enum):
    """What an issue means for the task; see docs/rendering.md, "What Blender reports"."""

    ENDS_RUN = auto()  # it cannot succeed any longer
    FAILS_TASK = auto()  # whatever the exit status; frames saved from now on may be wrong
    WARNING = auto()  # Blender goes on as for the artist; the sentence is shown with the frame
    EXPLANATION = auto()  # may be the reason if Blender ends with an error


class BlenderIssue(Struct, frozen=True):
    sentence: str  # ours, not Blender's
    effect: Effect
    feature: str = ""  # that this Blender lacks; the run cannot succeed if the scene uses it


class ParsedLine(Struct, frozen=True):
    """The meaning of one line. `rendering_s` and `saving_s`: of the frame that it ends."""

    saved: str | None = None
    kept: str | None = None
    """A frame of this run that existed already and stays."""
    step: bool = False
    issue: BlenderIssue | None = None
    rendering_s: float = 0.0
    saving_s: float = 0.0
    progress: FrameProgress | None = None


class BlenderOutput:
    """Parses the output of one run of Blender, line by line."""

    def __init__(self, *, file_read: bool = False, secondary: Collection[str] = ()) -> None:
        """`file_read`: Blender has read the file before.

        `secondary`: features without which Blender only leaves out a part of the picture.
        """
        self._secondary = secondary
        self.finished = self._written = 0
        self.saved: list[str] = []
        self.removed: set[str] = set()
        """Files that scripts have renamed or deleted."""
        self.doubtful: list[str] = []
        """Frames that were saved after an error that fails the task."""
        self._issues: list[BlenderIssue] = []
        self._last_error = ""
        self._file_read = file_read
        self._driver_failed = False
        self._in_traceback = False
        self._exception = "Python named no error."
        self._card_type = ""
        self._last_lines: deque[str] = deque(maxlen=_LINES_KEPT)

    def parse_line(self, line: str) -> ParsedLine:
        if _STATISTICS.search(line):
            return ParsedLine(progress=_parse_progress(line))
        if not line.startswith(_OWN_LINES):
            self._last_lines.append(line)
        if saved := _SAVED.search(line):
            self._written += 1
            if self.failure_reason():
                self.doubtful.append(saved[1])
                return ParsedLine()
            self.saved.append(saved[1])
            return ParsedLine(saved=saved[1])
        if skipped := _SKIPPED.search(line):
            self._written += 1
            self.finished += 1
            return ParsedLine(kept=skipped[1], step=True)
        if took := _FRAME_TIME.search(line):
            self.finished += 1
            saving_s = _seconds(took[2] or "0")
            rendering_s = max(0.001, _seconds(took[1]) - saving_s)  # Blender counts hundredths
            return ParsedLine(step=True, rendering_s=rendering_s, saving_s=saving_s)
        if _APPENDED.search(line):
            self._written += 1
        elif _NOTHING_TO_DO.search(line):
            self._written = sys.maxsize
        elif _READ_BLEND.search(line):
            self._file_read = True
        else:
            return self._parse_message(line)
        return ParsedLine()

    def _parse_message(self, line: str) -> ParsedLine:
        if line.startswith(_REMOVED):
            self.removed.add(line.removeprefix(_REMOVED))
        exception_issue = self._parse_traceback(line)
        issue = self._find_issue(line) or exception_issue
        self._remember_error(line, issue)
        if issue is None or issue in self._issues:
            return ParsedLine()
        self._issues.append(issue)
        return ParsedLine(issue=issue)

    @property
    def frames(self) -> int:
        """Rendered and skipped ones. Not every Blender reports both the time and the file."""
        return max(self.finished, self._written)

    def failure_reason(self) -> str | None:
        """Return why the run has failed, whatever its exit status; None if it has not."""
        failures = (Effect.ENDS_RUN, Effect.FAILS_TASK)
        return " ".join(one.sentence for one in self._issues if one.effect in failures) or None

    def likely_reason(self) -> str | None:
        """Return the likely reason of a failure: known ones, else Blender's last error."""
        return self.failure_reason() or self._last_error or None

    def explanation(self) -> str:
        return self.likely_reason() or quote_error(self._last_lines)

    def with_suspected_card(self, why: str) -> str:
        """Add to a failure that a graphics card rendered, unless another cause is known.

        Cards and drivers fail with countless texts, or crash. Only another device can tell.
        """
        known = self.failure_reason() or CARD_FAILED
        if not self._card_type or known != CARD_FAILED or is_out_of_memory(why):
            return why
        return f"{why.removesuffix('.')}. {USED_CARD} {self._card_type}."

    def _find_issue(self, line: str) -> BlenderIssue | None:
        issue = find_issue(line, on_card=bool(self._card_type))
        if issue is None or issue.feature not in self._secondary:
            return issue
        return BlenderIssue(f"{issue.sentence} {MAYBE_INCOMPLETE}", Effect.WARNING)

    def _remember_error(self, line: str, issue: BlenderIssue | None) -> None:
        """Remember what may have ended Blender. After a warning, it has gone on."""
        if card := _CARD_TYPE.match(line):
            self._card_type = card[1]
        if issue is not None:
            if issue.effect is not Effect.WARNING:
                self._last_error = issue.sentence
        elif error := error_in(line):
            self._last_error = f"Blender says: {error}"
        elif self._last_error.endswith(":") and line.startswith("- "):
            self._last_error += line.removeprefix("-")  # the first reason in a list

    def _parse_traceback(self, line: str) -> BlenderIssue | None:
        """Return the issue for a Python exception once the last line of its traceback has come.

        Exceptions in add-ons while Blender starts do not matter: most frames do not need them. A
        script in the job's arguments ends Blender, which then says so.
        """
        if _SCRIPT_FAILED.match(line):
            sentence = f"A Python script of the job failed in Blender: {self._exception}"
            return BlenderIssue(sentence, Effect.FAILS_TASK)
        if unreadable := _UNREADABLE_SCRIPT.match(line):
            self._exception = unreadable[1]
        elif _DRIVER_ERROR.match(line):
            self._driver_failed = True
        elif _TRACEBACK.search(line):
            self._in_traceback = True
        elif self._in_traceback and not _PART_OF_TRACEBACK.match(line):
            self._in_traceback, self._exception = False, line
            in_driver, self._driver_failed = self._driver_failed, False
            if self._file_read:
                where = "A driver" if in_driver else "Python code"
                sentence = f"{where} in the file failed: {line}. {MAYBE_WRONG}"
                return BlenderIssue(sentence, Effect.WARNING)
        return None


def _parse_progress(line: str) -> FrameProgress | None:
    samples, tiles = _SAMPLES.search(line), _TILES.search(line)
    if samples is None and tiles is None:
        return None
    done = 0.0 if samples is None else int(samples[1]) / max(1, int(samples[2]))
    if tiles is not None:
        done = (int(tiles[1]) + (done if done < 1 else 0)) / max(1, int(tiles[2]))
    left = _REMAINING.search(line)
    return FrameProgress(min(1.0, done), None if left is None else round(_seconds(left[1])))


def first_sample_s(line: str) -> float | None:
    """Return how long a frame had taken when a line about its samples was printed, if it is one."""
    match = _SAMPLE_TIME.search(line)
    return None if match is None else _seconds(match[1])


def _seconds(text: str) -> float:
    """Return the seconds of a time such as 01:02.03 or, from an hour on, 01:02:03."""
    seconds = 0.0
    for part in text.split(":"):
        seconds = 60 * seconds + float(part)
    return seconds


class _IssuePattern(Struct, frozen=True):
    effect: Effect
    pattern: re.Pattern[str]
    message: _Message  # `{0}` in a text is the first group of `pattern`
    feature: str = ""  # that this Blender lacks; may be `{0}`, too
    needs_card: bool = False  # it only applies while a graphics card renders


def _issue(effect: Effect, pattern: str, message: _Message, **more: Any) -> _IssuePattern:
    return _IssuePattern(effect, re.compile(pattern), message, **more)


_ends_run = partial(_issue, Effect.ENDS_RUN)
_fails_task = partial(_issue, Effect.FAILS_TASK)
_warning = partial(_issue, Effect.WARNING)
_explanation = partial(_issue, Effect.EXPLANATION)


def _missing_file(pattern: str, kind: str) -> _IssuePattern:
    """Blender renders without the file, and the artist was asked before the job was submitted."""
    return _warning(pattern, f"{kind} is missing: {{0}}. {MAYBE_INCOMPLETE}")


def _cannot_save(match: re.Match[str]) -> str:
    why = "" if match[1] in ("", "Success") else f" ({match[1]})"
    return (
        f"Blender could not write {match[2]}{why}: "
        "check that the folder exists there and that there is space."
    )


def lacks_something(why: str) -> bool:
    """Return whether a task may succeed with another Blender. `why`: why it has failed."""
    return _LACKS_SOMETHING.search(why) is not None


def lacking_features(why: str) -> tuple[str, ...]:
    """Return the known features that a Blender lacked. `why`: why a task has failed."""
    return tuple(feature for feature in FEATURES if _lacks(feature) in why)


def lacking_text(features: Iterable[str]) -> str:
    return " ".join(map(_lacks, features))


def _lacks(feature: str) -> str:
    return f"{_LACKS} {FEATURES.get(feature, feature)}."


def _no_engine(match: re.Match[str]) -> str:
    name = match[1]
    return _lacks(name) if name in FEATURES else f'This Blender has no render engine "{name}".'


def _no_format(match: re.Match[str]) -> str:
    if match[1] in FEATURES:
        return _lacks(match[1])
    return "This Blender does not know the render format of the job."


_PATTERNS: Final = (
    _ends_run(r"^Error: (The override .+ (?:does not hold:|was removed,) .+)", "{0}"),
    _ends_run(
        r"(?i:can't|cannot) find scene:? ['\"](.*?)['\"] in",
        'The file has no scene "{0}". Choose one of its scenes and submit the job again.',
    ),
    _ends_run(r"Error: Format from .* not known(?:.*: (\w+)$)?", _no_format),
    _ends_run(
        r"Error: (?:not a number|incorrect comma use|incorrect range|negative range) '(.*)'",
        "Blender does not understand a frame number: {0}",
    ),
    _ends_run(r"negative range ignored '(.*)'", "A frame range runs backwards: {0}"),
    _ends_run(
        r"Error: exceeds range '\S+ / \S+ (.*)'",
        "Blender cannot render frame {0}: the last possible frame is 1048574.",
    ),
    _ends_run(
        r"Error: (?:frame number|\w+ number) must follow '(.*)'",
        "A frame number is missing after {0}",
    ),
    _ends_run(
        r"Error: no blend loaded\. cannot use '(.*)'",
        "There is no blend file to render: it must come before {0} in the job's arguments.",
    ),
    _fails_task(r"Error: engine not found ['\"](.*)['\"]", _no_engine),
    _warning(  # it would render with EEVEE instead
        r"Engine '(\w+)' not available for scene", _no_engine, feature="{0}"
    ),
    _ends_run(r"Build without OpenImageDenoise", _lacks(DENOISER), feature=DENOISER),
    _ends_run(  # the Python package is built without the solver's functions
        r"^AttributeError: 'LevelsetGrid' object has no attribute",
        f"{_LACKS} the simulation of liquids and smoke.",
    ),
    _fails_task(r"Couldn't find valid video codec", f"{_LACKS} the video codec of the scene."),
    _fails_task(r"Error: Cannot render, no camera", "The scene has no camera."),
    _explanation(
        r"(?i)(?:saved|written|created) (?:by|in|with|from) (?:a )?newer",
        "The file was saved by a newer Blender than this one.",
    ),
    _explanation(
        r"Error: Failed to read blend file ['\"](.*?)['\"], not a blend file", _DAMAGED_OR_NEWER
    ),
    _explanation(r"Error: File format is not supported in file ['\"](.*)['\"]", _DAMAGED_OR_NEWER),
    _explanation(
        r"Error: (?:Cannot|Failed to) read file ['\"](.*?)['\"]",
        "Blender cannot read {0}: it is not there, or this machine may not open it.",
    ),
    _fails_task(r"Error: Render error (?:\((.*?)\) )?cannot save: '(.*)'", _cannot_save),
    _warning(r"(?i)shader graph: failed to read file ['\"]?(.+?)['\"]?\.?$", _UNREADABLE),
    _warning(r"Image file '?(.+?)'? failed to (?:load|open)", _UNREADABLE),
    _warning(r"^(.+): \(EXR_ERR_\w+\) Preparing to read", _UNREADABLE),
    _ends_run(
        r"ERROR Failed to load config from project: (.+)",
        "Blender cannot load the project's colour configuration: {0}",
    ),
    _warning(
        r"(OpenColorIO Error: .*?(?:OCIO profile.*|be located)|Failed to load config from .+)",
        "Colours may differ, as Blender cannot use their configuration: {0}",
    ),
    _warning(r"^libpng error: .*Read error", f"A PNG picture is cut short. {MAYBE_INCOMPLETE}"),
    _warning(
        r"^This Blender was built without OSL",
        f"This Blender ignores scripts in Open Shading Language. {MAYBE_INCOMPLETE}",
    ),
    _warning(r"^Saved elsewhere: (.+)", SAVED_ELSEWHERE),
    _warning(
        r"^Saved beside the frames: (.+)",
        "Files for a folder outside the job's output folder arrive beside the frames: {0}",
    ),
    _warning(
        r"^One file for all frames: (.+)",
        "A script seems to write one file for several frames: {0}. It may have only some of them.",
    ),
    _warning(
        r"^One file for all items: (.+)",
        "A file is not named after its item, so other items may overwrite it: {0}",
    ),
    _warning(
        r"^Written at each opening: (.+)",
        "A script writes a file whenever a machine opens the .blend: {0}. It may differ from "
        "Blender's.",
    ),
    _warning(
        r"^A script has started: (.+)",
        "A script starts another program: {0}. Files that it writes outside the job's folders, or "
        "after the frame, stay on the machine that has rendered.",
    ),
    _warning(
        r"^The note has a path",
        "A script seems to put a path into the stamp's note, which may read differently than in "
        "Blender.",
    ),
    _warning(
        r"^Frames in another folder: (.+)",
        "A script sets the output path, so frames are in another folder: {0}",
    ),
    _warning(
        r"^Output path not used: (.+)",
        "The result has the job's name for it, although a script sets the output path: {0}",
    ),
    _warning(
        r"Invalid path template in File Output node",
        "A File Output node saves nothing: this Blender does not know a variable in its path.",
    ),
    _warning(r"^(The files of the node .+ are not delivered: .+)", "{0}"),
    _warning(
        r"^The file name is stamped as a note",
        "The burnt-in file name is a line of the note, so that corner has another layout than in "
        "Blender.",
    ),
    _missing_file(r"Image file '?(.+?)'? does not exist", "A texture"),
    _missing_file(r"^A sequence lacks the picture (.+)", "A picture of a sequence"),
    _missing_file(
        r"(?:ERROR|WARNING|Error:|Warning:) Could not read (?:\w+ )?file from (.+)", "A file"
    ),
    _fails_task(
        r"System is out of GPU (?:and shared host )?memory|"
        r"[Oo]ut of memory in (?:CUDA|HIP|cu|hip)|couldn't allocate integrator state",
        CARD_TOO_SMALL,
    ),
    # The denoiser's words; Cycles' own about main memory begin with a capital.
    _fails_task(r"(?i:error):? out of memory$", CARD_TOO_SMALL, needs_card=True),
    _fails_task(
        r"(?:^|[:,|] |ERROR )(?i:out of memory)(?: (?:in|on|while) .+)?[.!]?$|"
        r"[Mm]alloc returns null|Calloc returns null",
        "Blender ran out of memory: this machine has too little.",
    ),
    _fails_task(
        r"(?i)found no cycles device of the specified type|is not a valid cycles device",
        "This Blender cannot render with the device that the job's arguments name.",
    ),
    _warning(
        r'^TypeError: .* enum "(OPTIX|CUDA|HIP|METAL|ONEAPI)" not found in',
        "The job type asks for {0}, which this Blender does not have.",
    ),
    _ends_run(r"^Error: No graphics card for Cycles", NO_CARD),
    _ends_run(r"^Error: No graphics card for OSL", NO_OSL_CARD),
    _warning(
        r"^No graphics card for Cycles: the processor renders",
        "The processor rendered this, as there was no suitable graphics card.",
    ),
    _fails_task(
        r"Failed to build OptiX acceleration structure|Failed to allocate .* for [BT]LAS|"
        r" in (?:CUDA|HIP|Metal) queue \w+|oneAPI kernel \".*\" got runtime exception|"
        r"Failed to create OptiX denoiser|Failed to \w+ (?:CUDA|HIP) context \(.*(?i:memory)",
        CARD_FAILED,
    ),
    _explanation(r"No OpenGL vendor detected|Unable to open a display", NO_DRAWING),
    _missing_file(r"Warning: (?:Unable to open|Unrecognized file format) '(.*)'", "A linked file"),
)


def find_issue(line: str, *, on_card: bool = False) -> BlenderIssue | None:
    line = _REPORT.sub(lambda level: f"{level[1].title()}: ", line)
    for issue in _PATTERNS:
        if (on_card or not issue.needs_card) and (match := issue.pattern.search(line)):
            message = issue.message
            text = message.format(*match.groups()) if isinstance(message, str) else message(match)
            return BlenderIssue(text, issue.effect, issue.feature.format(*match.groups()))
    return None
