"""Parse the output of Blender 3.4 to 5.3: saved files, rendered frames, and errors.

Blender ends with status 0 even after a missing scene, an unknown format or a full disk. Only its
output shows these errors.
"""

import re
import sys
from collections import deque
from collections.abc import Callable, Collection, Sequence
from enum import Enum, auto
from functools import partial
from typing import Any, Final

from msgspec import Struct

from flamenco_p2p.common.notices import Notice, errors, remarks, said
from flamenco_p2p.common.protocol import lines
from flamenco_p2p.farm.devices import DENOISER, FEATURES, OPTIX_DENOISER
from flamenco_p2p.farm.jobs import KERNELS, SHADERS, FrameProgress
from flamenco_p2p.rules.errors import error_in, is_out_of_memory, quote_error

# Blender 5 puts a time and a category before the message: `00:00.327  render           | Saved: …`.
_LINE_PREFIX: Final = r"(?:^\s*|render +\| +)"
# Blender 5 also prefixes errors, unless Python has caused them: `00:02.121  reports  | ERROR …`.
_REPORT: Final = re.compile(r"^[\d:.]+ +reports +\| (ERROR|WARNING) ")
_SAVED: Final = re.compile(_LINE_PREFIX + r"Saved: '(.+)'")
_FRAME_TIME: Final = re.compile(
    _LINE_PREFIX + r"Time: ([0-9:]+[0-9.]*)(?: \(Saving: ([0-9:]+[0-9.]*)\))?"
)
_SKIPPED: Final = re.compile(_LINE_PREFIX + r"[sS]kipping existing frame(?: \"(.+)\")?")
_APPENDED: Final = re.compile(_LINE_PREFIX + r"(?:Video a|A)ppend frame ")
_NOTHING_TO_DO: Final = re.compile(r"No frames rendered, skipped to not overwrite")
_STATISTICS: Final = re.compile(_LINE_PREFIX + f"Fra:|^{lines.PROGRESS}")
_CARD_TYPE: Final = re.compile(rf"^{lines.RENDERS_WITH}(\w+): ")
_MISSING_CARD: Final = re.compile(r"Requested Vulkan GPU '(.+)' is unavailable")
_SAMPLES: Final = re.compile(r"(?:Sample|Rendering) (\d+) ?/ ?(\d+)")
_TILES: Final = re.compile(r"Rendered (\d+)/(\d+) Tiles")
_REMAINING: Final = re.compile(r"Remaining: ?([0-9:]+[0-9.]*)")
_READ_BLEND: Final = re.compile(r"(?:^|\| )Read blend: ")
_DRIVER_ERROR: Final = re.compile(r"^Error in (?:Py)?Driver")
_SCRIPT_FAILED: Final = re.compile(r"^Error: script failed, ")
_UNREADABLE_SCRIPT: Final = re.compile(r"^(?:Error: Python: )?(\w+: Python file .+)")
# A syntax error has no line "Traceback", so the line with the place in the file matches, too.
_TRACEBACK: Final = re.compile(
    r"Traceback \(most recent call last\):|^(?:Error: Python:)?\s+File \".*\", line \d+$"
)
_PART_OF_TRACEBACK: Final = re.compile(
    r"^\s|^$|^During handling of the above|^The above exception was"
)
_ROUTINE: Final = re.compile(
    f"{lines.FILE_IS_OPEN}|{lines.FILE_OPENS_AGAIN}|{lines.FRAME_BEGINS}|{lines.HOLDS}"
    f"|{lines.NO_HOLDS}|.*{lines.EVALUATES_END}"
    f"|{lines.KEEPS_SCENE}|{lines.CHECKS_SCENE}|{lines.SCENE_NOT_KEPT}|{lines.DRAWS}"
    r"|Blender \d|Scene switch for render"
)
"""Beginnings of lines that explain no failure."""
_LINES_KEPT: Final = 20

