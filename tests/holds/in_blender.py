"""Runs inside Blender: make scenes, ask the proof, render all frames, and write what came out."""

import itertools
import json
import runpy
import sys
from pathlib import Path
from random import Random

import bpy

runpy.run_path(str(Path(__file__).parents[2] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_in_blender.formats.image_metadata import edited_header  # noqa: E402
from flamenco_p2p_in_blender.holds.hold_proof import HoldProof  # noqa: E402

folder, wanted = sys.argv[sys.argv.index("--") + 1 :]
scenes = runpy.run_path(str(Path(__file__).with_name("scenes.py")))
PLAIN, TIMED, DRAWN = scenes["PLAIN"], scenes["TIMED"], scenes["DRAWN"]
TYPES, SETTINGS = scenes["all_types"](), scenes["all_settings"]()
FRAMES = range(1, scenes["FRAMES"] + 1)


def choose(seed, random, *, drawn):
    """Every third scene is plain; the others have each source of time in turn."""
    names, others = random.sample(list(PLAIN), random.randint(1, 3)), [*(DRAWN if drawn else TIMED)]
    return [*names, others[(seed - seed // 3) % len(others)]] if drawn or seed % 3 else names


def picture(path):
    with path.open("rb") as file:
        edited_header(file, lambda key, text: [(key, text)])
        return file.read()


def try_scene(seed, names):
    place = Path(folder, str(seed))
    place.mkdir()
    print(seed, names, file=sys.stderr, flush=True)  # in case Blender crashes  # noqa: T201
    shot = scenes["Shot"](Random(seed), place)
    for name in names:
        (PLAIN | TIMED | DRAWN | TYPES | SETTINGS)[name](shot)
    proof, pairs = HoldProof(shot.scene), list(itertools.combinations(FRAMES, 2))
    with proof.watching_render():
        bpy.ops.render.render(animation=True)
    held = [pair for pair in pairs if proof.is_held(*pair)]
    seeded = [pair for pair in pairs if proof.needs_fixed_seed(*pair)]
    pictures = {frame: picture(*place.glob(f"frame{frame}.*")) for frame in FRAMES}
    return {
        "seed": seed,
        "parts": names,
        "is_plain": {*names} <= {*PLAIN},
        "obstacle": proof.obstacle,
        "held": held,
        "held_but_for_seed": seeded,
        "equal": [(one, other) for one, other in pairs if pictures[one] == pictures[other]],
    }


match json.loads(wanted):
    case {"types": True}:
        plans = list(enumerate([name] for name in TYPES))
    case {"settings": True}:
        plans = list(enumerate([name] for name in SETTINGS))
    case {"seeds": seeds, "drawn": drawn}:
        plans = [(seed, choose(seed, Random(seed), drawn=drawn)) for seed in seeds]
    case {"parts": names}:
        plans = list(enumerate([name] for name in names))
    case _:
        plans = list(enumerate([name] for name in PLAIN | TIMED))
Path(folder, "results.json").write_text(json.dumps([try_scene(*plan) for plan in plans]))
