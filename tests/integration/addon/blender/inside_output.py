"""Tests of where frames are saved that run inside Blender; see `inside`."""

import sys
from contextlib import suppress
from pathlib import Path

import bpy
from artist import choose, module, refused, saved_scene, submit, until

sys.path.append(str(Path(__file__).parents[3] / "support/projects"))
from in_blender import add_compositor, add_file_output

FRAMES = "simple-blender-render"


def output_of(job):
    """Return the path of a job's frames on this machine."""
    client = module("session").session().client
    folder = str(client.files(job.id)["folder"])
    return job.settings["render_output_path"].replace("{outputs}", folder)


def render_to(path):
    """Save a scene with this output; return the folder of its file."""
    scene = bpy.context.scene
    scene.render.filepath, scene.frame_end = path, 3
    scene.render.image_settings.file_format = "PNG"
    choose(FRAMES)
    return saved_scene().parent


def test_frames_lie_where_render_animation_saves_them():
    folder = render_to("//render/shot_")
    for path, expected in (
        ("//render/shot_", folder / "render/shot_####"),
        ("//", folder / "####"),
        (f"{folder}/v##/a_######_b", folder / "v##/a_######_b"),
    ):
        bpy.context.scene.render.filepath = path
        assert output_of(submit()) == str(expected)


def test_passes_lie_where_render_animation_saves_them_and_others_are_named():
    folder = render_to("//render/shot_")
    tree, picture = add_compositor(bpy.context.scene)
    add_file_output(tree, picture, "//passes/", "depth_")
    add_file_output(tree, picture, "//layers/", "all", "shot_##_")
    add_file_output(tree, picture, "/elsewhere/", "mist")
    for name in ("passes/depth_0002.png", "layers/shot_03_.exr"):
        (folder / name).parent.mkdir()
        (folder / name).write_text("rendered in Blender")
    assert f"2 files in {folder} would be replaced" in refused()
    job = submit(replace=True)
    assert output_of(job) == str(folder / "render/shot_####")
    assert job.settings["render_output_path"] == "{outputs}/render/shot_####"
    scene, values = bpy.context.scene, module("job_settings")
    values.update_shown(scene)
    assert values.shown_value(scene, values.DISTANT_PASSES) == "/elsewhere/"


def test_an_unknown_variable_leaves_the_panel_working_and_is_refused_with_a_remedy():
    folder = render_to("//{shot}/")
    scene, values = bpy.context.scene, module("job_settings")
    values.update_shown(scene)
    assert "{shot}" in values.shown_value(scene, values.OUTPUT)
    if bpy.app.version < (4, 5):  # braces are text
        assert output_of(submit()) == str(folder / "{shot}/####")
    else:
        assert "'{shot}'. Correct the path in Blender." in refused()


def test_a_video_lies_where_render_animation_saves_it():
    folder = render_to("//film/shot_")
    images = bpy.context.scene.render.image_settings
    if hasattr(images, "media_type"):
        images.media_type = "VIDEO"
    images.file_format = "FFMPEG"
    job = submit()
    assert output_of(job) == str(folder / "film/shot_0001-0003 (farm frames)/######")
    assert job.settings["video_folder"] == "{outputs}"


def test_the_shown_path_of_stereo_frames_has_the_suffix_of_a_view():
    folder, scene = render_to("//shot_"), bpy.context.scene
    scene.render.use_multiview = True
    output = module("job_request").request_for(scene).output
    assert output.shown_path == str(folder / "shot_####_L.png")


def test_each_job_gets_a_new_folder_if_the_artist_prefers_that():
    folder = render_to("//render/shot_")
    bpy.context.scene.flamenco_p2p.output = "NEW"
    assert output_of(submit()).startswith(str(folder / "render" / "shot"))
    assert bpy.data.scenes.new("next").flamenco_p2p.output == "NEW"  # it is remembered
    bpy.context.scene.flamenco_p2p.output = "SCENE"
    assert output_of(submit()) == str(folder / "render/shot_####")