# After these lines, EEVEE and Workbench go on without shadows or meshes, and save the picture.
_DRAWING_LACKS_MEMORY: Final = (
    r"Most likely (?:out of GPU memory|an out of memory issue)|"
    r"Unable to upload data to \w+ buffer .*could not be allocated"
)
# These lines may mean that the graphics card's memory is full. Those beyond `_DRAWING_LACKS_MEMORY`
# prove nothing: they have other causes, too, such as a missing texture, or Blender recovers.
_DRAWING_MAY_LACK_MEMORY: Final = re.compile(
    f"{_DRAWING_LACKS_MEMORY}|"
    r"GL_OUT_OF_MEMORY|VK_ERROR_OUT_OF_DEVICE_MEMORY|could be an out of memory|"
    r"Texture allocation failed|Blender Texture Not Loaded|Failed to create GPU texture|"
    r"Failed to allocate GPU buffers|Error: Could not (?:allocate|create 3D texture)"
)

# An exception with this text comes from the artist's script in the job type "Run a Script".
_SCRIPT_TO_RUN: Final = re.compile(r", line [0-9]+ \(")

_Message = str | Callable[[re.Match[str]], Notice]

LACKS_SOMETHING: Final = (errors.NO_DENOISER, errors.NO_FEATURE, errors.NO_ENGINE, errors.NO_FORMAT)
"""Errors after which a task may succeed with another Blender."""


class Effect(Enum):
    """What an issue means for the task; see docs/rendering.md, "What Blender reports"."""

    ENDS_RUN = auto()  # The run cannot succeed any longer, so Blender is ended at once.
    FAILS_TASK = auto()  # The task fails whatever the exit status; later frames may be wrong.
    WARNING = auto()  # Blender goes on as it would for the artist, and the frame gets a remark.
    EXPLANATION = auto()  # The issue may be the reason if Blender ends with an error.


class BlenderIssue(Struct, frozen=True):
    notice: Notice
    effect: Effect
    feature: str = ""  # Blender lacks this feature; the run cannot succeed if the scene uses it.


class ParsedLine(Struct, frozen=True):
    """The meaning of one line of Blender's output.

    If the line ends a frame, `rendering_s` and `saving_s` are the times of that frame.
    """

    saved: str | None = None
    doubtful: str | None = None  # This file was saved after an error that fails the task.
    kept: str | None = None
    """The path of a frame that Blender has skipped because it exists already."""
    step: bool = False
    ends_frame: bool = False
    """Whether the line has a frame time in Blender's own form, unlike those that scripts print."""
    issue: BlenderIssue | None = None
    rendering_s: float = 0.0
    saving_s: float = 0.0
    progress: FrameProgress | None = None


