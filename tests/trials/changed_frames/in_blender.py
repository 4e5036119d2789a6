"""Runs inside Blender: `make` both versions of some pairs, find their `keys`, or `render` them."""

import hashlib
import json
import re
import runpy
import shutil
import sys
import traceback
from contextlib import suppress
from pathlib import Path
from random import Random

import bpy

sys.path.insert(0, str(ROOT := Path(__file__).parents[3]))
from tests.trials.changed_frames import EDITS, in_place
from tests.trials.changed_frames.scenes import Shot

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.common.formats.image_metadata import edited_header  # noqa: E402
from flamenco_p2p_loaded.common.protocol.keys import NoKeys  # noqa: E402
from flamenco_p2p_loaded.in_blender.keys.key_pass import make_keys  # noqa: E402


def save(path, random):
    bpy.context.preferences.filepaths.save_version = 0
    bpy.ops.wm.save_as_mainfile(filepath=str(path), compress=random.random() < 0.5)


def load(path):
    bpy.ops.wm.open_mainfile(filepath=str(path), use_scripts=True)


def make(pair):
    """Yield wherever a window would be drawn."""
    seed, name = pair.name.split("-")
    random, (kind, before, edit) = Random(int(seed)), EDITS[name]
    (project := pair / "project").mkdir()
    bpy.ops.wm.read_homefile(use_empty=True)
    yield
    shot = Shot(random, project)
    if kind in ("keys", "harmless"):
        shot.furnish()
    names = shot.names()
    save(project / "shot.blend", random)
    exec(before, names)  # noqa: S102
    yield
    save(project / "shot.blend", random)
    shutil.copytree(project, pair / "old")
    exec(edit, names)  # noqa: S102
    if kind == "keys" or random.random() < 0.3:
        shot.scene.frame_set(random.randint(1, 12))
    if not bpy.app.background:
        shot.look_around()
    yield
    if kind != "files":
        save(project / "shot.blend", random)
    project.rename(pair / "new")
    for version in ("old", "new"):
        if kind != "files" and random.random() < 0.4:  # on another day
            with in_place(pair, version) as path:
                load(path)
                yield
                save(path, random)
    (pair / "parts.json").write_text(json.dumps(shot.parts))


def pictures(path):
    """Return a digest of the pixels in all files of each frame of `blender -a`."""
    load(path)
    scene = bpy.context.scene
    if scene.get("must_be_played"):  # in place of the farm's bake
        for frame in range(scene.frame_start, scene.frame_end + 1):
            scene.frame_set(frame)
    bpy.ops.render.render(animation=True)
    found = {}
    for one in sorted((path.parent / "render").rglob("*.*")):
        with one.open("rb") as file:
            edited_header(file, lambda key, text: [(key, text)])
            frame = int(re.findall(r"\d+", one.stem)[-1])
            found[frame] = found.get(frame, "") + hashlib.sha256(file.read()).hexdigest()[:16]
    shutil.rmtree(path.parent / "render")
    return found


def render(pair):
    found = {}
    for version in ("old", "new"):
        with in_place(pair, version) as path:
            found[version] = pictures(path)
    (pair / "pictures.json").write_text(json.dumps(found))
    yield


def keys(pair):
    found = {"old": {}, "new": {}}
    for version in found:
        with in_place(pair, version) as path, suppress(NoKeys):
            load(path)
            scene = bpy.context.scene
            made = make_keys(scene, range(scene.frame_start, scene.frame_end + 1, scene.frame_step))
            found[version] = {frame: one.key for frame, one in made.items()}
    (pair / "keys.json").write_text(json.dumps(found))
    yield


def steps(action, *pairs):
    for pair in map(Path, pairs):
        print(pair.name, file=sys.stderr, flush=True)  # in case Blender crashes  # noqa: T201
        try:
            yield from {"make": make, "keys": keys, "render": render}[action](pair)
        except Exception:
            (pair / "error.txt").write_text(traceback.format_exc(), "utf-8")


def next_step():
    window = bpy.context.window_manager.windows[0]
    with bpy.context.temp_override(window=window):
        if next(remaining, "end") == "end":
            bpy.ops.wm.quit_blender()
    return 0.2


remaining = steps(*sys.argv[sys.argv.index("--") + 1 :])
if bpy.app.background:
    list(remaining)
else:
    bpy.app.timers.register(next_step, first_interval=1, persistent=True)
