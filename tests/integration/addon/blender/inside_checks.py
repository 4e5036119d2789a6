"""Tests of the checks before submitting that run inside Blender; see `inside`."""

from types import SimpleNamespace

import _cycles
import bpy
from artist import choose, findings, fix, module, saved_scene, until


def test_the_default_scene_only_has_to_be_saved():
    assert [*findings()] == ["This file was never saved"]
    saved_scene()
    assert not findings()


def test_a_video_format_is_no_problem():
    saved_scene()
    images = bpy.context.scene.render.image_settings
    if hasattr(images, "media_type"):
        images.media_type = "VIDEO"
    images.file_format = "FFMPEG"
    assert not findings()


def test_the_buttons_fix_the_problems():
    saved_scene()
    scene = bpy.context.scene
    scene.camera = None
    painted = bpy.data.images.new("painted", 4, 4)
    painted.pixels[0] = 0.5
    painted.update()
    cube = bpy.data.objects["Cube"]
    cube.modifiers.new("Cloth", "CLOTH")
    found = findings()
    assert len(found) == 3, [*found]
    for finding in found.values():
        fix(finding)
    assert scene.camera is not None
    assert painted.packed_file is not None
    assert [one.name for one in bpy.context.selected_objects] == ["Cube"]
    assert [*findings()] == ["A simulation is not baked"]


def test_the_optix_denoiser_is_replaced_by_one_click_if_blender_has_the_other_one():
    saved_scene()
    scene = bpy.context.scene
    scene.render.engine, scene.cycles.use_denoising, scene.cycles["denoiser"] = "CYCLES", True, 2
    (finding,) = findings().values()
    assert finding.button == "Use OpenImageDenoise"
    mend = module("checks").FLAMENCO_P2P_OT_mend
    assert "no card" in mend.description(bpy.context, SimpleNamespace(**finding.arguments))
    is_done = bpy.ops.flamenco_p2p.mend(**finding.arguments) == {"FINISHED"}
    assert is_done == (not findings()) == _cycles.with_openimagedenoise


def test_a_warning_goes_after_a_bake_of_which_no_handler_tells():
    saved_scene()
    scene, checks = bpy.context.scene, module("checks").Checks()
    bpy.data.objects["Cube"].modifiers.new("Cloth", "CLOTH").point_cache.frame_end = 2
    until(lambda: checks.run_slice(scene) and checks.findings)
    bpy.ops.ptcache.bake_all(bake=True)
    until(lambda: checks.run_slice(scene) and not checks.findings, within_s=20)


def test_warnings_are_whole_sentences_at_any_width():
    """Measured with Blender's own font."""
    import blf

    blf.size(0, 11, *((72,) if bpy.app.version < (4, 0) else ()))
    text = module("widgets")
    saved_scene()
    bpy.context.scene.camera = None
    bpy.data.objects["Cube"].modifiers.new("Cloth", "CLOTH")
    sentences = [*findings(), "“a_very_long_name_of_a_texture_without_spaces.png” is missing."]
    assert len(sentences) == 3
    for sentence in sentences:
        for width in range(200, 700, 50):
            lines = text.wrap(sentence, width)
            assert "".join(lines).replace(" ", "") == sentence.replace(" ", "")
            for line in lines:
                assert blf.dimensions(0, line)[0] <= width - text.MARGINS - text.ICON, line


def test_labels_of_settings_fit_into_the_properties_at_their_usual_width():
    import blf

    choose("simple-blender-render")
    job_type = module("session").session().watch.view.job_type("simple-blender-render")
    labels = [one.label for one in job_type.settings if one.shown]
    assert len(labels) > 3
    blf.size(0, 11, *((72,) if bpy.app.version < (4, 0) else ()))
    room = (333 - module("widgets").MARGINS) * module("job_settings").SHARE_OF_LABELS
    for label in labels:
        assert blf.dimensions(0, label)[0] < room, label


