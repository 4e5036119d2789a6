"""Compare frames that have taken a shortcut with frames that have not, and tell the node."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from ...common.protocol import lines
from ...common.protocol.frames import CheckFailure
from ..console import print_lines
from ..devices.device_choice import uses_card
from .comparison import show_the_same


class Checker:
    """Judges one shortcut in an open file. `failure`: the first difference that it has found.

    `changes_in` words what has changed in a frame without the shortcut noticing, if that is known.
    """

    def __init__(
        self,
        scene: Any,
        changes_in: Callable[[int], Sequence[str]] = lambda _: (),
        *,
        is_of_kept_scene: bool = False,
    ) -> None:
        self._scene = scene
        self._changes_in = changes_in
        self._is_of_kept_scene = is_of_kept_scene
        self.failure: CheckFailure | None = None

    def passes(self, frame: int, rendered: Sequence[Path], reused: Sequence[Path]) -> bool:
        """Return whether a frame's files show the same with the shortcut as without it.

        Files that cannot be read count as different.
        """
        try:
            if show_the_same(rendered, reused, is_exact=not uses_card(self._scene)):
                return True
        except (OSError, ValueError, EOFError) as error:
            print_lines(f"Frame {frame} cannot be compared: {error}")
        self.failure = self.failure or CheckFailure(
            frame=frame, changes=self._changes_in(frame), is_of_kept_scene=self._is_of_kept_scene
        )
        return False

    def confirmed(self, sources: Mapping[int, int], rendered: Path, reused: Path) -> list[int]:
        """Compare two folders of miniatures until one differs; return the frames that have passed.

        `sources` maps frames in `rendered` to those in `reused`. Missing ones are left out.
        """
        passed = []
        for frame, source in sorted(sources.items()):
            ours, theirs = _files_of(rendered, frame), _files_of(reused, source)
            if ours and theirs:
                if not self.passes(frame, ours, theirs):
                    break
                passed.append(frame)
        return passed

    def report(self) -> None:
        """Print the failure. Each task needs it, as the one that has found it may never end."""
        if self.failure is not None:
            print_lines(f"{lines.CHECK_FAILED}{json.dumps(self.failure)}")


def _files_of(miniatures: Path, frame: int) -> list[Path]:
    return sorted(path for path in (miniatures / str(frame)).rglob("*") if path.is_file())
