"""Edits that change frame 2, though no plain property of a shown object tells.

Each case builds a scene, and yields before each of its edits.
"""

from pathlib import Path

import bmesh
import bpy

from tests.support.projects.in_blender import add_effect
from tests.trials.frame_keys import stage
from tests.trials.frame_keys.stage import (
    add,
    animate,
    assign,
    compose,
    cube,
    needs,
    save_image,
    shade,
)


def motion_blur(scene):
    scene.render.use_motion_blur = True
    animate(cube(), "location", {1: (0, 0, 0), 2: (0, 0, 0), 3: (0, 0, 0)})
    yield
    animate(cube(), "location", {3: (9, 0, 0)})


def vector_pass(scene):
    scene.view_layers[0].use_pass_vector = True
    compose(scene, "RLayers", "Vector")
    animate(cube(), "location", {1: (0, 0, 0), 2: (0, 0, 0)})
    yield
    animate(cube(), "location", {1: (1, 1, 0)})


def hair(_):
    system = stage.add_hair(cube())
    group = cube().vertex_groups.new(name="length")
    group.add(range(8), 1, "REPLACE")
    system.vertex_group_length = group.name
    yield
    system.settings.root_radius = 2
    yield
    group.add(range(4), 0.2, "REPLACE")
    yield
    assign(system.settings, child_type="INTERPOLATED", rendered_child_count=3)
    yield
    bpy.ops.object.effector_add(type="WIND", rotation=(0, 1.5, 0))


@needs(5, 2)
def empty_material_slot(_):
    shade(cube(), "Emission")
    stage.add_hair(cube())
    yield
    cube().material_slots[0].link = "OBJECT"


def particle_values(_):
    grain = stage.add_cube("grain", location=(50, 0, 0))
    shade(grain, "ParticleInfo", "Random")
    system = stage.add_hair(cube())
    assign(system.settings, render_type="OBJECT", instance_object=grain, particle_size=0.3)
    yield
    system.seed = 3


@needs(4, 5)
def instance_attributes(_):
    shade(cube(), "Attribute", attribute_type="INSTANCER", attribute_name="glow")
    kinds = "GeometryToInstance", "StoreNamedAttribute", "GeometryToInstance"
    store = assign(stage.add_geometry_nodes(cube(), *kinds)[1], domain="INSTANCE")
    store.inputs["Name"].default_value = "glow"
    yield
    store.inputs["Value"].default_value = 0.7


def random_numbers(_):
    shade(cube(), "ObjectInfo", "Random")
    copy = add("copy", instance_type="COLLECTION", instance_collection=stage.collect(cube()))
    yield
    copy.name = "other"
    yield
    copy.visible_camera = False


def flags_of_collections(scene):
    scene.collection.children.link(stage.collect(cube()))
    flags = scene.view_layers[0].layer_collection.children[0]
    yield
    flags.holdout = True
    yield
    assign(flags, holdout=False, indirect_only=True)


@needs(4, 5)
def light_linking(scene):
    receivers = bpy.data.collections.new("receivers")
    receivers.objects.link(stage.add_cube("far", location=(50, 0, 0)))
    scene.objects["sun"].light_linking.receiver_collection = receivers
    yield
    receivers.objects.link(cube())
    yield
    receivers.collection_objects[1].light_linking.link_state = "EXCLUDE"


def freestyle(scene):
    scene.render.use_freestyle = True
    lines = scene.view_layers[0].freestyle_settings.linesets
    while lines:
        lines.remove(lines[0])
    chosen = lines.new("lines")
    yield
    chosen.linestyle.color = 1, 0, 0
    yield
    chosen.select_crease = False


def object_of_a_node(_):
    empty = add("empty")
    shade(cube(), "TexCoord", "Object", object=empty)
    yield
    empty.location.x = 1


def focus(scene):
    bpy.ops.object.armature_add()
    rig = bpy.context.object
    lens = scene.camera.data.dof
    assign(lens, use_dof=True, aperture_fstop=0.1, focus_object=rig, focus_subtarget="Bone")
    yield
    rig.location.z = 3
    yield
    rig.pose.bones[0].location.y = 3


@needs(5, 0)
def adaptive_subdivision(_):
    modifier = assign(cube().modifiers.new("smooth", "SUBSURF"), use_adaptive_subdivision=True)
    yield
    modifier.adaptive_pixel_size = 20


