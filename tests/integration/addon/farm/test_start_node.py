"""The add-on starts this machine's node."""

import json
import shlex
import sys
from pathlib import Path

import psutil
import pytest

from blender_addon.core.background import ProgressReporter
from blender_addon.core.errors import FarmError
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import own_node
from blender_addon.core.own_node import start_node
from flamenco_p2p.common.machine.node_search import DATA_MARK
from tests.integration.farm import terminal

OPTIONS = ("--host", "127.0.0.1", "--port", "0", "--solo", "--no-worker")


def environment(folder: Path, *last_command: str) -> dict[str, str]:
    """Return the environment of a machine on which this command last started a node."""
    (folder / DATA_MARK).touch()
    (folder / "program").write_text(json.dumps(last_command), encoding="utf-8")
    return terminal.environment(folder)


@pytest.mark.filterwarnings("ignore:subprocess .* is still running:ResourceWarning")
def test_the_last_start_command_is_used(tmp_path: Path) -> None:
    check_start(environment(tmp_path, *terminal.command(*OPTIONS)))


@pytest.mark.filterwarnings("ignore:subprocess .* is still running:ResourceWarning")
def test_the_installed_program_is_used_if_the_last_command_fails(tmp_path: Path) -> None:
    """Only the Python of the old installation is left."""
    data = tmp_path / "share"
    new = data / "flamenco-p2p/program/0.1.2-abc/bin/flamenco-p2p"
    new.parent.mkdir(parents=True)
    new.write_text(f"#!/bin/sh\nexec {shlex.join(terminal.command(*OPTIONS))}\n")
    new.chmod(0o755)
    environ = environment(tmp_path, sys.executable, "-m", "a_program_that_went")
    check_start(environ | {"XDG_DATA_HOME": str(data), "PATH": ""})


def check_start(environ: dict[str, str]) -> None:
    before = {*psutil.Process().children()}
    try:
        node = start_node(ProgressReporter(""), environ)
        assert node == own_node(environ)
        assert FarmClient(node).cluster()["nodes"]
    finally:
        for process in {*psutil.Process().children()} - before:
            process.terminate()
            process.wait(terminal.LIMIT_S)


def test_the_error_contains_the_nodes_last_message(tmp_path: Path) -> None:
    environ = environment(tmp_path, sys.executable, "-c", "exit('The disk is full.')")
    with pytest.raises(FarmError, match="The disk is full"):
        start_node(ProgressReporter(""), environ | {"PATH": "", "XDG_DATA_HOME": str(tmp_path)})


@pytest.mark.parametrize(
    ("colours", "passed_on"),
    [
        ("/opt/blender/5.2/datafiles/colormanagement/config.ocio", ""),
        ("/show/config.ocio", "OCIO "),
    ],
)
def test_the_node_does_not_inherit_what_belongs_to_this_blender(
    tmp_path: Path, colours: str, passed_on: str
) -> None:
    lists = "import os; exit(' '.join(sorted(n for n in os.environ if n[:4] in ('OCIO', 'BLEN'))))"
    environ = environment(tmp_path, sys.executable, "-c", lists)
    environ = {name: one for name, one in environ.items() if not name.startswith("BLENDER")}
    own = dict.fromkeys(("BLENDER_SYSTEM_RESOURCES", "BLENDER_SYSTEM_PYTHON"), "/opt/blender")
    studio = {"OCIO": colours, "BLENDER_SYSTEM_SCRIPTS": "/show/scripts"}
    nowhere = {"PATH": "", "XDG_DATA_HOME": str(tmp_path)}
    with pytest.raises(FarmError) as error:
        start_node(ProgressReporter(""), environ | own | studio | nowhere)
    assert error.value.problem.endswith(f"once. BLENDER_SYSTEM_SCRIPTS {passed_on}".strip())
