"""Tests of variants and sets that run inside Blender; see `inside`."""

import json
import time
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import bpy
from artist import Layout, choose, module, panel, refused, saved_scene, submit

SLOT = "objects['Cube'].material_slots[0].material"


def right_click(owner, name):
    """Return the path that the menu offers for a property."""
    custom = SimpleNamespace(identifier=name, is_readonly=False, type="FLOAT")
    context = SimpleNamespace(
        button_pointer=owner, button_prop=owner.bl_rna.properties.get(name, custom),
        scene=bpy.context.scene, object=bpy.data.objects.get("Cube"),
    )  # fmt: skip
    return module("property_paths").clicked_path(context)


def edit(action, **arguments):
    assert bpy.ops.flamenco_p2p.edit_variant(action=action, **arguments) == {"FINISHED"}


def stored():
    return json.loads(bpy.data.texts["Farm Variants"].as_string())


def typed(**variants):
    text = bpy.data.texts.get("Farm Variants") or bpy.data.texts.new("Farm Variants")
    text.from_string(json.dumps(variants))


def newest_row():
    return module("session").session().watch.refresh().jobs[:1]


def submit_set(**arguments):
    """Return the jobs of the new set in their order."""
    submit(combinations=True, **arguments)
    jobs = newest_row()[0].members
    for job in jobs[1:]:
        module("session").session().client.delete_job(job.id)
    return jobs[::-1]


def test_a_right_click_adds_any_property_with_its_present_value():
    scene, layer, cube = bpy.context.scene, bpy.context.view_layer, bpy.data.objects["Cube"]
    socket = cube.active_material.node_tree.nodes["Principled BSDF"].inputs["Base Color"]
    socket.default_value, scene.cycles.samples, cube['a "b]'] = (1, 0, 0, 1), 7, 0.5
    edit("NEW", name="red")
    for owner, name in (
        (cube.active_material, "name"), (scene.world, "name"), (socket, "default_value"),
        (layer.layer_collection.children[0], "exclude"), (layer.cycles, "use_denoising"),
        (scene.render, "resolution_x"), (scene.cycles, "samples"), (cube, 'a "b]'),
        (cube, "parent"), (scene.display.shading, "light"),
    ):  # fmt: skip
        edit("SET", variant="red", path=right_click(owner, name))
    node = "materials['Material'].node_tree.nodes[\"Principled BSDF\"]"
    assert stored()["red"] == {
        SLOT: "materials['Material']",
        "scene.world": "worlds['World']",
        f'{node}.inputs["Base Color"].default_value': [1, 0, 0, 1],
        'scene.view_layers["ViewLayer"].layer_collection.children["Collection"].exclude': False,
        'scene.view_layers["ViewLayer"].cycles.use_denoising': True,
        "render.resolution_x": 1920,
        "cycles.samples": 7,
        'objects[\'Cube\']["a \\"b]"]': 0.5,
        "objects['Cube'].parent": "None",
        "display.shading.light": "STUDIO",
    }, stored()
    assert not right_click(bpy.context.preferences.view, "ui_scale")
    assert not right_click(scene.flamenco_p2p, "priority")
    saved_scene()
    assert submit(combinations=True).name == "shot · red"


def test_variants_keep_unused_materials_and_follow_new_names():
    cube = bpy.data.objects["Cube"]
    cube.active_material = bpy.data.materials.new("Red")
    edit("NEW", name="red", path=SLOT)
    cube.active_material = None
    bpy.ops.wm.open_mainfile(filepath=str(saved_scene()))
    bpy.data.objects["Cube"].name, bpy.data.materials["Red"].name = "Seat", "Röt"
    bpy.ops.wm.open_mainfile(filepath=str(saved_scene()))
    assert stored() == {"red": {'objects["Seat"].material_slots[0].material': 'materials["Röt"]'}}
    assert "Röt" in bpy.data.materials
    bpy.data.objects.remove(bpy.data.objects["Seat"])
    bpy.data.objects.new("Table", None)
    assert "“Seat” is not among the objects. There are: “Camera”" in refused(combinations=True)


def test_a_variant_stays_with_its_object_when_another_one_takes_the_name():
    path = "objects['Cube'].hide_render"
    edit("NEW", name="first", path=path)
    bpy.data.objects["Cube"].name = "Seat"
    bpy.data.objects["Light"].name = "Cube"
    edit("NEW", name="second", path=path)
    saved_scene()
    assert stored() == {"first": {'objects["Seat"].hide_render': False}, "second": {path: False}}


def drawn():
    module("combinations").draw(layout := Layout(), 300, bpy.context.scene)
    return layout.texts


