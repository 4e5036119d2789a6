"""Runs inside Blender: render each scene of a group both ways, and write a line of JSON for it."""

import hashlib
import json
import sys
import tempfile
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from importlib import import_module
from pathlib import Path
from random import Random

import bpy

sys.path.insert(0, str(Path(__file__).parents[3]))

from tests.trials.frame_keys.properties import all_properties, other_value
from tests.trials.frame_keys.stage import of_farm
from tests.trials.holds import scenes as parts
from tests.trials.kept_scene import cases, modifiers, rich_scene, shaders
from tests.trials.kept_scene.rich_scene import FRAMES, move

safe_scenes = of_farm("kept_scene.safe_scenes")
GraphWatch = of_farm("kept_scene.graph_watch").GraphWatch
call_animation = of_farm("rendering.render_calls").call_animation
edited_header = import_module("flamenco_p2p_loaded.common.formats.image_metadata").edited_header

RANDOM_SCENES = 300
safe_scenes.HAS_RACES = False  # this Blender has one thread, and the list must hold without them


def render(scene, first, last):
    """Return a digest of all passes for each of some frames, which one call renders."""
    with tempfile.TemporaryDirectory() as folder:
        scene.render.filepath = f"{folder}/#"
        with suppress(RuntimeError):  # such as a missing camera
            call_animation(scene, first, last)
        return {int(path.stem[0]): _digest(path) for path in sorted(Path(folder).iterdir())}


def _digest(path):
    with path.open("rb") as file:
        edited_header(file, lambda key, text: [(key, text)])
        return hashlib.sha256(file.read()).hexdigest()


def differing_frames(scene, chance, usual):
    """Keep the scene from any frame on, for the frames in a row and then in any order."""
    scene.render.use_persistent_data = True
    start = chance.choice(FRAMES)
    calls = [(start, start), (FRAMES[0], FRAMES[-1]), *((n, n) for n in chance.sample(FRAMES, 4))]
    kept = [item for call in calls for item in render(scene, *call).items()]
    scene.render.use_persistent_data = False
    return sorted({frame for frame, digest in kept if digest != usual.get(frame)})


def compare(name, chance, *, unlisted):
    scene = bpy.context.scene
    scene.render.use_persistent_data = False
    result = {"name": name, "obstacle": "", "differ": []}
    try:
        watch = GraphWatch(safe_scenes.check_safety(scene))
    except safe_scenes.Unsafe as obstacle:
        result["obstacle"] = str(obstacle)
        if not unlisted:
            return result
        watch = None
    usual = render(scene, FRAMES[0], FRAMES[-1])

    def observe(obstacle):
        result["obstacle"] = obstacle

    with watch.watching(observe, is_new=True) if watch else nullcontext():
        differ = differing_frames(scene, chance, usual)
    # Some scenes give other pictures each time by themselves.
    is_repeatable = not differ or usual == render(scene, FRAMES[0], FRAMES[-1])
    moves = len({*usual.values()}) > 1
    return result | {"differ": differ * is_repeatable, "moves": moves, "repeats": is_repeatable}


def of_cases(folder, _chance, some):
    def make(case, motion):
        rich_scene.build_stage(folder, motion)
        case(bpy.context.scene)

    for case in some:
        name = getattr(case, "__name__", "") or f"{case.func.__name__} {case.args[0]}"
        for motion in rich_scene.MOTIONS:
            yield f"{name}, {motion}", partial(make, case, motion)


def of_rigs(folder, chance):
    constraints = bpy.types.Constraint.bl_rna.properties["type"].enum_items.keys()
    late = [partial(cases.with_late_constraint, kind) for kind in constraints]
    deformed = [partial(modifiers.alone, kind) for kind in modifiers.KINDS]
    return of_cases(folder, chance, [*late, *deformed])


def of_named(folder, chance, named):
    """Try each of very many cases with only one kind of motion."""

    def make(case):
        case(rich_scene.build_stage(folder, chance.choice(rich_scene.MOTIONS)))

    return ((name, partial(make, case)) for name, case in named())