def custom_property(_):
    shade(cube(), "Attribute", attribute_type="OBJECT", attribute_name="glow")
    yield
    cube().data["glow"] = 0.3
    yield
    cube()["glow"] = 1.0, 0.0, 0.0


def path_of_an_attribute(scene):
    shade(cube(), "Attribute", attribute_type="VIEW_LAYER", attribute_name="audio_volume")
    yield
    scene.audio_volume = 0.2


@needs(4, 5)
def vertex_group(_):
    shade(cube(), "Attribute", attribute_name="glow")
    group = cube().vertex_groups.new(name="glow")
    group.add(range(8), 0.2, "REPLACE")
    yield
    group.add(range(8), 0.8, "REPLACE")


def generated_coordinates(_):
    shade(cube(), "TexCoord", "Generated")
    basis = cube().shape_key_add()
    cube().shape_key_add()
    assign(cube(), show_only_shape_key=True, active_shape_key_index=1)
    cube().data.use_auto_texspace = False
    yield
    for point in (*basis.data, *cube().data.vertices):
        point.co.x *= -1


def mesh_in_edit_mode(_):
    shade(cube(), "TexCoord", "UV")
    bpy.ops.object.mode_set(mode="EDIT")
    yield
    mesh = bmesh.from_edit_mesh(cube().data)
    for face in mesh.faces:
        face.loops[0][mesh.loops.layers.uv[0]].uv = 1, 1
    bmesh.update_edit_mesh(cube().data)


def uv_pass(scene):
    scene.view_layers[0].use_pass_uv = True
    compose(scene, "RLayers", "UV")
    yield
    cube().data.uv_layers[0].data.foreach_set("uv", [0.5] * 48)


@needs(4, 5)
def curves_and_points(_):
    cube().hide_render = True
    curves = add("curves", bpy.data.hair_curves.new("curves")).data
    dots = stage.add_geometry_nodes(stage.add_cube("dots"), "MeshToPoints")[0]
    yield
    dots.inputs["Radius"].default_value = 0.4
    for sizes in ((2, 3), (3, 2)):
        yield
        curves.remove_curves()
        curves.add_curves(sizes)
        for number, point in enumerate(curves.points):
            assign(point, position=(number - 2, 0, 0), radius=0.3)


def custom_normals(_):
    mesh = cube().data
    mesh.polygons.foreach_set("use_smooth", [True] * 6)
    if hasattr(mesh, "use_auto_smooth"):
        mesh.use_auto_smooth = True
    mesh.normals_split_custom_set_from_vertices([(0, 0, 1)] * 8)
    yield
    mesh.normals_split_custom_set_from_vertices([(0, 0.6, 0.8)] * 8)


def names_in_cryptomatte(scene):
    scene.view_layers[0].use_pass_cryptomatte_material = True
    shade(cube(), "BsdfDiffuse")
    node = compose(scene, "CryptomatteV2", "Matte", scene=scene, matte_id="BsdfDiffuse")
    node.id_data.links.new(node.id_data.nodes["Render Layers"].outputs[0], node.inputs[0])
    yield
    cube().active_material.name = "other"


def text_metaball_and_surface(_):
    cube().hide_render = True
    text = add("text", assign(bpy.data.curves.new("text", "FONT"), body="A", size=3))
    ball = add("ball", bpy.data.metaballs.new("ball"), location=(-1, -1, 0)).data.elements.new()
    bpy.ops.surface.primitive_nurbs_surface_sphere_add(location=(1, -1, 0))
    yield
    text.data.body = "B"
    yield
    ball.radius = 1
    yield
    bpy.context.object.data.splines[0].points[7].co.x += 3


@needs(4, 5)
def volume_of_nodes(_):
    shade(cube(), "VolumePrincipled", socket="Volume")
    volume, material = stage.add_geometry_nodes(cube(), "VolumeCube", "SetMaterial")
    material.inputs["Material"].default_value = cube().active_material
    yield
    volume.inputs["Density"].default_value = 9