def test_drawing_does_not_search_a_large_scene_for_each_camera_and_value():
    scene = bpy.context.scene
    for number in range(4000):
        camera = bpy.data.cameras[0] if number >= 3900 else None
        scene.collection.objects.link(bpy.data.objects.new(f"{number:04}", camera))
    typed(a={f"objects['{number}'].hide_render": True for number in range(3900, 4000)})
    began_s = time.thread_time()
    assert "3999" in drawn()
    drawn_s = time.thread_time()
    assert all("3999" in scene.objects for _ in range(400))
    assert drawn_s - began_s < time.thread_time() - drawn_s


def test_an_object_that_is_deleted_after_a_draft_is_missed_by_its_variant():
    scene = bpy.context.scene
    scene.collection.objects.link(counter := bpy.data.objects.new("Counter", None))
    saved_scene()
    typed(a={"objects['Counter'].hide_render": True})
    bpy.data.scenes.remove(scene.copy())
    scene.collection.objects.unlink(counter)
    assert "“Counter” is not among the objects" in refused(combinations=True)


def test_the_buttons_say_what_they_submit():
    typed(a={}, b={})
    assert panel().button("Render 2 Stills")["job_type"] == "render-image"
    bpy.context.scene.flamenco_p2p_set.draft = True
    choose("render-image")
    assert panel().button("Render 2 Draft Animations")["job_type"] == "simple-blender-render"
    choose("run-script")
    assert "Run the Script in 2 Jobs" in panel().texts


def test_without_variants_it_renders_what_the_panel_shows():
    typed(a={}, b={})
    saved_scene()
    panel()
    module("combinations").draw(layout := Layout(), 300, bpy.context.scene)
    [text] = (one for one in layout.texts if one.endswith("Without Variants"))
    job = submit(**layout.button(text))
    assert (job.settings["frames"], text) == ("1", "Render 1 Still Without Variants")
    assert "//render/shot/" in panel().texts
    assert "/render/shot/" in newest_row()[0].folder


def test_the_button_for_moved_files_renders_what_the_panel_shows():
    typed(a={}, b={})
    saved_scene()
    panel()
    bpy.context.scene.flamenco_p2p.paused = True
    bpy.ops.flamenco_p2p.use_moved_files()
    [row] = newest_row()
    for job in row.members or [row]:
        module("session").session().client.delete_job(job.id)
    assert [job.type for job in row.members] == ["render-image"] * 2


def test_an_unticked_variant_keeps_its_rows():
    typed(a={"cycles.samples": 3}, b={})
    panel()
    before = drawn()
    edit("TICK", variant="a")
    assert drawn() == before


def test_stills_of_a_new_scene_share_a_folder_and_those_of_an_old_one_do_not():
    typed(a={}, b={})
    bpy.ops.wm.open_mainfile(filepath=str(path := saved_scene()))
    arguments = panel().button("Render 2 Stills")
    del arguments["combinations"]
    first, second = (Path(job.settings["render_output_path"]) for job in submit_set(**arguments))
    assert (first.name, second) == ("a_######", first.with_name("b_######"))
    bpy.context.scene.flamenco_p2p_set.property_unset("one_folder")
    bpy.app.handlers.save_pre.remove(store := module("combinations").store_folders)
    bpy.ops.wm.save_mainfile()  # as an earlier add-on has
    bpy.app.handlers.save_pre.append(store)
    bpy.ops.wm.open_mainfile(filepath=str(path))
    assert panel().button("Render 2 Stills")["settings"] == "{}"


def test_a_colour_is_shown_as_a_swatch():
    colour_of, scene = module("property_paths").colour_of, bpy.context.scene
    assert colour_of("materials['Material'].diffuse_color", [2, 0.2, 0, 1], scene) == (255, 123, 0)
    assert not colour_of("objects['Cube'].location", [1, 0, 0], scene)


def test_a_set_that_lacks_jobs_says_so():
    typed(a={}, b={})
    saved_scene()
    submit_set()
    assert "1 job is missing: not submitted so far, or deleted." in str(panel().controls)


def test_a_wrong_combination_is_refused_before_the_first_job():
    saved_scene()
    before = [row.id for row in newest_row()]
    assert "Nothing is ticked" in refused(combinations=True)
    for values, message in (
        ({SLOT: "materials['Gold']"}, "“Gold” is not among the materials"),
        ({"cycles.smaples": 1}, "There is no property cycles.smaples"),
        ({"camera": "Top"}, "“Top” is not among"),
        ({"samples": "many"}, "The override samples cannot be “many”"),
    ):
        typed(good={}, bad=values)
        assert f"shot · bad: {message}" in refused(combinations=True)
    typed(**{str(number): {} for number in range(201)})
    assert "These are 201 combinations" in refused(combinations=True)
    assert [row.id for row in newest_row()] == before