def of_properties(folder, chance):
    def make(file, path, name):
        bpy.ops.wm.open_mainfile(filepath=file)
        owner = bpy.data.path_resolve(path)
        value = getattr(owner, name)
        move(owner, name, other_value(owner.bl_rna.properties[name], value, chance))

    for motion in rich_scene.MOTIONS:
        file = rich_scene.build(folder / motion, motion)
        for path, name in list(all_properties()):
            if bpy.data.path_resolve(path).bl_rna.properties[name].is_animatable:
                yield f"{path}.{name}, {motion}", partial(make, file, path, name)


def _make_of_parts(folder, chance, makers):
    """Make a scene in which the camera and some objects move, besides what its parts change."""
    shot = parts.Shot(chance, Path(tempfile.mkdtemp(dir=folder)))
    shot.in_passes()
    rich_scene.show_motion(shot.scene, chance.choice(rich_scene.MOTIONS))
    for make in makers:
        make(shot)
    move(shot.scene.camera, "delta_location", (0.5, 0.3, 1))
    for obj in shot.scene.objects:
        if obj.type == "MESH" and not obj.library and (len(makers) == 1 or chance.random() < 0.3):
            obj.data.shade_smooth()
            move(obj, "delta_rotation_euler", (0.4, 0.2, 0.3))


def of_types(folder, chance):
    for name, make in parts.all_types().items():
        if "Compositor" not in name:
            yield name, partial(_make_of_parts, folder, chance, [make])


def of_random(folder, chance):
    known = parts.PLAIN | parts.TIMED
    for number in range(RANDOM_SCENES):
        names = [
            *chance.sample(list(parts.PLAIN), 2),
            *chance.sample(list(parts.TIMED), number % 2),
        ]
        yield f"{number} {names}", partial(_make_of_parts, folder, chance, [*map(known.get, names)])


@contextmanager
def may_crash(note, number):
    """Some scenes crash Blender by themselves. The note that then stays tells where to go on."""
    note.write_text(str(number))
    try:
        yield
    finally:
        note.unlink()


def can_make(make, group):
    try:
        make()
    except (AttributeError, IndexError, RuntimeError, TypeError, ValueError):
        if group != "properties":  # many have no other value, or take no keyframes
            raise
        return False
    return True


def main(folder, group, count, seed, only, unlisted, first=0):
    chance = Random(seed)
    makers = {
        "safe": partial(of_cases, some=cases.SAFE),
        "unsafe": partial(of_cases, some=cases.UNSAFE),
        "clouds": partial(of_cases, some=cases.CLOUDS),
        "rigs": of_rigs,
        "shaders": partial(of_named, named=shaders.in_surfaces),
        "volumes": partial(of_named, named=shaders.in_volumes),
        "pairs": partial(of_named, named=modifiers.pairs),
        "properties": of_properties,
        "types": of_types,
        "random": of_random,
    }
    scenes = [(name, make) for name, make in makers[group](folder, chance) if only in name]
    scenes = chance.sample(scenes, min(count, len(scenes))) if count else scenes
    refused = set()
    with (folder / "results.jsonl").open("a", encoding="utf-8", buffering=1) as file:
        for number, (name, make) in list(enumerate(scenes))[first:]:
            if name.partition(", ")[0] in refused:  # with another kind of motion
                continue
            print("Trying", name, flush=True)  # noqa: T201 -- in case Blender crashes
            chance.seed(f"{seed} {name}")
            with may_crash(folder / "making", number):
                if not can_make(make, group):
                    continue
            result = compare(name, chance, unlisted=unlisted)
            file.write(f"{json.dumps(result)}\n")
            if group == "properties" and result["obstacle"] and not unlisted:
                refused.add(name.partition(", ")[0])


main(Path(sys.argv[-2]), **json.loads(sys.argv[-1]))