def test_a_scene_needs_a_camera_only_if_it_is_rendered():
    saved_scene()
    scene = bpy.context.scene
    camera, scene.camera = scene.camera, None
    scene.view_layers[0].use = False
    found = findings()
    assert [*found] == ["The scene “Scene” has no camera", "No view layer is rendered"]
    fix(found["No view layer is rendered"])
    scene.timeline_markers.new("cut", frame=1).camera = camera
    assert not findings()
    scene.timeline_markers.clear()
    scene.camera = None  # the marker may have set it
    editor = scene.sequence_editor_create()
    strips = editor.strips if hasattr(editor, "strips") else editor.sequences
    shown = strips.new_scene("shown", bpy.data.scenes.new("other"), 1, 1)
    assert not findings()
    shown.mute = True
    assert [*findings()] == ["The scene “Scene” has no camera"]


def test_scenes_used_by_the_compositor_need_cameras():
    saved_scene()
    scene = bpy.context.scene
    scene.camera = None
    if hasattr(scene, "compositing_node_group"):
        tree = scene.compositing_node_group = bpy.data.node_groups.new("c", "CompositorNodeTree")
    else:
        scene.use_nodes = True
        tree = scene.node_tree
        tree.nodes.clear()
    tree.nodes.new("CompositorNodeGroup")
    assert not findings()
    layers = tree.nodes.new("CompositorNodeRLayers")
    assert [*findings()] == ["The scene “Scene” has no camera"]
    layers.scene = bpy.data.scenes.new("other")
    assert [*findings()] == ["The scene “other” has no camera"]


def test_only_rendered_simulations_have_to_be_baked():
    saved_scene()
    cube = bpy.data.objects["Cube"]
    cloth = cube.modifiers.new("Cloth", "CLOTH")
    assert findings()
    cloth.show_render = False
    assert not findings()
    cloth.show_render, cube.hide_render = True, True
    assert not findings()


def test_dynamic_paint_has_to_be_baked_but_passive_bodies_do_not():
    saved_scene()
    bpy.ops.rigidbody.object_add(type="PASSIVE")
    assert not findings()
    bpy.context.object.modifiers.new("Paint", "DYNAMIC_PAINT")
    bpy.ops.dpaint.type_toggle(type="CANVAS")
    assert [*findings()] == ["A simulation is not baked"]
    bpy.context.object.rigid_body.type = "ACTIVE"
    assert "The rigid bodies are not baked" in findings()


def report_after_saving():
    """Save the scene, and return the node's report once it names an unbaked simulation."""
    saved_scene()
    choose("simple-blender-render")
    report = module("saved_file").saved_file
    until(lambda: report.update() and any(problem.kind == "unbaked" for problem in report.problems))
    return report


def test_a_simulation_that_only_the_node_finds_is_shown():
    cube = bpy.data.objects["Cube"]
    cloth = cube.copy()
    cloth.hide_render = True
    bpy.context.collection.objects.link(cloth)
    cloth.modifiers.new("Cloth", "CLOTH")
    cube.modifiers.new("Follow", "SHRINKWRAP").target = cloth
    report = report_after_saving()
    assert not findings()
    (finding,) = report.findings()
    assert f"“{cloth.name}” is not baked" in finding.sentence
    choose("bake-then-render")
    assert not report.findings()


def test_the_nodes_report_neither_repeats_a_warning_nor_outlasts_its_bake():
    bpy.data.objects["Cube"].modifiers.new("Cloth", "CLOTH").point_cache.frame_end = 2
    report = report_after_saving()
    checks = module("checks").checks
    until(lambda: checks.run_slice(bpy.context.scene) or checks.findings)
    report.update()
    assert not report.findings()
    bpy.ops.ptcache.bake_all(bake=True)
    until(lambda: checks.run_slice(bpy.context.scene) and not checks.findings, within_s=20)
    report.update()
    assert not report.findings()
