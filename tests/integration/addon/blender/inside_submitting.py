"""Tests of submitting that run inside Blender; see `inside`."""

import sys
from pathlib import Path

import addon_utils
import bpy
from artist import EVERY, choose, module, refused, saved_scene, submit, until


def test_a_file_that_was_never_saved_is_refused():
    assert "never saved" in refused()


def test_changes_by_a_script_are_saved_before_submitting():
    path = saved_scene()
    choose(EVERY)
    bpy.context.scene.frame_end = 12
    submit()
    bpy.ops.wm.open_mainfile(filepath=str(path))
    assert bpy.context.scene.frame_end == 12


def test_a_read_only_file_is_submitted_only_without_changes():
    choose(EVERY)
    path = saved_scene()
    path.chmod(0o444)
    submit()
    bpy.ops.object.empty_add()
    bpy.ops.ed.undo_push()
    if bpy.app.binary_path:  # Blender as a Python module does not track changes
        assert "read-only" in refused()


def test_a_canceled_submission_creates_no_job():
    choose(EVERY)
    saved_scene("canceled.blend")
    current = module("session").session()
    start_submission = current.start_submission

    def start_and_cancel(name, work):
        start_submission(name, lambda reporter: reporter.stop_requested.wait(60) and work(reporter))
        bpy.ops.flamenco_p2p.stop_submitting()

    current.start_submission = start_and_cancel
    try:
        assert "Canceled" in refused()
    finally:
        del current.start_submission
    assert "canceled" not in [job.name for job in current.watch.refresh().jobs]


def test_paths_may_contain_any_letters():
    path = saved_scene("Żółw 漢字 #1.blend")
    choose(EVERY)
    assert submit().name == path.stem


def test_a_missing_file_is_refused_unless_allowed():
    image = bpy.data.images.new("wood", 8, 8)
    image.source, image.filepath = "FILE", "//nowhere.png"
    nodes = bpy.data.objects["Cube"].active_material.node_tree
    texture = nodes.nodes.new("ShaderNodeTexImage")
    texture.image = image
    nodes.links.new(texture.outputs["Color"], nodes.nodes["Principled BSDF"].inputs["Base Color"])
    path = saved_scene()
    choose(EVERY)
    assert "nowhere.png" in refused()
    job = submit(missing_ok=True)
    client = module("session").session().client
    known = client.preflight(str(path))
    assert [one.kind for one in known.problems if one.blocks] == ["missing"]
    (warning,) = client._json("GET", f"/api/p2p/v1/jobs/{job.id}")["warnings"]
    assert "nowhere.png” is missing" in warning

    report = module("saved_file").saved_file
    until(lambda: report.update() and report.blocked)
    bpy.data.images.new("found", 8, 8).save_render(str(path.with_name("nowhere.png")))
    until(lambda: report.update() and not report.blocked)  # without saving the scene again


def test_drivers_with_functions_of_blender_need_no_addon():
    cube = bpy.data.objects["Cube"]
    cube.driver_add("location", 0).driver.expression = "sin(frame) + clamp(frame) + noise.random()"
    assert module("saved_file").current_profile()["addons"] == []


def test_an_addon_that_the_scene_uses_is_copied_if_the_artist_agrees():
    addons = Path(bpy.utils.user_resource("SCRIPTS", path="addons", create=True))
    addons.joinpath("wavy.py").write_text(
        "import bpy\n"
        "bl_info = {'name': 'Wavy', 'blender': (3, 0, 0), 'category': 'Object'}\n"
        "def unregister(): del bpy.app.driver_namespace['wave']\n"
        "def wave(x): return x / 2\n"
        "def register(): bpy.app.driver_namespace['wave'] = wave\n"
    )
    sys.path.append(str(addons))
    addon_utils.enable("wavy")
    cube = bpy.data.objects["Cube"]
    cube.driver_add("location", 0).driver.expression = "wave(frame)"
    path = saved_scene()
    choose("simple-blender-render")
    client, profile = module("session").session().client, module("saved_file")
    (problem,) = client.preflight(str(path), profile.current_profile()).problems
    assert "drivers of “Cube” call it" in problem.sentence
    details = "/api/p2p/v1/jobs/{}"
    assert client._json("GET", details.format(submit().id))["warnings"] == [problem.sentence]
    bpy.ops.flamenco_p2p.copy_addon(path=problem.path)
    assert not client.preflight(str(path), profile.current_profile()).problems
    job = client._json("GET", details.format(submit().id))
    addon_utils.disable("wavy")
    assert "warnings" not in job


ENGINE_AND_NODES = """
import bpy
bl_info = {"name": "Toon", "blender": (3, 0, 0), "category": "Render"}
class Engine(bpy.types.RenderEngine):
    bl_idname = bl_label = "TOON"
class Tree(bpy.types.NodeTree):
    bl_idname = bl_label = "ToonTree"
    bl_icon = "NODETREE"
register, unregister = bpy.utils.register_classes_factory((Engine, Tree))
"""


