"""Notice that an open Blender saves a frame which nobody has asked for.

Its animation has no end of its own, and a scene's script can remove the handlers that stop it.
"""

import re
from pathlib import PurePath
from typing import Final

from flamenco_p2p.common.protocol.frames import RenderRequest
from flamenco_p2p.worker.blender.output_parser import ParsedLine

_NUMBERED_NAME: Final = re.compile(r"(?P<start>.*?)(?P<hashes>#+)(?P<end>[^#.]*)[^#]*")
_DEFAULT_HASHES: Final = "####"


class AskedFrames:
    """Watches Blender's output for frames that are not in the request.

    Both the files' names and the count of frames are needed: scripts may choose other names, and
    Blender 5 reports a frame's end only through a handler, which scripts may remove.
    """

    def __init__(self, request: RenderRequest) -> None:
        self._frames = request["frames"]
        self._ended = 0
        self._output = request["output"]

    def is_exceeded_by(self, line: ParsedLine) -> bool:
        self._ended += line.ends_frame
        is_other = line.saved is not None and self._frame_of(line.saved) not in (
            None,
            *self._frames,
        )
        return is_other or self._ended > len(self._frames)

    def _frame_of(self, saved: str) -> int | None:
        """Return a saved file's frame number; None if it does not match the output path."""
        folder, _, name = self._output.replace("\\", "/").rpartition("/")
        parts = _NUMBERED_NAME.fullmatch(name if "#" in name else name + _DEFAULT_HASHES)
        file = PurePath(saved)
        if parts is None or file.parent != PurePath(f"{folder}/"):
            return None
        start, end = re.escape(parts["start"]), re.escape(parts["end"])
        number = re.match(rf"{start}([0-9]{{{len(parts['hashes'])},}}){end}", file.name)
        return None if number is None else int(number[1])
