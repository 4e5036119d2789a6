"""Creates scenes that combine at random what Blender offers. Runs in Blender:

    blender -b --factory-startup --python make_random.py -- FOLDER SEED [SEED …]

FOLDER/SEED/scene.blend   the file; the files that it uses are beside it
FOLDER/SEED/parts.txt     the names of its parts
FOLDER/SEED/overrides.json   for its job, if it has any

The same seed gives the same scene in the same version of Blender.
"""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from random import Random

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import link_scene
from random_outputs import choose_outputs, own_colour_space
from random_scene import ALWAYS, Scene, choose_parts

HERE = Path(__file__).parent


def make(folder: Path, seed: int) -> None:
    """Create one scene."""
    folder.mkdir(parents=True)
    shutil.copy(HERE / "cloud.vdb", folder)
    random = Random(seed)
    made = Scene(random, folder)
    blendfile = str(folder / "scene.blend")
    bpy.ops.wm.save_as_mainfile(filepath=blendfile)  # so that paths can begin with it
    parts = [*choose_parts(random), *choose_outputs(Random(f"outputs {seed}"))]
    later = Random(f"later {seed}")  # apart, so that the seeds keep their other parts
    parts += [own_colour_space] * (later.random() < 0.3)
    is_linked = later.random() < 0.15
    names = [part.__name__ for part in parts] + ["linked"] * is_linked
    (folder / "parts.txt").write_text(" ".join(names), encoding="utf-8")
    for part in (*ALWAYS, *parts):
        part(made)
    made.scene.frame_set(made.scene.frame_current)
    bpy.ops.file.make_paths_relative()
    bpy.ops.wm.save_as_mainfile(filepath=blendfile, compress=random.random() < 0.3)
    if is_linked:
        link_scene(made.scene, blendfile)


if __name__ == "__main__":
    place, *seeds = sys.argv[sys.argv.index("--") + 1 :] if "--" in sys.argv else sys.argv[1:]
    for one in seeds:
        make(Path(place).absolute() / one, int(one))