def test_nobody_is_told_to_install_an_addon_that_is_copied():
    addons = Path(bpy.utils.user_resource("SCRIPTS", path="toon_addons", create=True))
    addons.joinpath("toon.py").write_text(ENGINE_AND_NODES)
    sys.path.append(str(addons))
    addon_utils.enable("toon")
    scene, tree = bpy.context.scene, bpy.data.node_groups.new("Lines", "ToonTree")
    scene.render.engine = "TOON"
    path = saved_scene()
    choose(EVERY)
    client, checks = module("session").session().client, module("checks")

    def advice():
        report = client.preflight(str(path), module("saved_file").current_profile())
        live = [*checks._check_engine(scene), *checks._check_nodes(scene)]
        return sorted(one.kind for one in report.problems), len(live)

    try:
        assert advice() == (["addon", "engine"], 2)
        bpy.ops.flamenco_p2p.copy_addon(path=str(addons / "toon.py"))
        assert advice() == ([], 0)
    finally:
        scene.render.engine = "CYCLES"
        bpy.data.node_groups.remove(tree)
        addon_utils.disable("toon")


def test_a_folder_that_a_remark_names_can_be_chosen_in_the_options():
    (folder := saved_scene().parent / "labels").mkdir()
    (folder / "de.txt").write_text("-")
    choose("simple-blender-render")
    bpy.context.scene.flamenco_p2p.also_copy = "//labels/"
    job = module("session").session().client._json("GET", f"/api/p2p/v1/jobs/{submit().id}")
    assert job["storage"]["files"]["files"] == 2


def test_a_large_folder_into_which_nodes_build_paths_is_copied_if_the_artist_agrees():
    group = bpy.data.node_groups.new("reads", "GeometryNodeTree")
    group.nodes.new("FunctionNodeInputString").string = "//many/"
    bpy.data.objects["Cube"].modifiers.new("nodes", "NODES").node_group = group
    path = saved_scene()
    many = path.parent / "many"
    many.mkdir()
    for number in range(1001):
        (many / f"{number}.txt").write_text("-")
    choose("simple-blender-render")
    client = module("session").session().client
    (problem,) = client.preflight(str(path)).problems
    assert (problem.kind, problem.path) == ("folder", str(many))
    bpy.ops.flamenco_p2p.copy_folder(path=problem.path)
    found = client.preflight(str(path), {}, module("saved_file").whole_folders())
    assert (found.files, found.problems) == (1002, ())
    job = client._json("GET", f"/api/p2p/v1/jobs/{submit().id}")
    assert "warnings" not in job


def test_a_job_can_start_with_test_frames():
    saved_scene()
    choose("simple-blender-render")
    bpy.context.scene.frame_end = 100
    job = submit(test=True)
    assert (job.settings["frames"], job.settings["test_percentage"]) == ("1-100", 25)


def test_processors_may_render_a_scene_for_gpus_if_the_artist_allows_it():
    scene = bpy.context.scene
    scene.render.engine, scene.cycles.device = "CYCLES", "GPU"
    saved_scene()
    client = module("session").session().client
    for allowed, device in ((False, {"gpu": True}), (True, {"gpu": True, "cpu_allowed": True})):
        scene.flamenco_p2p.allow_cpu = allowed
        job = submit()
        found = client._json("GET", f"/api/v3/jobs/{job.id}")["device"]
        assert found | device == found
        assert found.get("cpu_allowed", False) is allowed


def test_frames_arrive_in_the_folder_of_the_scene():
    scene = bpy.context.scene
    render = scene.render
    render.resolution_x = render.resolution_y = 64
    render.engine = "CYCLES"
    scene.cycles.samples = 1
    scene.cycles.use_denoising = False
    render.image_settings.file_format = "PNG"
    render.filepath = "//render/shot_"
    folder = saved_scene().parent
    choose("simple-blender-render")
    bpy.ops.flamenco_p2p.choose_frames(source="CURRENT")
    assert scene.flamenco_p2p_settings.frames == "1"
    submit(paused=False)
    until((folder / "render" / "shot_0001.png").exists, within_s=240)


def test_a_job_waits_for_the_one_that_is_chosen():
    choose(EVERY)
    saved_scene()
    first = submit()
    current = module("session").session()
    current.watch.refresh()
    chosen = bpy.context.scene.flamenco_p2p_conditions
    chosen.after_menu, chosen.not_before = first.id, "tonight"
    assert "not a time like 9:00" in refused()
    chosen.not_before = ""
    second = submit(paused=False)
    assert second.cause.details.startswith(f"It waits for “{first.name} v{second.version - 1}”.")


