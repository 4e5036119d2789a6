"""Runs inside Blender: render scenes as a worker does, change their looks, and finish them again.

Each pair gets a folder, with the files from the raw passes in `farm`, and Blender's own in `alone`.
"""

import collections
import json
import math
import runpy
import sys
from contextlib import suppress
from functools import partial
from pathlib import Path
from random import Random

import bpy

HERE = Path(__file__).parent
runpy.run_path(str(HERE.parents[2] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.common.protocol.keys import NoKeys  # noqa: E402
from flamenco_p2p_loaded.in_blender.keys.key_pass import make_keys  # noqa: E402
from flamenco_p2p_loaded.in_blender.raw_passes import frame_passes, saving_cost  # noqa: E402
from flamenco_p2p_loaded.in_blender.rendering import open_animation  # noqa: E402
from flamenco_p2p_loaded.in_blender.rendering.render_session import RenderSession  # noqa: E402

folder, wanted = sys.argv[sys.argv.index("--") + 1 :]
scenes = runpy.run_path(str(HERE.parent / "holds/scenes.py"))
parts = runpy.run_path(str(HERE / "parts.py"))
CONTENTS, SETUPS = scenes["PLAIN"], parts["SETUPS"]
LOOKS, NEW_RENDERS = parts["LOOKS"], parts["NEW_RENDERS"]
FRAMES = (1, 2)
NOT_IN_FIRST_VERSIONS = ("compositor", "lens_distortion", "handler_of_edits", "reference_footage")

saving_cost._MOST_SHARE = saving_cost._SHARE_OF_STALL = math.inf  # these frames take no time
said = []
frame_passes.print_lines = said.append


def with_node(shot, kind):
    with suppress(RuntimeError):  # it belongs into another kind of tree
        parts["append_node"](shot, kind)


NODES = {kind: partial(with_node, kind=kind) for kind in parts["node_kinds"]()}


def open_file(place):
    bpy.ops.wm.open_mainfile(filepath=str(place / "shot.blend"))
    return bpy.context.scene


def render_keys(place):
    try:
        keys = make_keys(open_file(place), FRAMES)
    except NoKeys:
        return None
    return [keys[frame].keys.of_render for frame in FRAMES]


def render_as_worker(place, result, names=()):
    """Return what Blender says about the raw passes of its frames."""
    passes = {
        "folder": str(place),
        "room_bytes": 1 << 40,
        "names": names,
        "checked": [],
        "submitted": [],
    }
    request = collections.defaultdict(str, holds=None, image=None, batch_limit_s=None)
    request.update(kept_scene=None)
    request.update(output=open_file(place).render.filepath, frames=FRAMES, raw_passes=passes)

    async def render():
        session = RenderSession(file_is_open=True)
        await session.render(request)
        await session.close()

    said.clear()
    open_animation.run(render())
    (place / "out").rename(place / result)
    return [json.loads(line.partition(": ")[2]) for line in said if line.startswith("Raw passes")]


def render_alone(place, result):
    open_file(place)
    bpy.ops.render.render(animation=True)
    (place / "out").rename(place / result)


def try_pair(seed, first, edits):
    (place := Path(folder, str(seed))).mkdir()
    print(seed, first, edits, file=sys.stderr, flush=True)  # in case Blender crashes  # noqa: T201
    shot = scenes["Shot"](Random(seed), place)
    shot.turn(interpolation="LINEAR")
    shot.scene.frame_end, shot.scene.render.filepath = FRAMES[-1], str(place / "out/frame#")
    shot.scene.render.image_settings.file_format = "PNG"
    for name in first:
        (CONTENTS | SETUPS | parts["UNSUITED"])[name](shot)
    bpy.ops.wm.save_as_mainfile(filepath=str(place / "shot.blend"))
    keys = render_keys(place)
    names = [(one["frame"], one["name"]) for one in render_as_worker(place, "first")]
    shot.scene = open_file(place)
    for name in edits:
        (LOOKS | NEW_RENDERS | NODES)[name](shot)
    bpy.ops.wm.save_mainfile()
    has_same_keys = keys is not None and keys == render_keys(place)
    facts = render_as_worker(place, "farm", names) if has_same_keys else []
    if finished_again := sum(one["is_finished_again"] for one in facts):
        render_alone(place, "alone")
    return {
        "seed": seed,
        "first": first,
        "edits": edits,
        "has_same_keys": has_same_keys,
        "is_finished_again": finished_again == len(FRAMES),
        "said": [line for line in said if "is rendered" in line],
    }


def choose(seed):
    """Each setup and each look has its turn, with random others."""
    random, setups, looks = Random(seed), [*SETUPS], [*LOOKS]
    contents = random.sample([one for one in CONTENTS if one not in NOT_IN_FIRST_VERSIONS], 2)
    chosen = {setups[seed % len(setups)], *random.sample(setups, random.randint(0, 3))}
    edits = {looks[seed % len(looks)], *random.sample(looks, random.randint(0, 2))}
    first = [*contents, *(one for one in setups if one in chosen)]
    return seed, first, [one for one in looks if one in edits]


match json.loads(wanted):
    case {"nodes": True}:
        plans = [(at, ["passes", "cryptomatte"], [kind]) for at, kind in enumerate(NODES)]
    case {"seeds": seeds}:
        plans = [*map(choose, seeds)]
    case {"pairs": pairs}:
        plans = [(at, *pair) for at, pair in enumerate(pairs)]
Path(folder, "results.json").write_text(json.dumps([try_pair(*plan) for plan in plans]))