def test_with_blenders_default_output_clicks_get_a_new_folder_and_scripts_do_not():
    folder, scene = render_to("//"), bpy.context.scene
    scene.render.filepath = "/tmp/"
    clicked = module("job_request").request_for(scene)
    assert clicked.settings["render_output_path"].startswith(str(folder / "render" / "shot"))
    scene.render.filepath = "//tmp/"  # no job of a test may save to the real one
    module("scene_properties").DEFAULT_OUTPUTS += ("//tmp",)
    assert output_of(submit()) == str(folder / "tmp/####")
    assert scene.flamenco_p2p.output == "NEW"
    scene.flamenco_p2p.output = "SCENE"
    assert module("job_request").request_for(scene).output.shown_path == f"{folder}/tmp/####.png"


def test_the_destination_of_a_new_choice_is_known_at_once_for_the_popover():
    folder, scene, values = render_to("//shot_"), bpy.context.scene, module("job_settings")
    for choice, path in (("NEW", f"{folder}/render/shot/"), ("SCENE", f"{folder}/shot_####.png")):
        scene.flamenco_p2p.output = choice
        assert values.shown_value(scene, values.OUTPUT) == path


def test_a_folder_for_new_folders_that_was_chosen_before_still_counts():
    folder = render_to("//render/shot_")
    bpy.context.scene.flamenco_p2p_settings.render_output_root = "//elsewhere"
    assert bpy.context.scene.flamenco_p2p.output == "NEW"
    assert output_of(submit()).startswith(str(folder / "elsewhere" / "shot"))
    bpy.context.scene.flamenco_p2p_settings.render_output_root = ""
    job = submit(settings=f'{{"render_output_root": "{folder.as_posix()}/by script"}}')
    assert output_of(job).startswith(f"{folder.as_posix()}/by script/shot")


def test_without_overwrite_only_missing_frames_are_rendered():
    folder = render_to("//shot_")
    bpy.context.scene.render.use_overwrite = False
    (folder / "shot_0002.png").touch()  # a placeholder, as Blender makes
    frames = submit().settings["frames"]
    assert frames.replace(" ", "") == "1,3", frames
    assert module("session").session().warning.startswith("“shot_0002.png” was empty")
    for number in (1, 2, 3):
        (folder / f"shot_000{number}.png").write_text("rendered")
    assert "All frames were there already" in refused()


def test_a_submission_says_that_it_lacks_unsaved_paint():
    render_to("//shot_")
    painted = bpy.data.images.new("skin", 4, 4)
    painted.use_fake_user, painted.pixels[0] = True, 0.5
    submit()
    assert "without the unsaved changes of “skin”" in module("session").session().warning


def test_what_a_submission_said_goes_with_its_output_and_its_job_with_its_file():
    render_to("//shot_")
    current, forget = module("session").session(), module("timer").forget_outdated_messages
    assert submit().id == current.job_of_file
    current.submission_error = error = ValueError("Nothing can be saved there.")
    forget(current)
    assert current.submission_error is error
    bpy.context.scene.render.filepath = "//other_"
    forget(current)
    assert current.submission_error is None
    saved_scene("other.blend")
    assert not current.job_of_file


def test_frames_of_others_are_replaced_only_if_the_artist_agrees():
    folder = render_to("//replaced_")
    scene = bpy.context.scene
    scene.frame_end = 1
    scene.render.resolution_x = scene.render.resolution_y = 16
    scene.render.engine = "CYCLES"
    scene.cycles.samples, scene.cycles.use_denoising = 1, False
    frame = Path(folder, "replaced_0001.png")
    frame.write_text("painted")
    assert f"1 frame in {folder} would be replaced" in refused()
    submit(replace=True, paused=False)

    def is_replaced():
        with suppress(FileNotFoundError):  # the earlier file is moved away before the new one comes
            return frame.read_bytes().startswith(b"\x89PNG")
        return False

    until(is_replaced, within_s=240)
    assert not [*frame.parent.glob("*(farm)*")]
