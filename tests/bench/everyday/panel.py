"""Starts a Blender with the add-on, and times the actions of `in_blender` there."""

import io
import subprocess
import zipfile
from pathlib import Path

from flamenco_p2p.distribution.archives import addon_archive
from tests.bench.everyday.project import LATER, Project
from tests.bench.everyday.stopwatch import Timed
from tests.integration.farm.terminal import environment
from tests.support.embedded import EMBEDDED_PYTHON

INSIDE = Path(__file__).with_name("in_blender.py")
NEXT = "Next action: "


def measure(project: Project, timed: Timed) -> None:
    home = project.folder / "blender"
    zipfile.ZipFile(io.BytesIO(addon_archive().content)).extractall(home / "scripts" / "addons")
    variables = environment(project.terminal.data_dir) | {
        f"BLENDER_USER_{kind.upper()}": str(home / kind)
        for kind in ("config", "scripts", "extensions")
    }
    with subprocess.Popen(
        [EMBEDDED_PYTHON, INSIDE, NEXT, project.long_shot, project.shots, LATER],
        env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
    ) as blender:  # fmt: skip
        assert blender.stdout is not None
        actions = (line.removeprefix(NEXT).strip() for line in blender.stdout if NEXT in line)
        action = next(actions, "")
        while action:
            with timed(action):
                print(file=blender.stdin, flush=True)
                action = next(actions, "")
    assert blender.returncode == 0, "Blender has failed; its output is above."
