"""Submit files that no Blender has open: for the add-on's file chooser, and for *Render again*.

A child process (`library/shots_child`) does what the command `submit` does, as a client of this
node. So add-on, page and command follow the same rules, and an idle node does not load the library.
"""

import asyncio
import sys
from asyncio.subprocess import PIPE
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct, structs

from flamenco_p2p.wire.shots import ShotFailure, ShotsSubmission, ShotsWanted

_MAX_LINE: Final = 16 * 1024**2
_STOP_S: Final = 5.0


class ShotsOrder(Struct, frozen=True, kw_only=True):
    id: str
    data_dir: bytes
    wanted: ShotsWanted
    # To render one job of a set again, `only` has that job's labels, and `scene` names its scene.
    # The scene is needed because the file may open with another scene by now.
    only: list[dict[str, str]] | None = None
    scene: str = ""


class ShotsRun:
    """Submits an order's files in a child process. `changed` signals new progress in `view`."""

    def __init__(self, order: ShotsOrder, group: asyncio.TaskGroup) -> None:
        self.view = ShotsSubmission(id=order.id)
        self.changed = asyncio.Event()
        self.task = group.create_task(self._run(order))
        self.task.add_done_callback(self._finish)

    async def _run(self, order: ShotsOrder) -> None:
        with suppress(OSError, ValueError, msgspec.DecodeError):
            argv = sys.executable, "-P", "-m", "flamenco_p2p.library.shots_child"
            child = await asyncio.create_subprocess_exec(
                *argv, stdin=PIPE, stdout=PIPE, limit=_MAX_LINE
            )
            if child.stdin is None or child.stdout is None:
                raise AssertionError("started without pipes")
            try:
                child.stdin.write(msgspec.json.encode(order) + b"\n")
                while self.view.state == "submitting" and (line := await child.stdout.readline()):
                    self.view = msgspec.json.decode(line, type=ShotsSubmission)
                    self.changed.set()
            finally:
                child.stdin.close()  # The child then ends its Blenders and aborts its submission.
                try:
                    # A timeout must not replace a pending cancellation.
                    with suppress(TimeoutError):
                        await asyncio.wait_for(child.wait(), _STOP_S)
                finally:
                    if child.returncode is None:
                        child.kill()
                        await child.wait()

    def _finish(self, task: asyncio.Task[None]) -> None:
        if self.view.state == "submitting" and task.cancelled():
            self.view = structs.replace(self.view, state="aborted", notice="")
        elif self.view.state == "submitting":
            failure = ShotFailure(
                message="The submission has ended early.", remedy="See the node's output."
            )
            self.view = structs.replace(self.view, state="failed", notice="", failures=(failure,))
        self.changed.set()