class BlenderOutput:
    """Parses the output of one run of Blender, line by line."""

    def __init__(self, *, file_read: bool = False, secondary: Collection[str] = ()) -> None:
        """Pass `file_read` if Blender has read its .blend before this output begins.

        `secondary` are the features without which Blender only leaves out a part of the picture.
        """
        self._secondary = secondary
        self.finished = self._written = 0
        self.saved: list[str] = []
        self.skipped: list[str] = []
        self.removed: set[str] = set()
        """Files that scripts have renamed or deleted."""
        self.doubtful: list[str] = []
        """Frames that were saved after an error that fails the task."""
        self._issues: list[BlenderIssue] = []
        self._last_error: Notice | None = None
        self._file_read = file_read
        self._driver_failed = False
        self._in_traceback = False
        self._exception = "Python named no error."
        self._card_type = ""
        self._is_compiling = False
        self._last_lines: deque[str] = deque(maxlen=_LINES_KEPT)

    def parse_line(self, line: str) -> ParsedLine:
        if _STATISTICS.search(line):
            return ParsedLine(progress=self._progress_in(line))
        if saved := _SAVED.search(line):
            self._written += 1
            if self.failure_reasons():
                self.doubtful.append(saved[1])
                return ParsedLine(doubtful=saved[1])
            self.saved.append(saved[1])
            return ParsedLine(saved=saved[1])
        if skipped := _SKIPPED.search(line):
            self._written += 1
            self.finished += 1
            self.skipped += filter(None, [skipped[1]])
            return ParsedLine(kept=skipped[1], step=True)
        if took := _FRAME_TIME.search(line):
            self.finished += 1
            saving_s = _seconds(took[2] or "0")
            # Blender rounds its times, but even the quickest frame must not count as 0 seconds.
            rendering_s = max(0.001, _seconds(took[1]) - saving_s)
            return ParsedLine(
                step=True, ends_frame=":" in took[1], rendering_s=rendering_s, saving_s=saving_s
            )
        if _APPENDED.search(line):
            self._written += 1
        elif _NOTHING_TO_DO.search(line):
            self._written = sys.maxsize
        elif _READ_BLEND.search(line):
            self._file_read = True
        else:
            return self._parse_message(line)
        return ParsedLine()

    def _progress_in(self, statistics: str) -> FrameProgress | None:
        was_compiling, compiles = self._is_compiling, _compiled_in(statistics)
        self._is_compiling = bool(compiles)
        if compiles:
            return FrameProgress(0.0, compiles=compiles)
        return _parse_progress(statistics) or (FrameProgress(0.0) if was_compiling else None)

    def _parse_message(self, line: str) -> ParsedLine:
        if not _ROUTINE.match(line):
            self._last_lines.append(line)
        if line.startswith(lines.REMOVED):
            self.removed.add(line.removeprefix(lines.REMOVED))
        exception_issue = self._parse_traceback(line)
        issue = self._find_issue(line) or exception_issue
        self._remember_error(line, issue)
        if issue is None or issue in self._issues:
            return ParsedLine()
        self._issues.append(issue)
        return ParsedLine(issue=issue)

    @property
    def frames(self) -> int:
        """The number of rendered and skipped frames.

        Both time lines and file lines are counted, as some Blenders print only one kind.
        """
        return max(self.finished, self._written)

    def failure_reasons(self) -> list[Notice]:
        """Return why the run has failed, whatever its exit status; [] if it has not failed."""
        failures = (Effect.ENDS_RUN, Effect.FAILS_TASK)
        return [one.notice for one in self._issues if one.effect in failures]

    def likely_reasons(self) -> list[Notice]:
        """Return the likely reasons of a failure: the known issues, or Blender's last error."""
        return self.failure_reasons() or [*filter(None, [self._last_error])]

    def explanation(self) -> list[Notice]:
        return self.likely_reasons() or [said(quote_error(self._last_lines))]

    def with_suspected_card(self, why: Sequence[Notice]) -> list[Notice]:
        """Return a failure's reasons, adding the graphics card as a suspect if no cause is known.

        Cards and drivers fail with countless texts, or crash. Only a retry on another device shows
        whether the card was at fault.
        """
        is_known = any(one.code != errors.CARD_FAILED for one in self.failure_reasons())
        if not self._card_type or is_known or is_out_of_memory(why):
            return [*why]
        return [*why, Notice(errors.USED_CARD, {"type": self._card_type})]

    def _find_issue(self, line: str) -> BlenderIssue | None:
        issue = find_issue(line, on_card=bool(self._card_type))
        if issue is None or issue.feature not in self._secondary:
            return issue
        return BlenderIssue(Notice(remarks.INCOMPLETE, {"what": str(issue.notice)}), Effect.WARNING)

    def _remember_error(self, line: str, issue: BlenderIssue | None) -> None:
        """Remember the last error that may have ended Blender. Warnings do not count."""
        if card := _CARD_TYPE.match(line):
            self._card_type = card[1]
        if issue is not None:
            if issue.effect is not Effect.WARNING:
                self._last_error = issue.notice
        elif error := error_in(line):
            self._last_error = said(f"Blender says: {error}")
        elif line.startswith("- ") and (last := str(self._last_error)).endswith(":"):
            # An error that ends with a colon is followed by a list, whose first item explains it.
            self._last_error = said(last + line.removeprefix("-"))

    def _parse_traceback(self, line: str) -> BlenderIssue | None:
        """Return the issue for a Python exception once the last line of its traceback has come.

        Exceptions in add-ons while Blender starts do not matter: most frames do not need them. A
        script in the job's arguments ends Blender, which then says so.
        """
        if _SCRIPT_FAILED.match(line):
            code = errors.SCRIPT_TO_RUN if _SCRIPT_TO_RUN.search(self._exception) else errors.SCRIPT
            return BlenderIssue(Notice(code, {"why": self._exception}), Effect.FAILS_TASK)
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
                what = "A driver" if in_driver else "Python code"
                remark = Notice(remarks.PYTHON_FAILED, {"what": what, "why": line})
                return BlenderIssue(remark, Effect.WARNING)
        return None


def _compiled_in(statistics: str) -> str:
    """Return what Blender may have to compile in the step that a line announces, or "".

    Cycles announces its kernels in each frame, so only the time until the next line tells.
    """
    if lines.LOADS_KERNELS in statistics:
        return KERNELS
    return SHADERS if lines.COMPILES_SHADERS in statistics else ""