def test_each_job_has_the_settings_of_its_variant_and_the_scene_stays_as_it_was():
    scene = bpy.context.scene
    scene.frame_end, scene.flamenco_p2p.output = 2, "SCENE"
    scene.keyframe_insert("gravity")
    typed(a={}, b={"scene.frame_end": 3, "render.image_settings.file_format": "JPEG"}, c={})
    edit("TICK", variant="c")
    edit("RENAME", variant="c", name="d")
    frames = saved_scene().parent / "frames"
    for name in ("a/0001.png", "b/0003.jpg"):
        (frames / name).parent.mkdir(parents=True)
        (frames / name).write_text("painted")
    assert f"2 files in {frames} would be replaced" in refused(combinations=True)
    keys = ("scene", "frames", "format", "render_output_path")
    assert [[job.settings[key] for key in keys] for job in submit_set(replace=True)] == [
        ["Scene", "1-2", "PNG", "{outputs}/a/####"],
        ["Scene", "1-3", "JPEG", "{outputs}/b/####"],
    ]
    assert (bpy.data.scenes.keys(), len(bpy.data.actions)) == (["Scene"], 1)
    assert (scene.frame_end, scene.render.image_settings.color_mode) == (2, "RGBA")


def test_ticked_scenes_are_drafted_with_their_own_layers_and_frames():
    scene = bpy.context.scene
    saved_scene()
    other = scene.copy()
    other.name, other.frame_end, scene.frame_end = "Zoo", 3, 2
    for one in (scene, other, other.view_layers.new("Fog")):
        one.flamenco_p2p_ticked = True
    scene.flamenco_p2p_set.draft = True
    assert "Blender does not save this scene" in refused(combinations=True)
    other.use_fake_user = True
    assert module("combinations").count(scene) == 2
    assert [(job.name, job.settings["frames"]) for job in submit_set()] == [
        ("shot · Scene · Draft", "1-2"),
        ("shot · Zoo · Fog · Draft", "1-3"),
    ]
    other.camera = None
    assert "Zoo · Fog · Draft: The scene “Zoo” has no camera." in refused(combinations=True)
    other.camera, other.world = scene.camera, scene.world.copy()
    tree = other.world.node_tree
    sky = tree.nodes.new("ShaderNodeTexEnvironment")
    tree.links.new(sky.outputs[0], tree.nodes["Background"].inputs[0])
    sky.image = bpy.data.images.new("sky", 1, 1)
    sky.image.source, sky.image.filepath = "FILE", "//sky.png"  # noticed after the first job
    before = newest_row()[0].id
    assert "sky.png" in refused(combinations=True, paused=True)
    assert newest_row()[0].id == before


def test_the_buttons_of_a_set_take_all_its_jobs():
    typed(a={}, b={})
    bpy.context.scene.frame_end = 1
    saved_scene()
    submit(combinations=True)
    bpy.ops.flamenco_p2p.change_job(job=newest_row()[0].id, wish="cancel-requested")
    module("session").session().calls.pop()[0].wait()
    assert [job.status for job in newest_row()[0].members] == ["canceled"] * 2


def test_of_a_folder_only_changed_files_are_submitted_and_broken_ones_are_listed():
    scene = bpy.context.scene
    scene.frame_end, scene.flamenco_p2p.paused = 1, True
    folder = saved_scene("old.blend").parent
    submit()
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "new.blend"))
    (folder / "broken.blend").write_text("no scene")
    scene.flamenco_p2p_conditions.max_machines = 3
    with suppress(RuntimeError):  # it reports the problems
        bpy.ops.flamenco_p2p.submit_files(directory=str(folder), changed=True)
    current = module("session").session()
    assert [one.partition(":")[0] for one in current.file_problems] == ["broken"]
    assert current.files_summary.endswith("Submitted 1 job."), current.files_summary
    assert [(job.name, job.status) for job in newest_row()] == [("new", "paused")]
    job = current.client._json("GET", f"/api/v3/jobs/{newest_row()[0].id}")
    assert job["conditions"]["max_machines"] == 3


def test_an_input_of_geometry_nodes_is_found_by_its_path_from_before_blender_5_2():
    tree = bpy.data.node_groups.new("Grown", "GeometryNodeTree")
    if hasattr(tree, "interface"):
        size = tree.interface.new_socket("Size", socket_type="NodeSocketVector")
    else:
        size = tree.inputs.new("NodeSocketVector", "Size")
    size.default_value = 1, 2, 3
    bpy.data.objects["Cube"].modifiers.new("Nodes", "NODES").node_group = tree
    path = f'objects["Cube"].modifiers["Nodes"]["{size.identifier}"]'
    paths, scene = module("property_paths"), bpy.context.scene
    assert paths.present_value(path, scene) == [1, 2, 3]
    assert paths.present_value(f"{path}[1]", scene) == 2
