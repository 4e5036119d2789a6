"""The loader brings two packages into Blender, and changes nothing else."""

import json
import subprocess

import pytest

from flamenco_p2p.in_blender import calls, loader
from tests.support.forked_blender import OPTIONS, not_forked

pytestmark = pytest.mark.each_wheel

PACKAGES = [f"{loader.NAME}.{one.name}" for one in loader.PACKAGES]
BEFORE = "import sys; sys.paths_before = [*sys.path]"
AFTER = f"""
import importlib, importlib.util, json, pkgutil, sys
modules = [
    found.name
    for package in map(importlib.import_module, {PACKAGES})
    for found in pkgutil.walk_packages(package.__path__, package.__name__ + ".")
]
for name in modules:
    importlib.import_module(name)
seen = {{
    "modules": len(modules),
    "same paths": sys.path == sys.paths_before,
    "has the program": "flamenco_p2p" in sys.modules,
    "hidden names": [name for name in ("scene", "calls") if importlib.util.find_spec(name)],
}}
open(sys.argv[-1], "w").write(json.dumps(seen))
"""


@not_forked
def test_blender_gets_every_module_and_no_name_that_a_project_may_use(program, tmp_path):
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "1", "--python-expr", BEFORE]
    argv += loader.call_arguments(calls.escape_output_path)
    subprocess.run([*argv, "--python-expr", AFTER, "--", tmp_path / "seen"], check=True)
    assert json.loads((tmp_path / "seen").read_text()) == {
        "modules": sum(len([*one.rglob("*.py")]) - 1 for one in loader.PACKAGES),
        "same paths": True,
        "has the program": False,
        "hidden names": [],
    }


def test_any_text_arrives_as_it_was_given(program, small_scene, tmp_path):
    copy = tmp_path / 'Zoë\'s {shot} "猫".blend'
    call = loader.call_arguments(calls.save_packed_copy, str(copy))
    subprocess.run([*program.argv, *OPTIONS, small_scene, *call], check=True)
    assert [*tmp_path.iterdir()] == [copy]
