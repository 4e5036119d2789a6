"""Tests of a job's settings and frames that run inside Blender; see `inside`."""

import bpy
from artist import EVERY, choose, refused, saved_scene, submit


def test_each_kind_of_setting_has_a_matching_property():
    settings = choose(EVERY)
    values = [getattr(settings, key) for key in ("text", "whole", "yes_or_no", "colour", "folder")]
    assert values == ["as it comes", 3, True, "green", ""]
    assert abs(settings.part - 0.5) < 1e-6
    settings.whole, settings.part = 99, 99
    assert (settings.whole, settings.part) == (9, 1)
    kinds = {key: settings.bl_rna.properties[key].subtype for key in ("folder", "file")}
    assert kinds == {"folder": "DIR_PATH", "file": "FILE_PATH"}
    assert settings.bl_rna.properties["yes_or_no"].name == "Do It"
    assert not hasattr(settings, "of_the_scene")
    assert settings.begins_with_the_scene == 250


def test_values_come_from_the_artist_the_scene_and_the_job_type():
    saved_scene()
    settings = choose(EVERY)
    settings.text, settings.colour = "mine", "blue"
    bpy.context.scene.frame_end = 48
    job = submit(job_name="shot 7")
    assert job.name == "shot 7"
    expected = {
        "text": "mine",
        "colour": "blue",
        "follows": "1-48",
        "read_only": "mine!shot 7",
        "of_the_scene": "Scene",
        "never_seen": 7,
        "begins_with_the_scene": 250,
    }
    assert {key: job.settings[key] for key in expected} == expected


def test_a_linked_setting_can_be_set_by_hand():
    saved_scene()
    settings = choose(EVERY)
    settings.autoeval_follows, settings.follows = False, "7"
    assert submit().settings["follows"] == "7"


def test_settings_are_kept_after_refresh_and_in_the_file():
    settings = choose(EVERY)
    settings.text, settings.colour = "kept", "blue"
    bpy.context.scene.flamenco_p2p.priority = 70
    path = saved_scene()
    bpy.ops.flamenco_p2p.refresh()
    bpy.ops.wm.read_homefile(use_empty=True)
    bpy.ops.wm.open_mainfile(filepath=str(path))
    bpy.ops.flamenco_p2p.refresh()
    scene = bpy.context.scene
    assert (scene.flamenco_p2p.job_type, scene.flamenco_p2p.priority) == (EVERY, 70)
    assert scene.flamenco_p2p_settings.text == "kept"
    assert scene.flamenco_p2p_settings.colour == "blue"


def test_a_missing_job_type_stays_chosen_and_is_named_in_the_error():
    saved_scene()
    choose(EVERY)
    bpy.context.scene.flamenco_p2p.job_type = "long-gone"
    assert bpy.context.scene.flamenco_p2p.job_type_menu == "long-gone"
    assert "long-gone" in refused()


def test_the_error_of_an_expression_names_its_setting():
    saved_scene()
    assert "“Broken”" in refused(job_type="wrong-expression")


def test_settings_can_be_given_as_json():
    saved_scene()
    choose(EVERY)
    job = submit(settings='{"text": "from a script"}', priority=3, comment="hello")
    assert job.settings["text"] == "from a script"
    assert "JSON" in refused(settings="{")


def test_frames_are_chosen_from_markers_keyframes_and_the_preview_range():
    scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
    settings = choose("simple-blender-render")
    for frame in (10, 20, 21, 22):
        scene.timeline_markers.new(f"F_{frame}", frame=frame)
        cube.keyframe_insert("location", frame=frame + 100)
    for source, frames in (("MARKERS", "10, 20-22"), ("KEYS", "110, 120-122")):
        bpy.ops.flamenco_p2p.choose_frames(source=source)
        assert settings.frames == frames, settings.frames
        assert not settings.autoeval_frames
    cube.shape_key_add().keyframe_insert("value", frame=130)
    bpy.ops.flamenco_p2p.choose_frames(source="KEYS")
    assert settings.frames == "110, 120-122, 130"
    scene.use_preview_range, scene.frame_preview_start, scene.frame_preview_end = True, 5, 7
    bpy.ops.flamenco_p2p.choose_frames(source="PREVIEW")
    assert settings.frames == "5-7"
    bpy.ops.flamenco_p2p.choose_frames(source="SCENE")
    assert settings.autoeval_frames
    scene.frame_end, scene.frame_step = 10, 3
    bpy.ops.flamenco_p2p.choose_frames(source="ALL")
    assert settings.frames == "1-10"
    bpy.ops.flamenco_p2p.choose_frames(source="STEP")
    assert settings.frames == "1-10x3"
    settings.frames = "1\u20134; 7"
    saved_scene()
    assert submit().settings["frames"] == "1-4,7"
    bpy.ops.flamenco_p2p.choose_frames(source="SCENE")
    assert submit().settings["frames"] == "1-10x3"
    settings = choose("render-image")
    bpy.ops.flamenco_p2p.choose_frames(source="SCENE")
    assert (settings.frames, settings.autoeval_frames) == ("1-10x3", False)