@needs(4, 5)
def file_of_a_volume(_):
    source = stage.add_geometry_nodes(assign(cube(), hide_render=True), "VolumeCube")[0]
    cloud = assign(bpy.data.volumes.new("cloud"), is_sequence=True, frame_duration=8)
    add("cloud", cloud)
    for density in (1, 9):
        if cloud.filepath:
            yield
        source.inputs["Density"].default_value = density
        made = cube().evaluated_get(bpy.context.evaluated_depsgraph_get()).evaluated_geometry()
        made.volume.grids.save(bpy.path.abspath(f"//cloud{density}_02.vdb"))
        cloud.filepath = f"//cloud{density}_01.vdb"


def file_of_a_light_profile(_):
    profile = "IESNA:LM-63-1995\nTILT=NONE\n1 -1 1 2 1 1 2 0 0 0\n1 1 1\n0 180\n0\n{0} {0}\n"
    path = Path(bpy.path.abspath("//lamp.ies"))
    path.write_text(profile.format(2), "ascii")
    shade(cube(), "TexIES", mode="EXTERNAL", filepath="//lamp.ies")
    yield
    path.write_text(profile.format(10), "ascii")


def content_of_an_image(_):
    image = bpy.data.images.load(save_image("wall.png", 0.2))
    shade(cube(), "TexImage", image=image)
    yield
    save_image("wall.png", 0.8)
    yield
    image.filepath = "//missing.png"


def packed_image(_):
    node = shade(cube(), "TexImage")
    for grey in (0.2, 0.8):
        if node.image:
            yield
        node.image = bpy.data.images.load(save_image(f"{grey}.png", grey))
        node.image.pack()
        Path(bpy.path.abspath(node.image.filepath)).unlink()


def tile_of_an_image(_):
    image = assign(bpy.data.images.load(save_image("wall.1001.png", 0.2)), source="TILED")
    shade(cube(), "TexImage", image=image)
    yield
    save_image("wall.1001.png", 0.8)


def file_of_a_sequence(_):
    image = assign(bpy.data.images.load(save_image("wall01.png", 0.2)), source="SEQUENCE")
    assign(shade(cube(), "TexImage", image=image).image_user, frame_duration=8, frame_offset=3)
    save_image("wall05.png", 0.4)
    yield
    save_image("wall05.png", 0.8)


def file_of_a_clip(scene):
    first = save_image("clip05.png", 0.2)
    save_image("clip06.png", 0.4)
    node = compose(scene, "MovieClip", clip=bpy.data.movieclips.load(first))
    yield
    save_image("clip06.png", 0.8)
    node.clip = bpy.data.movieclips.load(first)


def mask(scene):
    shape = bpy.data.masks.new("mask")
    spline = assign(shape.layers.new().splines.new(), use_cyclic=True)
    spline.points.add(2)
    for point, place in zip(spline.points, ((0, 0), (1, 0), (1, 1)), strict=True):
        assign(point, co=place, handle_left=place, handle_right=place)
    compose(scene, "Mask", mask=shape)
    yield
    spline.points[2].co = 0.2, 0.6


def scene_in_the_compositor(scene):
    other = scene.copy()
    other.world = bpy.data.worlds.new("other")
    compose(scene, "RLayers", scene=other)
    yield
    other.cycles.film_exposure = 3
    yield
    other.collection.objects.unlink(cube())


def second_view_layer(scene):
    layer = scene.view_layers.new("second")
    compose(scene, "RLayers", layer="second")
    yield
    layer.use_sky = False


def background_scene(scene):
    scene.background_set = bpy.data.scenes.new("set")
    scene.background_set.collection.children.link(stage.collect(cube()))
    yield
    cube().location.x = 1


def camera_of_a_view(scene):
    assign(scene.render, use_multiview=True, views_format="MULTIVIEW")
    scene.camera.name = "camera_L"
    right = add("camera_R", scene.camera.data, location=(1, 0, 8))
    yield
    right.location.x = 2


def burnt_in_marker(scene):
    for name in dir(scene.render):
        if name.startswith("use_stamp"):
            setattr(scene.render, name, name in ("use_stamp", "use_stamp_marker"))
    marker = scene.timeline_markers.new("A", frame=1)
    yield
    marker.name = "B"


