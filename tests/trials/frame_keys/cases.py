"""Try the cases of a group, each in a new scene."""

import inspect
import itertools
import traceback

import bpy

from tests.trials.frame_keys import dumps, edits, invariances, motions, obstacles
from tests.trials.frame_keys.stage import NoKeys, dumped_key, key, make_keys, new_scene, pixels


def _try_edits(case, scene):
    keys, pictures, inputs = [], [], []
    for _ in itertools.chain(case(scene), ["after the last edit"]):
        keys.append(key(2))
        pictures.append(pixels(2))
        again, lines = dumped_key(2)
        assert again == keys[-1], "rendering or dumping has changed the key"
        inputs.append(lines)
    for number in range(1, len(keys)):
        assert pictures[number] != pictures[number - 1], f"edit {number} does not show"
        assert keys[number] != keys[number - 1], f"edit {number} has kept the key"
        assert inputs[number] != inputs[number - 1], f"edit {number} has kept the dump"
    bpy.ops.wm.save_mainfile()
    bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)
    assert key(2) == keys[-1], "reopening has changed the key"
    assert dumped_key(2)[1] == inputs[-1], "reopening has changed the dump"


def _try_motion(case, scene):
    is_held = case(scene)
    keys = make_keys(scene, range(1, 6))
    assert pixels(2) != pixels(3), "nothing moves"
    assert keys[2].key != keys[3].key, "different frames have one key"
    (second, before), (third, after) = dumped_key(2), dumped_key(3)
    assert (second, third) == (keys[2].key, keys[3].key), "dumping has changed a key"
    assert before != after, "different keys have one dump"
    assert not is_held or keys[4] == keys[5], "a hold is missed"
    assert make_keys(scene, [3, 5, 2, 4, 1]) == keys, "the order of frames counts"


def _try_obstacle(case, scene):
    expected = case(scene)
    for _ in range(2):  # the first pass must leave the obstacle as it was
        try:
            found = make_keys(scene, range(1, 6))
        except NoKeys as error:
            found = str(error)
        assert found == expected, found


_GROUPS = {
    "edits": (edits, _try_edits),
    "motions": (motions, _try_motion),
    "obstacles": (obstacles, _try_obstacle),
    "invariances": (invariances, lambda case, scene: case(scene)),
    "dumps": (dumps, lambda case, scene: case(scene)),
}


def try_group(folder, group, *, drawn=False, only=""):
    """Yield the name of each case with its failure, or with "". `drawn`: those that need OpenGL."""
    module, try_case = _GROUPS[group]
    for name, case in inspect.getmembers(module, inspect.isfunction):
        is_case = case.__module__ == module.__name__ and not name.startswith("_")
        is_wanted = only in name and getattr(case, "draws", False) == drawn
        if is_case and is_wanted and getattr(case, "fits", True):
            try:
                try_case(case, new_scene(folder / name, getattr(case, "engine", "CYCLES")))
            except Exception:
                yield name, traceback.format_exc(-2)
            else:
                yield name, ""
