"""Render a frame that could be finished again, and compare the result with its raw passes."""

from __future__ import annotations

import json
from collections.abc import Callable

from ...common.check.tolerance import Picture, look_alike
from ...common.protocol import lines
from ...common.protocol.frames import CheckFailure
from ..console import print_lines
from .pass_file import PassFile


class PassCheck:
    """`begin` comes before each frame, and `end` after one for which the check `is_running`."""

    def __init__(self) -> None:
        self._is_due = False
        self._earlier: PassFile | None = None

    @property
    def is_running(self) -> bool:
        return self._earlier is not None

    def begin(self, passes: PassFile | None, *, is_ordered: bool) -> PassFile | None:
        """Return a frame's passes, unless it is rendered as a check.

        If the passes of an ordered frame are lost, the next frame that has some is checked.
        """
        self._is_due |= is_ordered
        self._earlier = passes if self._is_due else None
        return None if self._is_due else passes

    def end(self, frame: int, rendered: Callable[[], PassFile], *, is_exact: bool) -> bool:
        """Print the outcome, and return whether the frame has passed. Else the check stays due."""
        earlier, self._earlier = self._earlier, None
        try:
            is_alike = earlier is not None and _look_alike(earlier, rendered(), is_exact=is_exact)
        except (OSError, ValueError, EOFError):  # passes that cannot be read decide nothing
            return False
        if is_alike:
            self._is_due = False
            print_lines(f"Frame {frame} was rendered as a check, and equals its raw passes.")
        else:
            failure = CheckFailure(frame=frame, changes=[])
            print_lines(f"{lines.CHECK_FAILED}{json.dumps(failure)}")
        return is_alike


def _look_alike(earlier: PassFile, new: PassFile, *, is_exact: bool) -> bool:
    if earlier.size != new.size or earlier.planes.keys() != new.planes.keys():
        return False
    for layer, view in {(channel.layer, channel.view) for channel in new.planes}:
        for one in new.passes_of(layer):
            old, now = (
                Picture(*new.size, file.pixels(layer, view, one)) for file in (earlier, new)
            )
            if not look_alike(old, now, is_exact=is_exact):
                return False
    return True
