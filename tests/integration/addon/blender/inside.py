"""Tests of the add-on that run inside Blender, as artists and scripts use it.

Each test starts with Blender's default scene. The results go to a file, which test_in_blender
reads: Blender has no pytest. The modules `inside_*` have more tests.

    blender -b --python inside.py -- test_a,test_b outcome.json addon.zip loader.py folder
"""

import json
import runpy
import sys
import traceback
from importlib import import_module
from pathlib import Path

import addon_utils
import bpy

HERE = Path(__file__).parent
sys.path.append(str(HERE))

from artist import (  # noqa: E402 -- as a script
    ARCHIVE,
    EVERY,
    INSTALL,
    OUTCOME,
    choose,
    delete_idle_jobs,
    module,
)


def test_without_a_window_no_handler_of_the_add_on_prevents_holds():
    events = [one for one in dir(bpy.app.handlers) if one.endswith(("_post", "_pre"))]
    for event in (one for one in events if not one.startswith(("load", "save"))):
        assert not [f for f in getattr(bpy.app.handlers, event) if "p2p" in f.__module__], event


def test_disabling_the_add_on_removes_everything_and_enabling_works_again():
    name = next(one for one in [*bpy.context.preferences.addons.keys()] if "flamenco_p2p" in one)
    handlers = [one for one in dir(bpy.app.handlers) if one.endswith(("_post", "_pre"))]

    def traces():
        ours = [one for one in dir(bpy.types) if "lamenco" in one.lower()]
        ours += [one for one in dir(bpy.types.Scene) if "flamenco" in one]
        ours += [
            f
            for each in handlers
            for f in getattr(bpy.app.handlers, each)
            if "flamenco_p2p" in f.__module__
        ]
        return ours

    for _ in range(2):
        assert traces()
        addon_utils.disable(name)
        assert not traces(), traces()
        addon_utils.enable(name)
    choose(EVERY)


def test_the_add_on_can_be_uninstalled():
    (place,) = {Path(module("session").__file__).parents[1]}
    runpy.run_path(str(INSTALL))["load"]().change_addon("", "flamenco_p2p_addon")
    assert not place.exists()
    assert not [one for one in bpy.context.preferences.addons if "flamenco_p2p" in one.module]
    assert not hasattr(bpy.context.scene, "flamenco_p2p")


def main():
    """Run the named tests and write their results to the file."""
    runpy.run_path(str(INSTALL))["load"]().change_addon(str(ARCHIVE), "flamenco_p2p_addon")
    outcome = {}
    others = [import_module(path.stem) for path in sorted(HERE.glob("inside_*.py"))]
    for name, test in [item for one in others for item in vars(one).items()] + [*globals().items()]:
        if name in sys.argv[-5].split(","):
            bpy.ops.wm.read_homefile(use_factory_startup=True, use_empty=False)
            try:
                test()
                delete_idle_jobs()
                outcome[name] = ""
            except Exception:
                outcome[name] = traceback.format_exc()
    OUTCOME.write_text(json.dumps(outcome), encoding="utf-8")


if __name__ == "__main__":
    main()
