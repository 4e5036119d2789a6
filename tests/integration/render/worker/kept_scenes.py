"""Scripts that make scenes for Cycles to keep; each changes its `scene`."""

from tests.integration.render.worker.held_scenes import in_workers


def in_keepers(script: str) -> str:
    """Return the change after which a worker's Blender changes modules of `kept_scene`."""
    modules = "from flamenco_p2p_loaded.in_blender.kept_scene import account, keeper, safe_scenes"
    return in_workers(f"{modules}\n    {script}")


ALWAYS_PAYS = in_keepers(
    "account.LEAST_SAVING_S = account.LEAST_SHARE = account.SAVING_PER_COST = 0"
)
"""With this change, the speed of the machine does not decide whether the scene is kept."""

ALL_IS_LISTED = in_keepers("keeper.check_safety = lambda _: safe_scenes.Watched([], [], [])")
"""Stands for a gap in the list of what is safe."""

FLIGHT = """
scene.camera.driver_add("location", 2).driver.expression = "5 + frame / 20"
"""

BLURRED_BALL = """
scene.render.resolution_x = scene.render.resolution_y = 32
scene.render.use_motion_blur = True
ball = scene.objects["Cube"]
ball.data.shade_smooth()
ball.driver_add("rotation_euler", 0).driver.expression = "0.4 * min(frame, 4) + max(frame - 8, 0)"
"""
"""It rests for some frames, in the first of which a kept scene may have its normals unturned."""

ROLLING_ROCK = """
scene.render.resolution_x = scene.render.resolution_y = 32
rock, material = scene.objects["Cube"], bpy.data.materials["Material"]
rock.driver_add("location", 1).driver.expression = "frame / 20"
rock.modifiers.new("", "SUBSURF").render_levels = 3
material.displacement_method, tree = "DISPLACEMENT", material.node_tree
place, noise, height = map(
    tree.nodes.new, ("ShaderNodeNewGeometry", "ShaderNodeTexNoise", "ShaderNodeDisplacement")
)
tree.links.new(place.outputs["Position"], noise.inputs["Vector"])
tree.links.new(noise.outputs[0], height.inputs["Height"])
tree.links.new(height.outputs[0], tree.nodes["Material Output"].inputs["Displacement"])
"""
"""A kept scene has the displacement of its first frame, although that moves."""

ONLY_IN_DEPTH = """
scene.view_layers[0].use_pass_z = True
scene.cycles.film_exposure = 0
"""
"""The picture itself is black."""

FLASH = """
scene.render.resolution_x = scene.render.resolution_y = 16
lamp, tree = bpy.data.lights["Light"], bpy.data.materials["Material"].node_tree
for frame, lamp.energy in {4: 0, 5: 5, 6: 0}.items():
    lamp.keyframe_insert("energy", frame=frame)
strength = tree.nodes.new("ShaderNodeAttribute")
strength.attribute_type, strength.attribute_name = "VIEW_LAYER", 'objects["Light"].data.energy'
tree.links.new(strength.outputs[2], tree.nodes["Principled BSDF"].inputs["Emission Strength"])
"""
"""A kept scene misses that the cube glows with a lamp, which it does in only one frame."""

JUMP_AWAY = """
scene.camera.driver_add("location", 2).driver.expression = "5 + frame / 20 + 999 * (frame > 5)"
"""


def cut_away(frame: int) -> str:
    """Return the change after which a second camera looks at the sky from a frame on."""
    return f"""
other = bpy.data.objects.new("Other", scene.camera.data)
scene.collection.objects.link(other)
other.location.z = -100
for frame, camera in ((1, scene.camera), ({frame}, other)):
    scene.timeline_markers.new("", frame=frame).camera = camera
"""
