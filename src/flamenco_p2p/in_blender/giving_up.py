"""End Blender before it saves a wrong frame. The node then goes on with the job in safe mode.

An exception would not do, as Blender ignores those of its handlers.
"""

from __future__ import annotations

import os
from typing import NoReturn

from ..common.protocol import lines
from ..common.protocol.frames import GAVE_UP_STATUS
from .console import flush_output

_node_pipe: int | None = None


def report_to_node() -> None:
    """Remember the pipe to the node, as batches and key passes redirect Blender's output."""
    global _node_pipe
    _node_pipe = os.dup(1)


def give_up(why: str) -> NoReturn:
    """Print a reason, and end Blender. Raises `RuntimeError` if it serves no node."""
    if _node_pipe is None:
        raise RuntimeError(why)
    flush_output()
    os.write(_node_pipe, f"\n{lines.GIVES_UP}{why}.\n".encode(errors="replace"))
    os._exit(GAVE_UP_STATUS)
