"""The demo leaves nothing behind but its results."""

import os
import subprocess
import sys
from pathlib import Path

DEMO = """
import asyncio, sys
from flamenco_p2p.cli import demo as command

async def programs_for_scene(scene):
    return None, "none"

async def run_demo(folder, *_, **__):
    (folder / "demo-1").mkdir()
    print(folder.name, flush=True)
    await asyncio.sleep(float(sys.argv[1]))
    raise SystemExit

command.programs_for_scene, command._run_demo = programs_for_scene, run_demo
command.demo.main([])
"""


def test_the_next_demo_deletes_the_folders_of_killed_ones_only(tmp_path: Path) -> None:
    environ = {**os.environ, "TMPDIR": str(tmp_path)}

    def start(seconds: int) -> subprocess.Popen[str]:
        command = [sys.executable, "-c", DEMO, str(seconds)]
        return subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environ)

    with start(60) as running, start(60) as killed:
        assert running.stdout is not None
        assert killed.stdout is not None
        folders = [tmp_path / demo.stdout.readline().strip() for demo in (running, killed)]
        killed.kill()
        killed.wait()
        assert {*tmp_path.iterdir()} == {*folders}
        with start(0) as following:
            following.communicate()
        assert [*tmp_path.iterdir()] == folders[:1]
        running.kill()
