"""Scripts write into the copy of a project, whose files are links to the cache."""

import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.worker import blender

SCRIPT = Path(blender.__file__).parent / "scripts/scene_settings.py"
WRITING = """
import runpy, sys, types
sys.modules["bpy"] = types.ModuleType("bpy")
files = runpy.run_path(sys.argv[1])["ScriptFiles"]()
files.checkout, files.is_on = sys.argv[2], True
with open(files.checkout + "/log.txt", sys.argv[3]) as log:
    log.write("new")
assert [one.name for one in files.take()] == ["log.txt"] and not files.removed
"""


@pytest.mark.parametrize(("mode", "expected"), [("a", "oldnew"), ("w", "new")])
def test_a_script_writes_an_input_and_the_cache_stays(tmp_path, mode, expected):
    blob, log = tmp_path / "blob", tmp_path / "checkout/log.txt"
    log.parent.mkdir()
    blob.write_text("old")
    log.hardlink_to(blob)
    blob.chmod(0o444)
    argv = [sys.executable, "-c", WRITING, SCRIPT, log.parent, mode]
    subprocess.run(argv, check=True, timeout=60)
    assert (blob.read_text(), log.read_text()) == ("old", expected)
