"""Tell the node of each finished frame while Blender renders several tasks in one go."""

from __future__ import annotations

import json
import os
import tempfile
import time

from ..console import flush_output
from ..protocol import lines
from ..protocol.frames import RenderRequest


class Batch:
    """Frames that are tasks of their own. After each one, a line names its files.

    The batch ends early after a frame that was not saved, and when its time is over. Inside `with`,
    Blender's messages are passed on frame by frame: each line would wake the node. A crash loses
    the last ones, but that frame is then rendered on its own.
    """

    def __init__(self, request: RenderRequest) -> None:
        self._folder = request["outputs"]
        self._request, self._began_s = request, time.perf_counter()  # its limit may change
        self._used_s = 0.0
        self._known: set[str] = set()
        self._is_pending = False  # a saved frame waits for its preview
        self.goes_on = True

    def __enter__(self) -> None:
        flush_output()
        self._messages = tempfile.TemporaryFile(buffering=0)
        self._output = os.fdopen(os.dup(1), "wb")
        for descriptor in (1, 2):
            os.dup2(self._messages.fileno(), descriptor)

    def __exit__(self, *_: object) -> None:
        self._pass_on("")
        with self._output, self._messages:
            for descriptor in (1, 2):  # the node reads both from one pipe
                os.dup2(self._output.fileno(), descriptor)

    def _pass_on(self, last: str) -> None:
        """Print the collected messages, without the dozens about a frame's progress."""
        flush_output()
        with open(self._messages.fileno(), "rb", closefd=False) as messages:
            messages.seek(0)
            self._output.writelines(
                line.rstrip(b"\r\n") + b"\n" for line in messages if not line.startswith(b"Fra:")
            )
        self._messages.truncate(self._messages.seek(0))
        self._output.write(last.encode())
        self._output.flush()

    def end_frame(self, *, is_last: bool) -> None:
        """Note that a frame is saved. `is_last`: of this call to Blender."""
        before_s, self._used_s = self._used_s, time.perf_counter() - self._began_s
        frame_s = self._used_s - before_s  # the next one probably takes as long
        self.goes_on = self._used_s + frame_s < (self._request["batch_limit_s"] or 0)
        self._is_pending = is_last or not self.goes_on
        if not self._is_pending:
            self._name_files()

    def end_run(self, *, is_whole: bool) -> None:
        """Note that a call to Blender has ended. `is_whole`: it has saved all of its frames."""
        self.goes_on &= is_whole
        if self._is_pending:
            self._is_pending = False
            self._name_files()

    def _name_files(self) -> None:
        start, found = len(self._folder) + 1, os.walk(self._folder)
        files = {f"{folder}/{name}"[start:] for folder, _, names in found for name in names}
        new = sorted(path.replace(os.sep, "/") for path in files - self._known)
        self._known = files
        self._pass_on(f"{lines.FRAME_FINISHED}{json.dumps(new)}\n")
