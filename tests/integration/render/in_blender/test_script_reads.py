"""In a real Blender without a farm, so that Windows runs it too: reads, and paths in results."""

import os
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.in_blender import calls
from flamenco_p2p.in_blender.loader import call_arguments
from flamenco_p2p.rules.files.origins import Origins
from flamenco_p2p.worker.blender.reads import ObservedReads
from flamenco_p2p.worker.blender.result_paths import ResultPaths
from tests.support.embedded import EMBEDDED_BLENDER

pytestmark = [pytest.mark.on_windows, pytest.mark.each_wheel]

TOOL = """import bpy, contextlib, glob, importlib, json, os, pathlib, sys
here, output = os.path.dirname(bpy.data.filepath), sys.argv[-1]
os.path.isfile(os.path.join(here, "tested.txt"))
pathlib.Path(here, "path.txt").exists()
glob.glob(bpy.path.abspath("//labels/*.txt"))
list(pathlib.Path(here, "deep").rglob("*.csv"))
sys.path.append(here)
for look in (
    lambda: open(os.path.join(here, "opened.txt")),
    lambda: os.listdir(os.path.join(here, "listed")),
    lambda: importlib.import_module("helper"),
    lambda: bpy.ops.wm.obj_import(filepath=os.path.join(here, "scan.obj")),
):
    with contextlib.suppress(Exception):
        look()
sys.path.pop()
image = bpy.data.images.new("wood", 1, 1)
image.source, image.filepath, image.use_fake_user = "FILE", "//wood.png", True
bpy.ops.wm.save_as_mainfile(filepath=os.path.join(output, "a.blend"), copy=True, compress=False)
pathlib.Path(output, "a.json").write_text(json.dumps(os.path.join(here, "wood.png")))
"""


def test_a_script_is_observed_and_its_results_name_the_artists_files(tmp_path: Path) -> None:
    checkout, outputs = tmp_path / "inputs/0123456789abcdef/files", tmp_path / "outputs/attempt"
    (film := checkout / "D/film").mkdir(parents=True)
    outputs.mkdir(parents=True)
    (film / "tool.py").write_text(TOOL)
    (film / "wood.png").touch()
    folders, file = TaskFolders(checkout=str(checkout), outputs=str(outputs)), film / "shot.blend"
    origins = Origins(paths={"D/film": "D:/film"}, left_out={}, output="D:/film/render")
    results, reads = ResultPaths(folders, origins, str(file)), ObservedReads()
    argv = [
        *(*EMBEDDED_BLENDER, "-b", "--factory-startup", "--python-exit-code", "1", "--python-expr"),
        f"import bpy; bpy.ops.wm.save_as_mainfile(filepath={str(file)!r})",
        *call_arguments(calls.prepare_blender, str(checkout)),
        *(file, "--python", film / "tool.py", "--", outputs),
    ]
    done = subprocess.run(argv, capture_output=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    for line in done.stderr.decode(errors="replace").splitlines():
        reads.add(line)
    found = (one for one in reads.for_farm(folders) if one.path[:2] == "//")  # not in PYTHONPATH
    assert {(one.path, one.pattern) for one in found} == {
        *((f"//{name}", "") for name in ("tested.txt", "path.txt", "opened.txt", "scan.obj")),
        *(("//helper.py", ""), ("//helper", "")),
        *(("//labels", "*.txt"), ("//deep", "**/*.csv"), ("//listed", "*")),
    }
    assert results.rewrite_new(reads.delivered) == []
    assert b"//../wood.png\0" in (outputs / "a.blend").read_bytes()
    assert os.fsdecode((outputs / "a.json").read_bytes()) == '"D:/film/wood.png"'
