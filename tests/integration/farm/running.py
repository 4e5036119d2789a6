"""Runs a Python module of this repository as a separate process."""

import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.support.forked_nodes import STARTER
from tests.support.forks import Fork

ROOT = Path(__file__).parents[3]


def start_module(argv: Sequence[str], **options: Any) -> subprocess.Popen[Any]:
    """Do what `Popen` does. Where nodes are forks, so is `python -m` with any module."""
    if [*argv[:2]] == [sys.executable, "-m"] and STARTER in os.environ:
        return Fork(os.environ[STARTER], argv, **options)
    return subprocess.Popen(argv, **options)


def run_module(name: str, *arguments: str, within_s: float = 500) -> str:
    """Run `python -m name`, and return its output; fail with the output if it fails."""
    paths = [str(ROOT), str(ROOT / "src"), os.environ.get("PYTHONPATH", "")]
    with start_module(
        [sys.executable, "-m", name, *arguments],
        cwd=ROOT, env={**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, paths))},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
    ) as process:  # fmt: skip
        try:
            output, _ = process.communicate(timeout=within_s)
        finally:
            process.kill()
    assert process.returncode == 0, output
    return output
