"""Tell the node of each finished frame while Blender renders several tasks in one go."""

from __future__ import annotations

import json
import os
import tempfile
import time

from ...common.protocol import lines
from ...common.protocol.frames import RenderRequest
from ..console import flush_output


class Batch:
    """A batch consists of frames that are tasks of their own. After each, a line names its files.

    The batch ends early when its time is over. After the first frame, Blender's messages are passed
    on frame by frame, because each line would wake the node. A crash loses the last messages, but
    that frame is then rendered on its own. The node must see the first frame, which alone has no
    time limit.
    """

    def __init__(self, request: RenderRequest) -> None:
        self._folder = request["outputs"]
        self._request = request  # `frame_server` may change its time limit meanwhile
        self._began_s = time.perf_counter()
        self._has_frame = False
        self._known_files: set[str] = set()

    def __enter__(self) -> None:
        flush_output()
        self._messages = tempfile.TemporaryFile(buffering=0)
        self._real_output = os.fdopen(os.dup(1), "wb")

    def __exit__(self, *_: object) -> None:
        self.pass_on()
        with self._real_output, self._messages:
            for descriptor in (1, 2):  # the node reads both from one pipe
                os.dup2(self._real_output.fileno(), descriptor)

    def pass_on(self, last_line: str = "") -> None:
        """Print the collected messages, without the dozens about a frame's progress."""
        flush_output()
        with open(self._messages.fileno(), "rb", closefd=False) as messages:
            messages.seek(0)
            self._real_output.writelines(
                line.rstrip(b"\r\n") + b"\n" for line in messages if not line.startswith(b"Fra:")
            )
        self._messages.seek(0)
        self._messages.truncate(0)
        self._real_output.write(last_line.encode())
        self._real_output.flush()

    @property
    def is_stopped(self) -> bool:
        """Whether the node has asked to end the batch."""
        return not self._request["batch_limit_s"]

    def has_time_for(self, seconds: float) -> bool:
        """Return whether something may begin that takes so long. The first frame has no limit."""
        if not self._has_frame:
            return True
        used_s = time.perf_counter() - self._began_s
        return used_s + seconds < (self._request["batch_limit_s"] or 0)

    def restart_clock(self) -> None:
        """Leave out the time of a first frame that says nothing about those after it."""
        if not self._has_frame:
            self._began_s = time.perf_counter()

    def end_frame(self) -> None:
        """Print that a frame is finished, with the files that are new since the frame before."""
        self._has_frame = True
        prefix_length = len(self._folder) + 1
        files = {
            f"{folder}/{name}"[prefix_length:]
            for folder, _, names in os.walk(self._folder)
            for name in names
        }
        new = sorted(path.replace(os.sep, "/") for path in files - self._known_files)
        self._known_files = files
        self.pass_on(f"{lines.FRAME_FINISHED}{json.dumps(new)}\n")
        for descriptor in (1, 2):
            os.dup2(self._messages.fileno(), descriptor)