@needs(5, 3)
def input_of_an_effect(scene):
    tree, picture = add_effect(scene, brightens=True)
    socket = tree.interface.new_socket("Light", socket_type="NodeSocketFloat")
    tree.links.new(picture.node.outputs["Light"], tree.nodes["Exposure"].inputs[1])
    yield
    getattr(scene.compositor_effects[0].properties.inputs, socket.identifier).value = 2


@needs(draws=True)
def grease_pencil(_):
    drawing = stage.add_drawing()
    drawing.data.layers[0].parent = add("empty")
    yield
    drawing.data.layers[0].parent.location.x = 1
    yield
    drawing.shader_effects.new("flip", "FX_FLIP")


@needs(5, 0, engine="BLENDER_EEVEE")
def baked_light(scene):
    probe = assign(bpy.data.lightprobes.new("probe", "VOLUME"), bake_samples=4, surfel_density=2)
    add("probe", assign(probe, capture_world=True), scale=(3, 3, 3))
    strength = scene.world.node_tree.nodes["Background"].inputs["Strength"]
    yield
    strength.default_value = 9
    bpy.ops.object.lightprobe_cache_bake(subset="ALL")
    strength.default_value = 1


@needs(4, 5, draws=True)
def multiframe(scene):
    tools = scene.tool_settings
    layer = stage.add_drawing().data.layers[-1]
    later = layer.frames.copy(layer.frames[0].frame_number, 6)
    points = later.drawing.attributes["position"].data

    def move_later_drawing():
        for point in points:
            point.vector.x += 0.5
        layer.id_data.update_tag()

    move_later_drawing()
    later.select = tools.use_grease_pencil_multi_frame_editing = True
    yield
    bpy.ops.object.mode_set(mode="SCULPT_GREASE_PENCIL")
    yield
    move_later_drawing()
    yield
    later.select = False
    layer.id_data.update_tag()
    yield
    later.select = True
    layer.id_data.update_tag()
    yield
    tools.use_grease_pencil_multi_frame_editing = False


@needs(5, 3)
def rest_pose_in_the_compositor(scene):
    rig = stage.compose_bone(scene, "Rest Pose")
    yield
    bpy.ops.object.mode_set(mode="EDIT")
    rig.data.edit_bones[0].head.x = 0.5
    bpy.ops.object.mode_set(mode="OBJECT")
    yield
    rig.data.bones[0].name = "other"


@needs(5, 3)
def text_file_in_the_compositor(scene):
    for grey in ("0.2", "0.8"):
        Path(bpy.path.abspath(f"//{grey}.txt")).write_text(grey, "ascii")
    path = assign(stage.compose_text_file(scene), default_value="//0.2.txt")
    yield
    path.default_value = "//0.8.txt"


@needs(5, 2)
def font_in_the_compositor(scene):
    inputs = compose(scene, "StringToImage").inputs
    inputs["String"].default_value, inputs["Size"].default_value = "ag", 20
    fonts = Path(bpy.utils.system_resource("DATAFILES", path="fonts"))
    inputs["Font"].default_value = bpy.data.fonts.load(str(fonts / "Inter.woff2"))
    yield
    inputs["Font"].default_value = bpy.data.fonts.load(str(fonts / "DejaVuSansMono.woff2"))


@needs(4, 5)
def sharp_edges_and_attributes_of_edges(_):
    mesh = cube().data
    mesh.shade_smooth()
    mesh.edges[0].use_edge_sharp = True
    yield
    mesh.edges.foreach_set("use_edge_sharp", [True] * 10 + [False] * 2)
    mesh.update()
    for name in ("crease_edge", "wear"):
        yield
        mesh.materials.clear()
        shade(cube(), "Attribute", attribute_name=name)
        mesh.attributes.new(name, "FLOAT", "EDGE")
        yield
        mesh.attributes[name].data.foreach_set("value", [0.8] * 12)
        mesh.update()


@needs(4, 5)
def loose_edge_that_joins_islands(_):
    shade(cube(), "NewGeometry", "Random Per Island")
    corners = [(x, y, 0) for x in (-2, -1, 1, 2) for y in (-1, 1)]
    cube().data.clear_geometry()
    cube().data.from_pydata(corners, [], [(0, 2, 3, 1), (4, 6, 7, 5)])
    yield
    cube().data.edges.add(1)
    cube().data.edges[-1].vertices = 2, 4
    cube().data.update()
