"""Runs inside Blender: the scene of a pair, and the words that `edits.toml` uses."""

import math
import shutil
import struct
import wave
from functools import partial
from pathlib import Path

import bpy

from tests.trials.holds import scenes

scenes.FRAMES = 12
STEPS = (1, 4, 7, 9, 12)
# A handler is not saved. The others have simulation zones, which count even if switched off.
_NOT_PLAIN = ("handler_of_edits", "fur", "zone_that_is_switched_off")
PLAIN = [name for name in scenes.PLAIN if name not in _NOT_PLAIN]
_TABS = ("RENDER", "OUTPUT", "VIEW_LAYER", "SCENE", "WORLD")
_WORKSPACES = ("Layout", "Layout", "Animation", "Compositing", "Geometry Nodes")
_NOT_SAVED = ("handler", "engine_of_an_addon", "property_with_getter", "driver_function")
TIMED = [name for name in scenes.TIMED if name not in (*_NOT_SAVED, "fur_with_physics")]


class Shot(scenes.Shot):
    """Its `curve` turns a cube in steps. All methods, and the parts of holds, are words."""

    def __init__(self, random, folder):
        super().__init__(random, folder)
        render, self.steps = self.scene.render, STEPS
        render.resolution_x = render.resolution_y = 24
        render.image_settings.file_format, render.image_settings.color_depth = "PNG", "16"
        render.filepath, self.scene.cycles.samples = "//render/#", 1
        self.hero, self.parts = bpy.context.object, []
        self.curve = self.turn(self.hero)

    def clear(self):
        """The caller has done it: a window needs a pause afterwards."""

    def cube(self):
        """With smooth faces and 16 bits, the least movement shows."""
        (obj := super().cube()).data.shade_smooth()
        return obj

    def furnish(self):
        random = self.random
        self.parts += random.sample(PLAIN, random.randint(1, 3))
        for name in self.parts:
            self.steps = [1, *sorted(random.sample(range(2, 13), 4))]
            scenes.PLAIN[name](self)
        for curve in self.curves():
            self.ease(curve, random.choice(("BEZIER", "BEZIER", "LINEAR", "CONSTANT")))
        self.steps = STEPS

    def any_source_of_time(self):
        self.parts.append(name := self.random.choice(TIMED))
        scenes.TIMED[name](self)
        self.scene["must_be_played"] = name.startswith(("zone", "simulation"))

    def names(self):
        parts = scenes.PLAIN | scenes.TIMED | scenes.DRAWN
        found = {name: partial(one, self) for name, one in parts.items()}
        found |= {name: getattr(self, name) for name in dir(self)}
        found |= {"C": bpy.context, "D": bpy.data, "ops": bpy.ops, "render": self.scene.render}
        return found | {"layer": bpy.context.view_layer, "put": put, "group": scenes.group}

    def curves(self):
        strips = (one.layers[0].strips[0] for one in bpy.data.actions if one.layers)
        return [curve for one in strips for bag in one.channelbags for curve in bag.fcurves]

    def any_key(self):
        curve = self.random.choice([one for one in self.curves() if len(one.keyframe_points) > 2])
        return curve, self.random.choice(curve.keyframe_points[:])

    def ease(self, curve, interpolation="BEZIER", handles="AUTO_CLAMPED"):
        for key in curve.keyframe_points:
            put(key, interpolation=interpolation, handle_left_type=handles)
            key.handle_right_type = handles
        curve.update()
        return curve

    def bump(self, curve=None, at=2, by=0.3):
        """Change a key's value; by default the picture of frames 7 and 8."""
        curve = curve or self.curve
        curve.keyframe_points[at].co_ui.y += by
        curve.update()

    def blip(self, frame, curve=None):
        """Leave the value for a fifth of a frame."""
        curve = curve or self.curve
        value = curve.evaluate(frame)
        for at, more in ((frame, 0.5), (frame + 0.2, 0)):
            curve.keyframe_points.insert(at, value + more).interpolation = "CONSTANT"

    def blur(self, shutter=0.5, position="CENTER"):
        put(self.scene.render, use_motion_blur=True, motion_blur_shutter=shutter)
        self.scene.render.motion_blur_position = position

    def push_down(self, **settings):
        animation = self.hero.animation_data
        strip = animation.nla_tracks.new().strips.new("Strip", 1, animation.action)
        animation.action = None
        return put(strip, **settings)

    def activate(self, obj):
        bpy.context.view_layer.objects.active = obj
        return obj

    def rig(self):
        """Return an armature whose bone moves a half of a new cube."""
        scenes.bone(self)
        rig = bpy.context.object.modifiers[0].object
        rig.pose.bones[0].location.y = 0.3
        return rig

    def collection(self):
        """Return the view layer's entry for a new collection, which gets the cube."""
        self.scene.collection.children.link(made := bpy.data.collections.new("Props"))
        made.objects.link(self.hero)
        self.scene.collection.objects.unlink(self.hero)
        return bpy.context.view_layer.layer_collection.children[made.name]

    def other_scene(self):
        """Return a scene with the same objects."""
        return put(self.scene.copy(), use_fake_user=True)

    def stamps(self, *names):
        for one in self.scene.render.bl_rna.properties:
            if one.identifier.startswith("use_stamp_"):
                setattr(self.scene.render, one.identifier, one.identifier[10:] in names)
        put(self.scene.render, use_stamp=True, stamp_font_size=8, resolution_x=96)

    def uv_maps(self):
        """Return a new cube's two maps, by which it is coloured."""
        self.shader("ShaderNodeTexCoord", "UV")
        maps = bpy.context.object.data.uv_layers
        for one in maps.new().uv:
            one.vector = (1, 1)
        return maps

    def colours(self):
        self.shader("ShaderNodeVertexColor")
        found = bpy.context.object.data.color_attributes
        for name in "AB":
            found.new(name, "FLOAT_COLOR", "POINT")
        found["B"].data[1].color = (5, 0, 0, 1)
        return put(found, render_color_index=0, active_color_index=0)

    def attribute(self, kind, name):
        return put(self.shader("ShaderNodeAttribute", 2), attribute_type=kind, attribute_name=name)

    def paint(self, name, shade):
        """Write a picture into the project; return its path."""
        return str(shutil.copyfile(self.footage(f"{shade}.png"), self.folder / name))

    def texture(self, name="wood.png", **settings):
        node = self.shader("ShaderNodeTexImage")
        node.image = put(bpy.data.images.load(self.paint(name, 3)), **settings)
        node.image_user.frame_duration = 12
        return node

    def tone(self, name="tone.wav", hertz=440):
        with wave.open(str(self.folder / name), "wb") as file:
            file.setparams((1, 2, 8000, 0, "NONE", ""))
            values = (int(2e4 * math.sin(math.tau * hertz * at / 8000)) for at in range(8000))
            file.writeframes(struct.pack("<8000h", *values))
        return str(self.folder / name)

    def strips(self):
        return self.scene.sequence_editor_create().strips

    def script(self, code, name="rig.py"):
        text = bpy.data.texts.get(name) or bpy.data.texts.new(name)
        text.from_string(f"import bpy\n{code}")
        text.use_module = True

    def on_each_frame(self, line):
        head = "def run(scene, *_):\n cube, other = map(bpy.data.objects.get, ('Cube', 'Cube.001'))"
        self.script(f"{head}\n {line}\nbpy.app.handlers.frame_change_pre.append(run)")

    def write_library(self, size=1.0, turned=0.0, at=1):
        obj = self.add(self.hero.data.copy(), (0.7, 0.7, 1))
        obj.name, obj.data.name, obj.scale.x = "Asset", "Asset", size
        obj.data.materials.append(red := bpy.data.materials.new("Asset"))
        red.node_tree.nodes["Principled BSDF"].inputs[0].default_value = (0.8, 0.2, 0.1, 1)
        self.bump(curve := self.turn(obj), by=turned)
        obj.rotation_euler.z = curve.evaluate(at)  # as if it were saved on that frame
        obj.animation_data.action.name = "Asset"
        (asset := bpy.data.collections.new("Asset")).objects.link(obj)
        bpy.data.libraries.write(str(path := self.folder / "saved.blend"), {asset})
        bpy.data.batch_remove([asset, red, obj.data, obj.animation_data.action, obj])
        return Path(path).replace(self.folder / "asset.blend")

    def link(self):
        """Return an instance of a library's collection."""
        with bpy.data.libraries.load(str(self.write_library()), link=True) as (_, wanted):
            wanted.collections = ["Asset"]
        empty = self.add(None)
        return put(empty, instance_type="COLLECTION", instance_collection=wanted.collections[0])

    def override(self):
        asset = (empty := self.link()).instance_collection
        bpy.data.objects.remove(empty)
        layer = bpy.context.view_layer
        made = asset.override_hierarchy_create(self.scene, layer, do_fully_editable=True)
        return put(put(made, name="Own").objects[0], name="Own")  # the library is written again

    def emitter(self):
        system = self.hero.modifiers.new("Sparks", "PARTICLE_SYSTEM").particle_system
        put(system.settings, count=60, frame_end=10, normal_factor=2, particle_size=0.2)
        put(system.settings, render_type="OBJECT", instance_object=self.cube())
        return system

    def hanging_cloth(self):
        self.hero.vertex_groups.new(name="Pin").add(range(4), 1, "ADD")
        self.scene["must_be_played"] = True
        cloth = self.hero.modifiers.new("Cloth", "CLOTH")
        cloth.settings.vertex_group_mass, cloth.point_cache.frame_end = "Pin", 12
        return cloth.point_cache

    def bake(self):
        bpy.ops.ptcache.free_bake_all()
        bpy.ops.ptcache.bake_all(bake=True)

    def drifting(self):
        """Return the curve of a speed that a simulation zone adds up."""
        self.scene["must_be_played"] = True
        speed = scenes.zone(self).nodes["Transform Geometry"].inputs["Translation"]
        return self.key(speed, "default_value", 0.02, -0.03, 0)

    def bake_zones(self):
        bpy.ops.object.simulation_nodes_cache_bake(selected=True)

    def mask(self):
        """Return the spline of a mask that is the picture."""
        node = self.composite("CompositorNodeMask")
        node.mask = bpy.data.masks.new("Mask")
        spline = put(node.mask.layers.new().splines.new(), use_cyclic=True)
        spline.points.add(2)
        for point, place in zip(spline.points, ((0.1, 0.1), (0.9, 0.2), (0.5, 0.9)), strict=True):
            put(point, co=place, handle_type="VECTOR")
        return node, spline

    def look_around(self):
        """Do in a window what changes no picture."""
        window = bpy.context.window
        for area in (one for one in window.screen.areas if one.type == "VIEW_3D"):
            with bpy.context.temp_override(area=area, region=area.regions[-1]):
                bpy.ops.view3d.view_orbit(angle=self.random.random(), type="ORBITLEFT")
                bpy.ops.wm.tool_set_by_id(name="builtin.move")
        bpy.ops.ed.undo_push(message="Edit")
        for area in (one for one in window.screen.areas if one.type == "PROPERTIES"):
            area.spaces.active.context = self.random.choice(_TABS)
        window.workspace = bpy.data.workspaces[self.random.choice(_WORKSPACES)]


def put(owner, **values):
    for name, value in values.items():
        setattr(owner, name, value)
    return owner
