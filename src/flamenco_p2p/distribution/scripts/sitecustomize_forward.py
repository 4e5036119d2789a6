"""Hands each start of a Python on Windows to the staged one, while the installer replaces it.

This Python's library is incomplete meanwhile, so only built-in modules can be imported.
"""

import _signal  # type: ignore[import-not-found]
import os
import sys


def quoted(word: str) -> str:
    """Return an argument as Windows reads it: backslashes before a quote are doubled."""
    parts = (part + part[len(part.rstrip("\\")) :] for part in word.split('"'))
    return '"' + '\\"'.join(parts) + '"'


staging, name = __file__.rpartition(os.sep)[0], sys.executable.rpartition(os.sep)[2]
python = os.path.normpath(f"{staging}/@PYTHON@/{name}")
arguments = [*map(quoted, (python, *sys.orig_argv[1:]))]
_signal.signal(_signal.SIGINT, lambda *_: None)  # the other Python gets Ctrl+C, too
os._exit(os.spawnv(os.P_WAIT, python, arguments))  # noqa: S606 -- this program