def _parse_progress(line: str) -> FrameProgress | None:
    samples, tiles = _SAMPLES.search(line), _TILES.search(line)
    if samples is None and tiles is None:
        return None
    done = 0.0 if samples is None else int(samples[1]) / max(1, int(samples[2]))
    if tiles is not None:
        done = (int(tiles[1]) + (done if done < 1 else 0)) / max(1, int(tiles[2]))
    left = _REMAINING.search(line)
    return FrameProgress(min(1.0, done), None if left is None else round(_seconds(left[1])))


def missing_card(line: str) -> str | None:
    """Return the id of the card that Blender was told to draw with, if the line says it is gone.

    Blender then goes on with its default card.
    """
    return found[1] if (found := _MISSING_CARD.search(line)) else None


def may_lack_card_memory(line: str) -> bool:
    """Return whether a line may mean that EEVEE or Workbench got no memory on the card."""
    return _DRAWING_MAY_LACK_MEMORY.search(_without_report_prefix(line)) is not None


def _seconds(text: str) -> float:
    """Return the seconds of a time such as 01:02.03 or, from an hour on, 01:02:03."""
    seconds = 0.0
    for part in text.split(":"):
        seconds = 60 * seconds + float(part)
    return seconds


class _IssuePattern(Struct, frozen=True):
    effect: Effect
    pattern: re.Pattern[str]
    message: _Message  # A string is a notice code, whose values are the pattern's named groups.
    feature: str = ""  # Blender lacks this feature. `{0}` stands for the pattern's first group.
    needs_card: bool = False  # If True, the pattern only applies while a graphics card renders.


def _issue(effect: Effect, pattern: str, message: _Message, **more: Any) -> _IssuePattern:
    return _IssuePattern(effect, re.compile(pattern), message, **more)


_ends_run = partial(_issue, Effect.ENDS_RUN)
_fails_task = partial(_issue, Effect.FAILS_TASK)
_warning = partial(_issue, Effect.WARNING)
_explanation = partial(_issue, Effect.EXPLANATION)


def _saying(text: str) -> _Message:
    """Return a plain-text message, for issues that need no code. `{0}` is the first group."""
    return lambda match: said(text.format(*match.groups()))


def _incomplete(what: str) -> _Message:
    return lambda _: Notice(remarks.INCOMPLETE, {"what": what})


def _missing_file(pattern: str, what: str) -> _IssuePattern:
    """Return the pattern for a missing file.

    It only warns, as Blender renders without the file and the artist was asked at submission.
    """
    return _warning(
        pattern, lambda match: Notice(remarks.MISSING, {"what": what, "path": match[1]})
    )


def _cannot_save(match: re.Match[str]) -> Notice:
    why = "" if match[1] in (None, "", "Success") else f" ({match[1]})"
    return Notice(errors.NOT_SAVED, {"path": match[2], "why": why})


def lacking(feature: str) -> Notice:
    if feature == OPTIX_DENOISER:
        return Notice(errors.NO_OPTIX)
    code = errors.NO_DENOISER if feature == DENOISER else errors.NO_FEATURE
    return Notice(code, {"name": FEATURES.get(feature, feature), "feature": feature})


def _no_engine(match: re.Match[str]) -> Notice:
    name = match[1]
    return lacking(name) if name in FEATURES else Notice(errors.NO_ENGINE, {"name": name})


