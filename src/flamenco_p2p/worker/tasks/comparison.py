"""Render a frame with and without Persistent Data, and compare pixels and time.

With it, the frame is the second one of its Blender: only then does Cycles use what it has kept.
Nothing is delivered, and no Blender that took part renders for the job afterwards.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.client.answers import Command
from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.rules.frames.overrides import apply_overrides
from flamenco_p2p.rules.jobs.persistent_data import OVERRIDE
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.worker.blender.frame_metadata import pixel_digests
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.commands.context import CommandContext, TaskSetup
from flamenco_p2p.worker.tasks.task_stopwatch import TaskStopwatch

log = logging.getLogger(__name__)

_BETWEEN_FRAMES_S: Final = 0.03  # that Blender's times leave out; very short frames gain less


class Finding(NamedTuple):
    """`gain`: how many times as fast the frame was; 0: its pixels differ; None: unknown."""

    sentence: str
    gain: float | None = None


class Comparison(CommandContext):
    """One comparison. Nobody sees its frames, and all files in its output folder count."""

    def __init__(self, setup: TaskSetup, folders: TaskFolders | None) -> None:
        """`setup`: of the task whose commands are used. `folders`: with its files laid out."""
        super().__init__(setup, TaskStopwatch())
        self.folders = folders
        self.measured = lambda _: None  # the job's frames cost something else
        self._frames_s: list[float] = []

    async def run(self, commands: Sequence[Command], before: int, frame: int) -> Finding:
        """Compare `frame`; with Persistent Data it follows the frame `before`."""
        try:
            usual = await self._render(commands, str(frame), is_persistent=False)
            kept = await self._render(commands, f"{before},{frame}", is_persistent=True)
        except (CommandFailed, OSError) as error:
            return Finding(f"Nothing was compared. {error}")
        finally:
            await self.resident_blender.close()
        if not usual or len(self._frames_s) != 3:
            return Finding("Nothing was compared: Blender did not render each frame once.")
        if not usual.items() <= kept.items():
            return Finding(f"Frame {frame} has other pixels with Persistent Data.", 0.0)
        # The frame before was prepared in full, too. The shorter time promises less.
        usual_s, kept_s = min(self._frames_s[:2]), self._frames_s[2]
        sentence = f"Frame {frame} is the same, and takes {kept_s:.2f} s instead of {usual_s:.2f}."
        return Finding(sentence, (usual_s + _BETWEEN_FRAMES_S) / (kept_s + _BETWEEN_FRAMES_S))

    async def _render(
        self, commands: Sequence[Command], frames: str, *, is_persistent: bool
    ) -> dict[Path, bytes]:
        """Return the digests of the frames' files. Raises `CommandFailed`, and `OSError`."""
        if self.folders is None or [one.name for one in commands] != ["blender-render"]:
            raise CommandFailed("The task does more than render.")
        args = list(commands[0].parameters["args"])
        places = [at for at, word in enumerate(args[:-1], 1) if word in ("-f", "--render-frame")]
        if len(places) != 1:
            raise CommandFailed("The task has no list of frames.")
        args[places[0]] = frames
        usual = {"name": "blender-render", "parameters": commands[0].parameters | {"args": args}}
        (command,) = apply_overrides([usual], {OVERRIDE: True} if is_persistent else {})
        await asyncio.to_thread(_delete_files, self.folders.outputs)  # also of tasks before
        await run_command("blender-render", command["parameters"], self)
        return await asyncio.to_thread(pixel_digests, self.folders.outputs)

    # --- for the command

    async def step(self) -> None:
        """Remember how long the frame took."""
        self._frames_s.append(self.stopwatch.last_frame_s)

    async def log(self, line: str) -> None:
        """Keep a line from the task's log, which is about its real frames."""
        log.debug("comparison: %s", line)


def _delete_files(folder: str) -> None:
    for path in [path for path in Path(folder).rglob("*") if path.is_file()]:
        delete_file(path)
