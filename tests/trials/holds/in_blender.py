"""Runs inside Blender: make scenes, render all frames, make their keys, and write what came out."""

import itertools
import json
import runpy
import sys
from pathlib import Path
from random import Random

import bpy

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.common.formats.image_metadata import edited_header  # noqa: E402
from flamenco_p2p_loaded.common.formats.pixel_digests import pixel_digest  # noqa: E402
from flamenco_p2p_loaded.common.protocol.keys import NoKeys  # noqa: E402
from flamenco_p2p_loaded.in_blender.check.miniatures import (  # noqa: E402
    render_miniatures,
    temporary_folder,
)
from flamenco_p2p_loaded.in_blender.costs import Costs  # noqa: E402
from flamenco_p2p_loaded.in_blender.keys.key_pass import make_keys  # noqa: E402
from flamenco_p2p_loaded.in_blender.rendering.frame_sequence import FrameSequence  # noqa: E402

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


def render(place):
    bpy.context.scene.render.filepath += ""  # as each task does; handlers take it for an edit
    bpy.ops.render.render(animation=True)
    return {frame: picture(*place.glob(f"frame{frame}.*")) for frame in FRAMES}


def find_keys(scene, random):
    """Return the keys as a worker makes them, in two passes from any frame on, and its reason."""
    if FrameSequence(scene, Costs(), files_may_change=True).needs_earlier_frames:
        return {}, "earlier frames"
    start = random.randrange(1, len(FRAMES))
    try:
        keys = make_keys(scene, FRAMES[start:]) | make_keys(scene, FRAMES[:start])
    except NoKeys as obstacle:
        return {}, str(obstacle)
    return keys, keys[1].numbered_by


def try_scene(seed, names):
    place = Path(folder, str(seed))
    place.mkdir()
    print(seed, names, file=sys.stderr, flush=True)  # in case Blender crashes  # noqa: T201
    shot = scenes["Shot"](Random(seed), place)
    for name in names:
        (PLAIN | TIMED | DRAWN | TYPES | SETTINGS)[name](shot)
    pictures = render(place)
    keys, obstacle = find_keys(shot.scene, Random(seed))
    pairs = list(itertools.combinations(FRAMES, 2))
    keyed = {pair: (keys[pair[0]], keys[pair[1]]) for pair in pairs if keys}
    held = [pair for pair, (one, other) in keyed.items() if one.key == other.key]
    alike = [pair for pair, (one, other) in keyed.items() if one.without_seed == other.without_seed]
    small = {}
    if keys:
        with temporary_folder() as name:
            for frame in render_miniatures(shot.scene, FRAMES, Path(name)):
                files = sorted(Path(name, str(frame)).rglob("*.*"))
                small[frame] = [*map(pixel_digest, files)]
    # Some scenes give other pictures each time by themselves.
    is_changed = bool(keys) and pictures != (again := render(place)) and again == render(place)
    return {
        "seed": seed,
        "parts": names,
        "is_plain": {*names} <= {*PLAIN},
        "obstacle": obstacle,
        "is_changed_by_keys": is_changed,
        "held": held,
        "held_but_for_seed": [pair for pair in alike if pair not in held],
        "equal_miniatures": [(one, other) for one, other in keyed if small[one] == small[other]],
        "has_keys": bool(keys),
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