_PATTERNS: Final = (
    _ends_run(f"^(?={lines.override_fails('.+', '.*')})Error: (?P<text>.+)", errors.OVERRIDE_FAILS),
    _ends_run(r"^Error: (?P<text>The override .+ was removed, .+)", errors.OVERRIDE_REMOVED),
    _ends_run(r"(?i:can't|cannot) find scene:? ['\"](?P<scene>.*?)['\"] in", errors.NO_SCENE),
    _ends_run(
        r"Error: Format from .* not known(?:.*: (\w+)$)?",
        lambda match: lacking(match[1]) if match[1] in FEATURES else Notice(errors.NO_FORMAT),
    ),
    _ends_run(
        r"Error: (?:not a number|incorrect comma use|incorrect range|negative range) '(.*)'",
        _saying("Blender does not understand a frame number: {0}"),
    ),
    _ends_run(r"negative range ignored '(.*)'", _saying("A frame range runs backwards: {0}")),
    _ends_run(
        r"Error: exceeds range '\S+ / \S+ (.*)'",
        _saying("Blender cannot render frame {0}: the last possible frame is 1048574."),
    ),
    _ends_run(
        r"Error: (?:frame number|\w+ number) must follow '(.*)'",
        _saying("A frame number is missing after {0}"),
    ),
    _ends_run(
        r"Error: no blend loaded\. cannot use '(.*)'",
        _saying(
            "There is no blend file to render: it must come before {0} in the job's arguments."
        ),
    ),
    _fails_task(r"Error: engine not found ['\"](.*)['\"]", _no_engine),
    _warning(  # Without the scene's engine, Blender would render with EEVEE instead.
        r"Engine '(\w+)' not available for scene", _no_engine, feature="{0}"
    ),
    _ends_run(r"Build without OpenImageDenoise", lambda _: lacking(DENOISER), feature=DENOISER),
    _ends_run(  # The `bpy` package is built without the functions of the fluid solver.
        r"^AttributeError: 'LevelsetGrid' object has no attribute",
        lambda _: lacking("the simulation of liquids and smoke"),
    ),
    _fails_task(
        r"Couldn't find valid video codec", lambda _: lacking("the video codec of the scene")
    ),
    _fails_task(r"Error: Cannot render, no camera", errors.NO_CAMERA),
    _explanation(
        r"(?i)(?:saved|written|created) (?:by|in|with|from) (?:a )?newer", errors.NEWER_FILE
    ),
    _explanation(
        r"Error: Failed to read blend file ['\"](?P<path>.*?)['\"], not a blend file",
        errors.DAMAGED_FILE,
    ),
    _explanation(
        r"Error: File format is not supported in file ['\"](?P<path>.*)['\"]", errors.DAMAGED_FILE
    ),
    _explanation(
        r"Error: (?:Cannot|Failed to) read file ['\"](?P<path>.*?)['\"]", errors.MISSING_FILE
    ),
    _fails_task(r"Error: Render error (?:\((.*?)\) )?cannot save: '(.*)'", _cannot_save),
    _warning(
        r"(?i)shader graph: failed to read file ['\"]?(?P<what>.+?)['\"]?\.?$", remarks.UNREADABLE
    ),
    _warning(r"Image file '?(?P<what>.+?)'? failed to (?:load|open)", remarks.UNREADABLE),
    _warning(r"^(?P<what>.+): \(EXR_ERR_\w+\) Preparing to read", remarks.UNREADABLE),
    _ends_run(
        r"ERROR Failed to load config from project: (.+)",
        _saying("Blender cannot load the project's colour configuration: {0}"),
    ),
    _ends_run(  # Blender would go on with other colours. It only loads the tables that it needs.
        r"(OpenColorIO Error: .*?(?:OCIO profile.*|be located)|Failed to load config from .+)",
        _saying("Blender cannot use the colour configuration: {0}"),
    ),
    _warning(r"^libpng error: .*Read error", _incomplete("A PNG picture is cut short.")),
    _warning(
        f"^{lines.WITHOUT_OSL}",
        _incomplete("This Blender ignores scripts in Open Shading Language."),
    ),
    _warning(f"^{lines.SAVED_ELSEWHERE}(?P<path>.+)", remarks.SAVED_ELSEWHERE),
    _warning(f"^{lines.SAVED_BESIDE}(?P<path>.+)", remarks.SAVED_BESIDE),
    _warning(f"^{lines.FILE_OF_FRAMES}(?P<path>.+)", remarks.FILE_OF_FRAMES),
    _warning(f"^{lines.FILE_OF_ITEMS}(?P<path>.+)", remarks.FILE_OF_ITEMS),
    _warning(f"^{lines.WRITTEN_AT_OPENING}(?P<path>.+)", remarks.WRITTEN_AT_OPENING),
    _warning(f"^{lines.OTHER_PROGRAM}(?P<path>.+)", remarks.OTHER_PROGRAM),
    _warning(f"^{lines.PATH_IN_NOTE}", remarks.PATH_IN_NOTE),
    _warning(f"^{lines.OTHER_FOLDER}(?P<path>.+)", remarks.OTHER_FOLDER),
    _warning(f"^{lines.PATH_NOT_USED}(?P<path>.+)", remarks.PATH_NOT_USED),
    _warning(r"Invalid path template in File Output node", remarks.NODE_SAVES_NOTHING),
    _warning(f"^(?P<text>{lines.node_not_delivered('(?P<what>.+)', '.+')})", ""),
    _warning(f"^{lines.REHEARSES}(?P<why>.+)", remarks.REHEARSED),
    _warning(f"^{lines.REHEARSES_IN_FULL}(?P<why>.+)", remarks.REHEARSED_IN_FULL),
    _warning(f"^{lines.BAKE_INCOMPLETE}stopped (?P<what>.+)", remarks.BAKE_STOPPED),
    _warning(f"^{lines.BAKE_INCOMPLETE}excluded (?P<what>.+)", remarks.BAKE_EXCLUDED),
    _warning(f"^{lines.NAME_IN_NOTE}", remarks.NAME_IN_NOTE),
    _missing_file(r"Image file '?(.+?)'? does not exist", "A texture"),
    _missing_file(f"^{lines.SEQUENCE_GAP}(.+)", "A picture of a sequence"),
    _missing_file(
        r"(?:ERROR|WARNING|Error:|Warning:) Could not read (?:\w+ )?file from (.+)", "A file"
    ),
    _fails_task(
        r"System is out of GPU (?:and shared host )?memory|"
        r"[Oo]ut of memory in (?:CUDA|HIP|cu|hip)|couldn't allocate integrator state",
        errors.CARD_TOO_SMALL,
    ),
    # This is not `CARD_TOO_SMALL`, for which the farm would look for another device for Cycles.
    _fails_task(
        _DRAWING_LACKS_MEMORY, _saying("The graphics card ran out of memory while Blender drew.")
    ),
    # Lower-case "out of memory" is the denoiser's, on the card. Cycles' "Out" means main memory.
    _fails_task(r"(?i:error):? out of memory$", errors.CARD_TOO_SMALL, needs_card=True),
    _fails_task(
        r"(?:^|[:,|] |ERROR )(?i:out of memory)(?: (?:in|on|while) .+)?[.!]?$|"
        r"[Mm]alloc returns null|Calloc returns null",
        errors.OUT_OF_MEMORY,
    ),
    _fails_task(
        r"(?i)found no cycles device of the specified type|is not a valid cycles device",
        _saying("This Blender cannot render with the device that the job's arguments name."),
    ),
    _warning(
        r'^TypeError: .* enum "(?P<what>OPTIX|CUDA|HIP|METAL|ONEAPI)" not found in',
        remarks.NO_DEVICE_TYPE,
    ),
    _ends_run(f"^{lines.NO_CARD}", errors.NO_CARD),
    _ends_run(f"^{lines.NO_OSL_CARD}", errors.NO_OSL_CARD),
    _ends_run(f"^{lines.NO_OPTIX}", errors.NO_OPTIX),
    # The run must end here, as Blender would go on with the lost device, and save wrong pictures.
    _ends_run(r"VK_ERROR_DEVICE_LOST|Vulkan: device lost", errors.DEVICE_LOST),
    _warning(r"Shadow buffer full", remarks.SHADOWS_MISSING),
    _warning(f"^{lines.ON_PROCESSOR}", remarks.ON_PROCESSOR),
    _fails_task(
        r"Failed to build OptiX acceleration structure|Failed to allocate .* for [BT]LAS|"
        r" in (?:CUDA|HIP|Metal) queue \w+|oneAPI kernel \".*\" got runtime exception|"
        r"Failed to create OptiX denoiser|Failed to \w+ (?:CUDA|HIP) context \(.*(?i:memory)",
        errors.CARD_FAILED,
    ),
    _explanation(r"No OpenGL vendor detected|Unable to open a display", errors.NO_DRAWING),
    _missing_file(r"Warning: (?:Unable to open|Unrecognized file format) '(.*)'", "A linked file"),
)


def _without_report_prefix(line: str) -> str:
    return _REPORT.sub(lambda level: f"{level[1].title()}: ", line)


def find_issue(line: str, *, on_card: bool = False) -> BlenderIssue | None:
    line = _without_report_prefix(line)
    for issue in _PATTERNS:
        if (on_card or not issue.needs_card) and (match := issue.pattern.search(line)):
            code = issue.message
            notice = Notice(code, {**match.groupdict()}) if isinstance(code, str) else code(match)
            return BlenderIssue(notice, issue.effect, issue.feature.format(*match.groups()))
    return None
