"""Runs inside Blender: take words off the list of judged ones, as if they were new.

Arguments: the copy of `in_blender` that this Blender has loaded, and a file for the results.
"""

import json
import runpy
import sys
from contextlib import suppress
from pathlib import Path
from random import Random

import bpy
from flamenco_p2p_loaded.in_blender.ranges.range_limits import why_in_one_piece
from flamenco_p2p_loaded.in_blender.scene import judged_settings as settings

package, results = map(Path, sys.argv[sys.argv.index("--") + 1 :])
scenes, lane = (
    runpy.run_path(str(Path(__file__).with_name(f"{n}.py"))) for n in ("scenes", "unjudged")
)
LIST = package / "scene/judged_settings.txt"
ALL = LIST.read_text("utf-8")

# The type, its word, and how `shot` comes to use it.
USES = (
    ("RenderSettings", "film_transparent", "scene.render.film_transparent = True"),
    ("CyclesRenderSettings", "max_bounces", "scene.cycles.max_bounces = 3"),
    ("CyclesObjectSettings", "use_camera_cull", "cube.cycles.use_camera_cull = True"),
    ("Object", "delta_scale", "cube.delta_scale.y = 2"),
    ("Object", "constraints", "cube.constraints.new('FLOOR')"),
    ("CameraDOFSettings", "focus_object", "scene.camera.data.dof.focus_object = cube"),
    ("Camera", "ORTHO", "scene.camera.data.type = 'ORTHO'"),
    ("BevelModifier", "segments", "bevel.segments = 3"),
    ("ShaderNodeTexNoise", "noise_dimensions", "noise.noise_dimensions = '1D'"),  # RNA's default
    ("ShaderNodeTexNoise", "<Distortion", "noise.inputs['Distortion'].default_value = 1"),
    ("ShaderNodeTexNoise", ">Color", "tree.links.new(noise.outputs[1], math.inputs[0])"),
    ("ShaderNodeWireframe", "ShaderNodeWireframe", "tree.nodes.new('ShaderNodeWireframe')"),
    *[("CompositorNodeGlare", "Ghosts", "glare.inputs['Type'].default_value = 'Ghosts'")]
    * (bpy.app.version >= (5, 0)),
)


def without(kind, word):
    """Return the list without a word, a value, or a whole type."""
    kept, present = [], ""
    for one in " ".join(line.partition("#")[0] for line in ALL.splitlines()).split():
        present = one[:-1] if one.endswith(":") else present
        name, sign, values = one.partition("=")
        if present != kind:
            kept.append(one)
        elif word not in (name, kind):
            kept.append(name + sign + "|".join(each for each in values.split("|") if each != word))
    return " ".join(kept)


def try_use(kind, word, use):
    LIST.write_text(without(kind, word), "utf-8")
    shot = scenes["Shot"](Random(1), results.parent)
    scene, cube, noise = shot.scene, shot.cube(), shot.shader("ShaderNodeTexNoise")
    shot.key(noise.inputs["Scale"], "default_value", 1, 2, frames=(1, 3))
    names = {"shot": shot, "scene": scene, "cube": cube, "noise": noise, "tree": noise.id_data}
    names |= {"bevel": cube.modifiers.new("Bevel", "BEVEL"), "math": noise.id_data.nodes["Math"]}
    names["glare"] = shot.composite("CompositorNodeGlare")
    before = why_in_one_piece(scene)
    exec(use, names)  # noqa: S102
    return {"word": word, "before": before, "after": why_in_one_piece(scene)}


def overlooked():
    """Take all words off; return those of which the lane or the search says nothing."""
    LIST.write_text(ALL, "utf-8")
    shot = scenes["Shot"](Random(1), results.parent)
    for name in ("bone", "shape_key", "driver", "shifted_strip", "camera_markers", "compositor"):
        scenes["PLAIN"][name](shot)
    with settings.Judged() as judged:
        listed = {(kind, word) for kind, words in judged.words.items() for word in words}
        for words in judged.words.values():
            for word in words.keys() - {"*"}:
                del words[word]
        found = judged.find(settings.used_blocks(shot.scene))
        by_search = {(one.identifier, name) for owner, name, *_ in found for one in bases(owner)}
        lines = lane["unjudged"](settings, judged)
    by_lane = {(kind, word.partition("=")[0]) for kind, words in lines.items() for word in words}
    own = set()
    for kind, word in listed:
        with suppress(AttributeError, KeyError):  # another version's, or a socket
            struct = getattr(bpy.types, kind).bl_rna
            is_inherited = struct.base is not None and word in struct.base.properties
            if not (struct.properties[word].is_readonly or is_inherited):
                own.add((kind, word))
    met = {kind for kind, _ in by_search}
    return {
        "words": len(own),
        "types met": len(met),
        "by the lane": sorted(own - by_lane),
        "by the search": sorted(one for one in own - by_search if one[0] in met),
    }


def bases(owner):
    struct = owner.bl_rna
    while struct:
        yield struct
        struct = struct.base


found = {"uses": [try_use(*one) for one in USES], "overlooked": overlooked()}
results.write_text(json.dumps(found), "utf-8")
