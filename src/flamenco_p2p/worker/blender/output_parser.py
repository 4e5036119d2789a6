"""Parse the output of Blender 3.4 to 5.2: saved files, rendered frames, and errors.

Blender ends with status 0 even after a missing scene, an unknown format or a full disk. Only its
output shows these errors.
"""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Collection
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules.errors.blender_errors import error_in, quote_error
from flamenco_p2p.rules.errors.remedies import is_out_of_memory
from flamenco_p2p.worker.blender.blender_issues import (
    CARD_FAILED,
    MAYBE_INCOMPLETE,
    USED_CARD,
    BlenderIssue,
    Effect,
    find_issue,
)

# Blender 5 puts a time and a category before the message: `00:00.327  render           | Saved: …`.
_LINE_PREFIX: Final = r"(?:^\s*|render +\| +)"
_SAVED: Final = lazy_pattern(_LINE_PREFIX + r"Saved: '(.+)'")
_REMOVED: Final = "A script has removed: "  # by scripts/render_outputs
_FRAME_TIME: Final = lazy_pattern(
    _LINE_PREFIX + r"Time: ([0-9:]+[0-9.]*)(?: \(Saving: ([0-9:]+[0-9.]*)\))?"
)
_SKIPPED: Final = lazy_pattern(_LINE_PREFIX + r"[sS]kipping existing frame(?: \"(.+)\")?")
_APPENDED: Final = lazy_pattern(_LINE_PREFIX + r"(?:Video a|A)ppend frame ")
_NOTHING_TO_DO: Final = lazy_pattern(r"No frames rendered, skipped to not overwrite")
_STATISTICS: Final = lazy_pattern(_LINE_PREFIX + r"Fra:|^Progress: ")  # or by scripts/frame_server
_CARD_TYPE: Final = lazy_pattern(r"^Cycles renders with (\w+): ")  # by scripts/render_devices
_SAMPLES: Final = lazy_pattern(r"(?:Sample|Rendering) (\d+) ?/ ?(\d+)")
_SAMPLE_TIME: Final = lazy_pattern(r"Time: ?((?:[0-9]+:)*[0-9]+\.?[0-9]*) .*\| Sample [0-9]")
_TILES: Final = lazy_pattern(r"Rendered (\d+)/(\d+) Tiles")
_REMAINING: Final = lazy_pattern(r"Remaining: ?([0-9:]+[0-9.]*)")
_READ_BLEND: Final = lazy_pattern(r"(?:^|\| )Read blend: ")
_DRIVER_ERROR: Final = lazy_pattern(r"^Error in (?:Py)?Driver")
_SCRIPT_FAILED: Final = lazy_pattern(r"^Error: script failed, ")
_UNREADABLE_SCRIPT: Final = lazy_pattern(r"^Error: Python: (\w+: Python file .+)")
# A syntax error has no first line of its own, only the place in the file.
_TRACEBACK: Final = lazy_pattern(
    r"Traceback \(most recent call last\):|^(?:Error: Python:)?\s+File \".*\", line \d+$"
)
_PART_OF_TRACEBACK: Final = lazy_pattern(
    r"^\s|^$|^During handling of the above|^The above exception was"
)
_LINES_KEPT: Final = 20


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
        """Return the meaning of a line, given all lines before it."""
        if _STATISTICS.search(line):
            return ParsedLine(progress=_parse_progress(line))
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
            return ParsedLine()
        if _NOTHING_TO_DO.search(line):
            self._written = sys.maxsize
            return ParsedLine()
        if _READ_BLEND.search(line):
            self._file_read = True
            return ParsedLine()
        return self._parse_message(line)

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
        """How many frames were rendered, or skipped because their files exist.

        Not every Blender reports both the time and the file of each frame.
        """
        return max(self.finished, self._written)

    def failure_reason(self) -> str | None:
        """Return why the run has failed, whatever its exit status; None if it has not."""
        failures = (Effect.ENDS_RUN, Effect.FAILS_TASK)
        return " ".join(one.sentence for one in self._issues if one.effect in failures) or None

    def likely_reason(self) -> str | None:
        """Return the likely reason of a failure: known ones, else Blender's last error."""
        return self.failure_reason() or self._last_error or None

    def explanation(self) -> str:
        """Return `likely_reason`, or else a quote of the output."""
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
            return BlenderIssue(
                f"A Python script of the job failed in Blender: {self._exception}",
                Effect.FAILS_TASK,
            )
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
                sentence = f"{where} in the file failed: {line}. Frames may look wrong."
                return BlenderIssue(sentence, Effect.WARNING)
        return None


def _parse_progress(line: str) -> FrameProgress | None:
    """Return how far a frame is, by its samples and tiles."""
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
