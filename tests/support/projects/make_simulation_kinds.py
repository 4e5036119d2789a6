"""Runs in Blender: save a scene for each kind of simulation, and note what Blender's side finds.

Argument: a folder with `bake.py`, the script of the job type Bake, Then Render.
"""

import json
import runpy
import sys
from itertools import pairwise
from pathlib import Path

import bpy

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.in_blender.scene import simulations  # noqa: E402

FRAMES = 3


def cloth(cube):
    modifier = cube.modifiers.new("Cloth", "CLOTH")
    modifier.point_cache.frame_end = FRAMES
    return modifier


def soft_body(cube):
    cube.modifiers.new("Soft", "SOFT_BODY").point_cache.frame_end = FRAMES


def particles(cube):
    system = cube.modifiers.new("Particles", "PARTICLE_SYSTEM").particle_system
    system.settings.count = 5
    system.point_cache.frame_end = FRAMES
    return system


def hair(cube):
    system = particles(cube)
    system.settings.type = "HAIR"
    system.use_hair_dynamics = True
    return system


def dynamic_paint(cube):
    modifier = cube.modifiers.new("Paint", "DYNAMIC_PAINT")
    bpy.ops.dpaint.type_toggle(type="CANVAS")
    surface = modifier.canvas_settings.canvas_surfaces[0]
    surface.frame_end = FRAMES
    return surface


def fluid(_cube):
    bpy.ops.object.quick_smoke()
    domain = bpy.context.object.modifiers[0].domain_settings
    domain.resolution_max = 8
    domain.cache_frame_end = FRAMES
    return domain


def played_fluid(cube):
    fluid(cube).cache_directory = str(folder / "played")
    for frame in range(1, FRAMES + 1):
        bpy.context.scene.frame_set(frame)


def rigid_bodies(_cube):
    bpy.ops.rigidbody.object_add()
    bpy.context.scene.rigidbody_world.point_cache.frame_end = FRAMES


def zone(cube):
    bpy.ops.node.new_geometry_nodes_modifier()
    tree = cube.modifiers[0].node_group
    start = tree.nodes.new("GeometryNodeSimulationInput")
    end = tree.nodes.new("GeometryNodeSimulationOutput")
    start.pair_with_output(end)
    chain = (tree.nodes["Group Input"], start, end, tree.nodes["Group Output"])
    for source, target in pairwise(chain):
        tree.links.new(source.outputs["Geometry"], target.inputs["Geometry"])


def excluded_hair(cube):
    """Add hair that no view layer evaluates, which must not keep the rest from being baked."""
    hair(cube)
    unused = bpy.data.collections.new("Unused")
    unused.objects.link(cube.copy())
    bpy.context.scene.collection.children.link(unused)
    bpy.context.view_layer.layer_collection.children["Unused"].exclude = True


def hidden_cloth(cube):
    cloth(cube)
    cube.hide_render = True


def cloth_that_appears(cube):
    cube.keyframe_insert("hide_render", frame=FRAMES)
    hidden_cloth(cube)
    cube.keyframe_insert("hide_render", frame=1)


def external_cache(cube):
    """Add a cache whose files arrive later: Blender calls it baked if it finds them at once."""
    cache = particles(cube).point_cache
    cache.use_external = True
    cache.filepath = str(folder / "external")
    (folder / "external").mkdir()
    (folder / "external/run_000001_00.bphys").write_bytes(b"no frame")


def particles_without_physics(cube):
    particles(cube).settings.physics_type = "NO"


def keyed_particles(cube):
    particles(cube).settings.physics_type = "KEYED"


def painted_images(cube):
    dynamic_paint(cube).surface_format = "IMAGE"


def inactive_paint(cube):
    dynamic_paint(cube).is_active = False


def canvas_turned_brush(cube):
    dynamic_paint(cube)
    cube.modifiers[0].ui_type = "BRUSH"


def itasc(_cube):
    bpy.ops.object.armature_add()
    bpy.context.object.pose.ik_solver = "ITASC"
    bpy.context.object.pose.ik_param.mode = "SIMULATION"


def passive_body(_cube):
    bpy.ops.rigidbody.object_add(type="PASSIVE")


def hair_without_dynamics(cube):
    hair(cube).use_hair_dynamics = False


def unrendered_modifiers(cube):
    for add in (cloth, soft_body, particles, hair, dynamic_paint):
        add(cube)
    for modifier in cube.modifiers:
        modifier.show_render = False


SCENES = {
    "to_bake": [
        cloth,
        soft_body,
        particles,
        hair,
        dynamic_paint,
        rigid_bodies,
        cloth_that_appears,
        excluded_hair,
    ],
    "only_evaluated": [
        hidden_cloth,
        external_cache,
        particles_without_physics,
        keyed_particles,
        painted_images,
        inactive_paint,
        canvas_turned_brush,
        itasc,
    ],
    "still": [passive_body, hair_without_dynamics, unrendered_modifiers],
}
if bpy.app.version >= (4, 0):
    SCENES["to_bake"].append(zone)
if bpy.app.binary_path:  # fluids crash in the module bpy
    SCENES["to_bake"] += [fluid, played_fluid]


def note_answers():
    """Save beside the open file what the worker and the panel make of it."""
    scene = bpy.context.scene
    world = scene.rigidbody_world
    found = [
        *simulations.unbaked_simulations(scene.objects),
        *simulations.unbaked_bodies(world, simulations.simulated_objects(world)),
    ]
    answers = {
        "evaluates": simulations.simulates(),
        "panel_warns": any(unbaked.should_bake for unbaked in found),
    }
    Path(bpy.data.filepath).with_suffix(".json").write_text(json.dumps(answers), "utf-8")


folder = Path(sys.argv[-1])
for group, makers in SCENES.items():
    (folder / group).mkdir()
    for make in makers:
        name = f"{make.__name__}.blend"
        bpy.ops.wm.read_homefile(use_factory_startup=True)
        bpy.context.scene.frame_end = FRAMES
        make(bpy.context.object)
        bpy.ops.wm.save_as_mainfile(filepath=str(folder / group / name), compress=False)
        note_answers()
        if group == "to_bake":
            bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)
            sys.argv[-1] = str(folder / "baked" / make.__name__ / name)
            runpy.run_path(str(folder / "bake.py"))
            bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)
            note_answers()
            for system in bpy.data.objects["Cube"].particle_systems:  # a bake may be empty
                assert not system.point_cache.info.startswith("0 "), name
