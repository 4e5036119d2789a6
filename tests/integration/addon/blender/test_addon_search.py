"""The node finds the add-on by the preferences that a real Blender has saved."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.distribution.addon_search import is_in_any_blender
from tests.support.embedded import EMBEDDED_BLENDER
from tests.unit.distribution.test_addon_search import home as home
from tests.unit.distribution.test_addon_search import install

pytestmark = pytest.mark.linux

CUSTOM_FOLDERS = """
import bpy, os
preferences, home = bpy.context.preferences, os.environ["HOME"]
preferences.filepaths.script_directories.new().directory = f"{home}/my scripts"
preferences.extensions.repos.new(module="mine", custom_directory=f"{home}/my extensions")
bpy.ops.wm.save_userpref()
"""


@pytest.mark.bpy("5.2")
def test_the_addon_is_found_in_the_folders_that_blenders_preferences_name(home: Path) -> None:
    blender = (*EMBEDDED_BLENDER, "-b", "--python-expr", CUSTOM_FOLDERS)
    subprocess.run(blender, check=True, capture_output=True, timeout=120)
    for place in ("my scripts/addons/flamenco_p2p_addon", "my extensions/flamenco_p2p"):
        folder = install(home / place)
        assert is_in_any_blender() is True
        shutil.rmtree(folder)
    assert is_in_any_blender() is False