def test_a_file_that_cannot_be_packed_does_not_stop_the_saving():
    saved_scene("packing.blend")
    image = bpy.data.images.new("gone", 1, 1)
    image.source, image.filepath, image.use_fake_user = "FILE", "//gone.png", True
    bpy.data.use_autopack = True
    module("submitting").save()
    bpy.ops.wm.revert_mainfile()
    assert "gone" in bpy.data.images


def test_a_moved_file_of_a_library_is_to_be_mended_there():
    library = saved_scene("library.blend")
    (library.parent / "wood.png").write_bytes(b"\x89PNG")
    tree = bpy.data.materials["Material"].node_tree
    texture = tree.nodes.new("ShaderNodeTexImage")
    tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
    texture.image = image = bpy.data.images.new("wood", 1, 1)
    image.source, image.filepath = "FILE", "//before/wood.png"
    bpy.ops.wm.save_mainfile()
    shot = str(library.with_name("shot.blend"))
    bpy.ops.wm.save_as_mainfile(filepath=shot)
    bpy.data.images.remove(image)
    with bpy.data.libraries.load(str(library), link=True) as (_, linked):
        linked.materials = ["Material"]
    bpy.data.objects["Cube"].data.materials[0] = linked.materials[0]
    bpy.ops.wm.save_mainfile()
    bpy.ops.flamenco_p2p.refresh()
    (problem,) = (
        one for one in module("session").session().client.preflight(shot).problems if one.blocks
    )
    assert "library.blend" in problem.sentence
    assert not problem.found_at
    finding = module("saved_file")._finding(problem)
    assert not finding.button
    assert "open “library.blend”" in finding.details


def test_an_addon_that_comes_with_blender_counts_if_it_moves_things_between_frames():
    bundled = ["sun_position"] if bpy.app.version < (4, 2) else []
    for name in (*bundled, "rigify"):
        addon_utils.enable(name, default_set=True)
    if bundled:
        bpy.context.scene.sun_pos_properties.time = 7
    used = [one["module"] for one in module("saved_file").current_profile()["addons"]]
    for name in (*bundled, "rigify"):
        addon_utils.disable(name, default_set=True)
    assert used == bundled


def test_only_the_moved_files_that_were_named_are_used():
    folder = saved_scene().parent
    tree = bpy.data.materials["Material"].node_tree
    paths = {"rough": "//rough.png", "skin": "//skin.png", "wood": "C:\\old\\wood.png"}
    paths |= {"bare": "old/bare.png", "shared": "\\\\nas\\maps\\shared.png"}
    socket = tree.nodes["Principled BSDF"].inputs[0]
    for name, path in paths.items():
        texture, mix = tree.nodes.new("ShaderNodeTexImage"), tree.nodes.new("ShaderNodeMixRGB")
        for link in socket.links:
            tree.links.new(link.from_socket, mix.inputs[2])
        tree.links.new(texture.outputs[0], mix.inputs[1])
        tree.links.new(mix.outputs[0], socket)
        texture.image = image = bpy.data.images.new(name, 1, 1)
        image.source, image.filepath = "FILE", path
    editor = bpy.context.scene.sequence_editor_create()
    strips = editor.strips if hasattr(editor, "strips") else editor.sequences
    strip = strips.new_image("title", "//title.png", 1, 1)
    for name in (
        "rough",
        ".old/rough",
        "final/skin",
        "old/skin",
        "wood",
        "title",
        "bare",
        "shared",
    ):
        (file := folder / "maps" / f"{name}.png").parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(b"\x89PNG" * len(name))
    bpy.context.scene.render.use_sequencer = False
    problems = _problems_after_saving()
    bpy.context.scene.render.use_sequencer = True
    problems += _problems_after_saving()
    module("moved_files").point_to({one.path: one.found_at for one in problems if one.found_at})
    now = {name: bpy.data.images[name].filepath.replace("\\", "/") for name in paths}
    moved = {one: (folder / f"maps/{one}.png").as_posix() for one in ("wood", "bare", "shared")}
    assert now == {"rough": "//maps/rough.png", "skin": "//skin.png", **moved}
    assert strip.directory.replace("\\", "/") == "//maps/"


def test_the_button_of_an_old_popup_does_not_change_a_job_that_needs_no_remedy():
    saved_scene()
    choose(EVERY)
    job = submit().id
    bpy.ops.flamenco_p2p.refresh()
    assert bpy.ops.flamenco_p2p.change_job(job=job, wish="requeueing", is_remedy=True) == {
        "CANCELLED"
    }


def _problems_after_saving():
    bpy.ops.wm.save_mainfile()
    bpy.ops.flamenco_p2p.refresh()
    return module("session").session().client.preflight(bpy.data.filepath).problems
