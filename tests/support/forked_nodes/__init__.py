"""Nodes and commands as forks of a process that has imported the program.

Importing takes most of the time of a start. `tests.support.forks` names the differences.
"""

import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Final

from tests.support.forks import Fork, python_server

STARTER: Final = "TESTS_NODE_STARTER"
"""The variable with the address of `node_starter`. Without it, `start_process` forks nothing."""
EMBEDDED_SCRIPT: Final = "TESTS_EMBEDDED_SCRIPT"
"""The variable with the script that forks start in place of the embedded Blender."""
MODULES: Final = ("flamenco_p2p.cli", "tests.bench.serve")


def node_starter() -> str:
    """Return the address of the server that forks nodes. It is started once."""
    return python_server(f"{__name__}.server")


@contextmanager
def starter() -> Iterator[str]:
    """Yield the address of `node_starter`."""
    yield node_starter()


def start_process(argv: Sequence[str], **options: Any) -> subprocess.Popen[Any]:
    """Do what `Popen` does; with a fork, if there is a starter that knows the program."""
    is_known = any([*argv[:3]] == [sys.executable, "-m", module] for module in MODULES)
    if is_known and STARTER in os.environ:
        return Fork(os.environ[STARTER], argv, **options)
    return subprocess.Popen(argv, **options)
