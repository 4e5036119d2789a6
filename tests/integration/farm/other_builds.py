"""Other builds of this program, and nodes as processes that can replace their program."""

import http.client
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from flamenco_p2p import routes
from flamenco_p2p.common.machine.node_search import read_address
from flamenco_p2p.distribution.archives import wheel_contents
from flamenco_p2p.features.software.updates import PACKAGE
from tests.integration.farm.api.requests import Answer, Farm, eventually

PROGRAM = (sys.executable, "-m", "flamenco_p2p.cli")
LIMIT_S = 240.0


def with_version(version: str) -> dict[str, bytes]:
    """Return the files of this program with another version."""
    return wheel_contents() | {"flamenco_p2p/_version.py": f"__version__ = '{version}'".encode()}


def write(folder: Path, files: dict[str, bytes]) -> None:
    """Write files, but keep equal ones, so that their bytecode stays valid."""
    for name, content in files.items():
        if not (file := folder / name).exists() or file.read_bytes() != content:
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)


def install(folder: Path, files: dict[str, bytes]) -> str:
    """Write a build with the bytecode of this checkout; return its `PYTHONPATH`."""
    shutil.copytree(PACKAGE, folder / PACKAGE.name)
    write(folder, files)
    return str(folder)


@contextmanager
def process(
    folder: Path,
    *options: str,
    program: Sequence[object] = PROGRAM,
    renders: bool = False,
    **variables: str,
) -> Iterator[subprocess.Popen[bytes]]:
    """Run a node, until it has an address."""
    own = ("--data-dir", str(folder), "--name", folder.name, "--host", "127.0.0.1", "--port", "0")
    argv = (*program, *own, "--no-discovery", *([] if renders else ["--no-worker"]), *options)
    with subprocess.Popen(argv, env=os.environ | variables) as running:
        try:
            eventually(lambda: read_address(folder), LIMIT_S)
            yield running
        finally:
            running.terminate()


def joining(folder: Path) -> tuple[str, str]:
    """Return the options with which a node finds the one that runs with this data folder."""
    return "--join", str(read_address(folder)).removeprefix("http://")


def command(folder: Path, *words: str) -> str:
    argv = (*PROGRAM, "--data-dir", str(folder), *words)
    return subprocess.check_output(argv, text=True, timeout=LIMIT_S)


def ask(folder: Path, method: str, path: str, body: object = None) -> Answer:
    """Call a node of any version with plain HTTP; repeat while it restarts or has no manager."""
    answers: list[Answer] = []

    def is_answered() -> bool:
        if (url := read_address(folder)) is None:
            return False
        try:
            with closing(Farm(url)) as farm:
                answers.append(farm.ask(method, path, body))
        except OSError, http.client.HTTPException:
            return False
        return answers[-1].status != 503

    eventually(is_answered, LIMIT_S)
    return answers[-1]


def report(folder: Path) -> Any:
    """Return what a node says about the update."""
    return ask(folder, "GET", routes.FETCH_UPDATE.path).says(200).json()


def set_trial(folder: Path, duration: str) -> None:
    ask(folder, "PATCH", routes.CHANGE_SETTINGS.path, {"update_trial": duration}).says(204)
