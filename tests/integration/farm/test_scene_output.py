"""`submit --output scene` writes what Blender's *Render Animation* would write."""

import json
import os
import subprocess
from pathlib import Path
from urllib.request import urlopen

import pytest
from PIL import Image

from blender_addon.core.answers import Submission
from blender_addon.core.background import ProgressReporter
from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import DATA_DIR, own_node
from blender_addon.core.submission import JobRequest, request_for_missing, submit_scene
from flamenco_p2p.in_blender.submission.scene_output import SceneOutput
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import NO_VIDEO, copy_known_blenders, patiently
from tests.integration.farm.terminal import LIMIT_S, Farm
from tests.support.on_disk import files_below
from tests.support.projects.blenders import HERE as PROJECTS

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

SCENE = """
import bpy, sys
bpy.ops.wm.read_homefile(use_factory_startup=True)
scene = bpy.context.scene
scene.render.engine = "CYCLES"
scene.cycles.samples, scene.cycles.use_denoising = 1, False
scene.render.resolution_x = scene.render.resolution_y = 16
scene.frame_start, scene.frame_end = 8, 10
scene.render.filepath = {path!r}
scene.render.use_overwrite = {overwrite}
{more}
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""


def scene(folder: Path, path: str, *, overwrite: bool = True, more: str = "") -> Path:
    folder.mkdir()
    file, code = folder / "shot.blend", SCENE.format(path=path, overwrite=overwrite, more=more)
    run_blender("--python-expr", code, "--", str(file))
    return file


def run_blender(*arguments: str) -> None:
    argv = ["blender", "-b", "-y", *arguments]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)


def frames(folder: Path) -> set[str]:
    found = {str(path.relative_to(folder)) for path in files_below(folder, "*.png*")}
    return {name for name in found if "fp2p" not in name}


@pytest.mark.parametrize("path", ["//render/shot_", "//render/", "//../a/shot.##.left"])
def test_frames_have_the_names_of_render_animation(farm: Farm, path: str) -> None:
    by_farm, by_blender = (scene(farm.folder / name / "x", path) for name in made(farm, "1", "2"))
    run_blender(str(by_blender), "-a")
    expected = frames(by_blender.parents[1])
    assert len(expected) == 3
    done = farm.run("submit", str(by_farm), "--output", "scene", "--wait")
    assert frames(by_farm.parents[1]) == expected
    folder = (by_farm.parents[1] / min(expected)).parent
    assert f"Frames go to {folder}\n" in done.stderr
    assert f"Frames: {folder}{os.sep}" in farm.run("jobs", "last").stdout


def test_a_check_finds_that_the_scenes_output_cannot_be_written(farm: Farm) -> None:
    file = scene(farm.folder / "checked", "//shot.blend/frames/")
    for named in (file, file.parent):
        checked = farm.run("submit", str(named), "--output", "scene", "--check", expect=1)
        assert "Nothing can be saved in" in checked.output


def made(farm: Farm, *names: str) -> tuple[str, ...]:
    for name in names:
        (farm.folder / name).mkdir()
    return names


@pytest.mark.parametrize("overwrite", [True, False])
def test_frames_that_exist_are_replaced_or_left_as_the_scene_says(
    farm: Farm, overwrite: bool
) -> None:
    file = scene(farm.folder / "film", "//shot_", overwrite=overwrite)
    old = file.parent / "shot_0009.png"
    old.write_bytes(b"")  # as Blender's placeholders
    submit = ("submit", str(file), "--output", "scene", *NO_VIDEO)
    job = farm.answer(*submit, "--wait")
    assert job["settings"]["frames"] == ("8-10" if overwrite else "8,10")
    assert len(frames(file.parent)) == 3  # an empty file has nothing to keep
    assert (old.stat().st_size > 0) == overwrite
    if not overwrite:
        more = farm.run(*submit, "--frames", "7-9", "--paused").stderr
        assert "2 frames are skipped" in more
        refused = farm.run(*submit, expect=2).stderr
        assert "All of these frames are there already" in refused


@pytest.mark.parametrize(("way", "has_node"), [("peer", True), ("peer", False), ("shared", True)])
def test_frames_of_earlier_jobs_are_replaced_without_copies(
    farm: Farm, monkeypatch: pytest.MonkeyPatch, way: str, *, has_node: bool
) -> None:
    file = scene(farm.folder / "film", "//shot_")
    submit = ["submit", str(file), "--output", "scene", "--wait", "--way", way]
    run = farm.run if has_node else farm.run_apart  # without one, each command remembers on disk
    if not has_node:
        monkeypatch.setenv("XDG_CACHE_HOME", str(farm.folder / "cache"))
        copy_known_blenders(farm.folder / "cache")
        submit += ["--manager", farm.url, "--data-dir", str(farm.folder / "none")]
    own = file.parent / "shot_0009.png"
    own.write_bytes(b"painted")
    assert "1 frame is replaced; the old files get names" in run(*submit).stderr
    first = farm.answer("jobs", "last")["id"]
    before = own.read_bytes()
    assert "3 frames are replaced.\n" in run(*submit, "--override", "size=50%").stderr
    assert own.read_bytes() != before
    if way == "peer" and has_node:
        assert farm.run("files", first).stdout.count("replaced") == 4  # with the video
        assert "replaced" not in farm.run("files", "last").stdout
        away = own.rename(farm.folder / "away.png")
        assert farm.run("files", "last").stdout.count("no longer there") == 1
        away.rename(own)
    assert frames(file.parent) == {
        "shot_0008.png", "shot_0009.png", "shot_0009.png.old", "shot_0010.png",
    }  # fmt: skip
    assert Path(f"{own}.old").read_bytes() == b"painted"
    own.write_bytes(b"painted again")
    # This shared folder has no ledger, so nothing tells a retouch from another file.
    said = "Frame 9 is retouched" if way == "peer" else "3 frames are replaced; 1 of the old files"
    assert said in run(*submit, *NO_VIDEO).stderr
    assert len(frames(file.parent)) == 5


NODES = f"""
sys.path.append({str(PROJECTS)!r})
from in_blender import add_compositor, add_file_output
tree, picture = add_compositor(scene)
add_file_output(tree, picture, "//passes/", "depth_")
add_file_output(tree, picture, "//../comp", "mist/m_##")
add_file_output(tree, picture, "//layers/", "all", "shot_")
"""


def results(folder: Path) -> set[str]:
    files = files_below(folder, "*.*")
    return {str(path.relative_to(folder)) for path in files if path.suffix != ".mp4"}


def test_file_output_nodes_save_where_render_animation_would(farm: Farm) -> None:
    by_farm, by_blender = (
        scene(farm.folder / name / "x", "//render/", more=NODES) for name in made(farm, "1", "2")
    )
    run_blender(str(by_blender), "-a")
    expected = results(by_blender.parents[1])
    assert len(expected) == 1 + 4 * 3
    (by_farm.parent / "passes").mkdir()
    (by_farm.parent / "passes/depth_0009.png").write_text("rendered in Blender")
    for more in ((), ("--override", "size=50%", *NO_VIDEO)):
        done = farm.run("submit", str(by_farm), "--output", "scene", "--wait", *more)
        assert results(by_farm.parents[1]) == expected | {"x/passes/depth_0009.png.old"}
    assert "12 files are replaced.\n" in done.stderr
    assert f"Frames go to {by_farm.parent / 'render'}\n" in done.stderr


def test_a_node_whose_files_cannot_arrive_in_its_folder_is_named(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//", more=NODES.replace("//passes/", "/elsewhere/"))
    done = farm.run("submit", str(file), "--output", "scene", "--paused")
    assert "A File Output node saves to “/elsewhere/”, too far from the frames" in done.stderr
    done = farm.run("submit", str(file), "--way", "shared", "--paused")
    assert "saves to “/elsewhere/”, which is not known to be shared" in done.stderr


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_the_video_shows_the_frames_that_existed_before(farm: Farm, way: str) -> None:
    file = scene(farm.folder / "film", "//render/shot_", overwrite=False)
    run_blender(str(file), "-f", "8,10")
    farm.run("submit", str(file), "--output", "scene", "--wait", "--way", way)
    count = "-v", "error", "-count_frames", "-show_entries", "stream=nb_read_frames", "-of", "csv"
    video = file.parent / "render" / "shot-8-10.mp4"
    found = subprocess.run(["ffprobe", *count, video], capture_output=True, text=True, check=True)
    assert found.stdout.strip() == "stream,3"


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_the_video_is_named_after_added_frames_too(farm: Farm, way: str) -> None:
    file = scene(farm.folder / "film", "//")
    farm.run("submit", str(file), "--output", "scene", "--frames", "8", "--wait", "--way", way)
    farm.run("frames", "last", "9")
    eventually(lambda: farm.answer("jobs", "last")["status"] == "completed", LIMIT_S)
    eventually((file.parent / "shot-8-9.mp4").exists, 10)
    (task,) = (one for one in farm.answer("tasks", "last")["tasks"] if "video" in one["name"])
    with urlopen(f"{farm.url.rstrip('/')}/api/p2p/v1/tasks/{task['id']}/pictures") as answer:  # noqa: S310
        assert [one["name"] for one in json.load(answer)["pictures"]] == ["shot-8-9.mp4"]


def test_a_scene_that_saves_a_video_leaves_only_that(farm: Farm) -> None:
    more = 'scene.render.image_settings.file_format = "FFMPEG"'
    file = scene(farm.folder / "film", "//render/shot_", more=more)
    folder = file.parent / "render"
    for size in ("100%", "200%"):
        farm.run("submit", str(file), "--output", "scene", "--wait", "--override", f"size={size}")
        eventually(lambda: [one.name for one in folder.iterdir()] == ["shot_0008-0010.mkv"], 10)
    before = (folder / "shot_0008-0010.mkv").stat().st_size
    farm.run("frames", "last", "9,11")
    eventually(lambda: (folder / "shot_0008-0011.mkv").exists(), LIMIT_S)
    assert (folder / "shot_0008-0011.mkv").stat().st_size > before
    eventually(lambda: not files_below(folder, "*.png"), 10)
    listed = farm.run("files", "last").stdout
    assert listed.count("in the video") == 4
    assert "renamed or deleted" not in listed


def test_frames_of_a_canceled_job_are_not_in_the_video_of_a_later_one(farm: Farm) -> None:
    more = 'scene.render.image_settings.file_format = "FFMPEG"'
    file = scene(farm.folder / "film", "//render/shot_", more=more)
    command = ("submit", str(file), "--output", "scene", "--frames", "1-5")
    first = farm.answer(*command, "--test")["id"]
    eventually(lambda: len(files_below(file.parent, "*.png")) >= 3, LIMIT_S)
    farm.run("cancel", first)
    farm.run(*command, "--wait")
    eventually(lambda: not files_below(file.parent / "render", "*.png"), 10)
    listed = farm.run("files", first).stdout
    assert ("no longer there" in listed, "in the video" in listed) == (True, False)


@pytest.mark.parametrize(
    ("name", "whole", "part"),
    [("shot_", "shot_0008-0010", "shot_0008-0009"), ("#_v1", "8-10_v1", "8-9_v1")],
)
def test_a_video_of_other_frames_leaves_that_of_the_scene_alone(farm: Farm, name, whole, part):
    more = 'scene.render.image_settings.file_format = "FFMPEG"'
    file = scene(farm.folder / "film", f"//{name}", more=more)
    (file.parent / f"{whole}.mkv").write_text("the artist's film")
    said = farm.run("submit", str(file), "--output", "scene", "--frames", "8-9", "--wait")
    assert "replaced" not in said.stdout + said.stderr
    assert (file.parent / f"{whole}.mkv").read_text() == "the artist's film"
    assert (file.parent / f"{part}.mkv").exists()


def test_a_still_of_a_video_lies_beside_the_video(farm: Farm) -> None:
    more = 'scene.render.image_settings.file_format = "FFMPEG"'
    file = scene(farm.folder / "film", "//film.mkv", more=more)
    farm.run("submit", str(file), "--still", "--frames", "8", "--output", "scene", "--wait")
    assert frames(file.parent) == {"film_000008.png"}


def test_a_still_replaces_the_one_before_it(farm: Farm) -> None:
    """Its job type has no setting `overwrite`, like those of studios."""
    file = scene(farm.folder / "film", "//render/")
    submit = "submit", str(file), "--still", "--output", "scene", "--wait"
    farm.run(*submit)
    assert "1 frame is replaced" in farm.run(*submit, "--override", "size=200%").stderr
    [picture] = (file.parent / "render").iterdir()
    with Image.open(picture) as image:
        assert image.width == 32
    output = SceneOutput(str(picture.parent), str(picture.parent / "####"), ".png")
    settings = {"frames": picture.stem.lstrip("0"), "render_output_path": output.pattern}
    settings |= {"render_output_root": output.folder, "blendfile": str(file), "format": "PNG"}
    from_panel = JobRequest(
        blendfile=str(file), saved_by=(3, 4), name="shot", etag="", job_type="render-image",
        settings=settings, output=output,
    )  # fmt: skip
    client = FarmClient(own_node({DATA_DIR: str(farm.data_dir)}))
    size = picture.stat().st_size
    submit_scene(client, request_for_missing(client, from_panel), ProgressReporter(Submission()))
    eventually(lambda: picture.stat().st_size != size, LIMIT_S)


def test_a_job_type_without_frames_cannot_save_where_the_scene_says(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//render/")
    said = farm.run("submit", str(file), "--type=single-image-render", "--output=scene", expect=2)
    assert "cannot save where the scene says" in " ".join(said.stderr.split())


def test_files_that_a_script_finds_by_a_pattern_are_copied(farm: Farm) -> None:
    code = "glob(abspath('//meas/*.csv')), folder.glob('runs/t_*.txt')"
    file = scene(farm.folder / "film", "//render/", more=f"bpy.data.texts.new('a').write({code!r})")
    for name in ("meas/a.csv", "meas/b.csv", "meas/a.png", "runs/t_1.txt", "runs/other.txt"):
        (file.parent / name).parent.mkdir(exist_ok=True)
        (file.parent / name).write_text(name)
    assert farm.answer("submit", str(file), "--check")["files"] == 4


def test_a_hash_in_the_whole_name_of_a_video_is_no_number(farm: Farm) -> None:
    more = 'scene.render.image_settings.file_format = "FFMPEG"'
    file = scene(farm.folder / "film", "//render/Spot #2.mkv", more=more)
    submit, folder = ("submit", str(file), "--output", "scene", "--wait"), file.parent / "render"
    farm.run(*submit)
    assert "1 file is replaced" in farm.run(*submit, "--override", "size=200%").stderr
    eventually(lambda: [one.name for one in folder.iterdir()] == ["Spot #2.mkv"], 10)


def test_a_video_with_a_frame_step_has_blenders_name(farm: Farm) -> None:
    more = 'scene.render.image_settings.file_format, scene.frame_step = "FFMPEG", 3'
    file = scene(farm.folder / "film", "//render/shot_", more=more)
    farm.run("submit", str(file), "--output", "scene", "--wait")
    assert [one.name for one in file.parent.glob("render/*.mkv")] == ["shot_0008-0010.mkv"]


def test_a_shot_whose_frame_was_only_a_placeholder_is_out_of_date(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//out/", overwrite=False)
    submit = "submit", str(file), "--output", "scene", "--wait", *NO_VIDEO
    (placeholder := file.parent / "out/0009.png").parent.mkdir()
    placeholder.touch()
    farm.run(*submit)
    said = farm.run(*submit, "--changed", expect=1)
    assert "The file of frame 9 is empty: delete it" in " ".join(
        (said.stdout + said.stderr).split()
    )
    placeholder.unlink()
    farm.run(*submit, "--changed")
    assert placeholder.stat().st_size
    said = farm.run(*submit, "--changed")
    assert "up to date" in said.stdout + said.stderr


def test_a_shot_is_not_outdated_by_its_own_frame(farm: Farm) -> None:
    opened = "i = bpy.data.images.new('f', 1, 1); i.source = 'FILE'; i.filepath = '//out/0009.png'"
    file = scene(farm.folder / "film", "//out/", more=f"{opened}; i.use_fake_user = True")
    submit = "submit", str(file), "--output", "scene", "--frames", "9", *NO_VIDEO
    farm.run(*submit, "--wait", "--override", "size=50%")
    farm.run(*submit, "--wait")  # it has read the small frame, and replaces it
    said = farm.run(*submit, "--changed", "--check")
    assert "up to date" in said.stdout + said.stderr


def test_a_result_is_listed_by_the_name_that_it_has_in_the_folder(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//shot_")
    farm.run("submit", str(file), "--output", "scene", "--frames", "8", "--paused", *NO_VIDEO)
    (file.parent / "shot_0008.png").write_text("painted meanwhile")
    farm.run("resume", "last")
    patiently((file.parent / "shot_0008 (farm).png").exists)
    patiently(lambda: "shot_0008 (farm).png " in farm.run("files", "last").stdout)


def test_files_of_one_name_keep_their_own_preview_videos(farm: Farm) -> None:
    for name, percent in (("a", 100), ("b", 200)):
        more = f"scene.render.resolution_percentage = {percent}"
        file = scene(farm.folder / name, f"//../out/{name}_", more=more)
        farm.run("submit", str(file), "--output", "scene", "--wait", "--frames", "8")
    assert len(files_below(farm.folder / "out", "*.mp4")) == 2


def test_a_third_submission_lets_the_first_job_replace_no_frame_of_the_second(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//shot_")
    submit = ("submit", str(file), "--output", "scene", "--frames", "8", *NO_VIDEO)
    first = farm.answer(*submit, "--paused", "--override", "size=50%")
    farm.run(*submit, "--wait")
    second = (file.parent / "shot_0008.png").read_bytes()
    farm.run(*submit, "--paused")
    farm.run("resume", first["id"])
    patiently((file.parent / "shot_0008 (farm).png").exists)
    assert (file.parent / "shot_0008.png").read_bytes() == second


def with_script(code: str) -> str:
    code = f"import bpy, os\nfrom bpy.app import handlers\n{code}"
    return f"text = bpy.data.texts.new('own.py'); text.write({code!r}); text.use_module = True\n"


DATA_SET = """
def name(scene, *_):
    scene.render.filepath = "//take %d/f_" % (scene.frame_current % 2)
def label(scene, *_):
    open(bpy.path.abspath("//labels/%d.txt" % scene.frame_current), "w").close()
    open(bpy.path.abspath("//all.csv"), "a").close()
    open({far!r}, "w").close()
    os.rename(scene.render.frame_path(), scene.render.frame_path().replace("/f_", "/g_"))
handlers.render_pre.append(name)
handlers.render_write.append(label)
"""


def test_files_that_scripts_name_or_write_arrive_or_are_named(farm: Farm) -> None:
    more = with_script(DATA_SET.format(far=str(farm.folder / "far.txt")))
    file = scene(farm.folder / "film", "//out/", more=more)
    done = farm.run("submit", str(file), "--output", "scene", "--wait")
    assert results(file.parent) == {
        "take 0/g_0008.png", "take 1/g_0009.png", "take 0/g_0010.png",
        "labels/8.txt", "labels/9.txt", "labels/10.txt", "all.csv", "shot.blend",
    }  # fmt: skip
    assert (file.parent / "out/shot-8-10.mp4").exists()
    said = done.stdout + done.stderr
    assert f"stay on the machine that has rendered them: {farm.folder}" in said
    assert "one file for several frames: all.csv" in said


def test_a_frame_that_leaves_no_file_is_not_done(farm: Farm) -> None:
    code = "handlers.render_write.append(lambda scene, *_: os.remove(scene.render.frame_path()))"
    file = scene(farm.folder / "film", "//out/", more=with_script(code))
    done = farm.run("submit", str(file), "--wait", "--frames", "8-9", *NO_VIDEO, expect=1)
    assert "left no file to deliver" in done.stdout + done.stderr


def test_views_without_extensions_are_skipped_and_named_as_by_blender(farm: Farm) -> None:
    more = "scene.render.use_multiview, scene.render.use_file_extension = True, False"
    file = scene(farm.folder / "film", "//f.##.img", overwrite=False, more=more)
    (file.parent / "f.08_R.img").write_text("earlier")
    farm.run("submit", str(file), "--output", "scene", "--wait", "--frames", "8-9", *NO_VIDEO)
    assert results(file.parent) == {"shot.blend", "f.08_R.img", "f.09_L.img", "f.09_R.img"}


@pytest.mark.parametrize(("way", "kind"), [("peer", "PNG"), ("shared", "OPEN_EXR")])
def test_a_frame_without_an_extension_is_shown_in_full_size(farm: Farm, way, kind) -> None:
    more = f"r = scene.render; r.use_file_extension, r.image_settings.file_format = False, {kind!r}"
    file = scene(farm.folder / "film", "//f", more=more)
    options = "--output", "scene", "--wait", "--frames", "8", "--way", way, *NO_VIDEO
    farm.run("submit", str(file), *options)
    (task,), node = farm.answer("tasks", "last")["tasks"], farm.url.rstrip("/")
    with urlopen(f"{node}/api/p2p/v1/tasks/{task['id']}/pictures?frame=8") as answer:  # noqa: S310
        (picture,) = json.load(answer)["pictures"]
    with urlopen(node + picture["url"]) as answer:  # noqa: S310
        assert (answer.headers["Content-Type"], answer.read(4)) == ("image/png", b"\x89PNG")


def test_a_stereo_film_has_a_video_for_each_eye(farm: Farm) -> None:
    more = "scene.render.image_settings.file_format, scene.render.use_multiview = 'FFMPEG', True"
    file = scene(farm.folder / "film", "//", more=more)
    farm.run("submit", str(file), "--output", "scene", "--wait")
    assert {one.name for one in file.parent.glob("*.mkv")} == {"0008-0010_L.mkv", "0008-0010_R.mkv"}


@pytest.mark.parametrize(
    "choice",
    ["render.image_settings.views_format = 'STEREO_3D'", "render.views[0].use = False"],
    ids=["both eyes", "one eye"],
)
def test_a_single_video_of_views_has_blenders_own_name(farm: Farm, choice: str) -> None:
    more = f"""
render = scene.render
render.image_settings.file_format, render.use_multiview = "FFMPEG", True
render.views_format = "MULTIVIEW"
{choice}
render.filepath, path = {str(farm.folder / "alone")!r} + "/", render.filepath
bpy.ops.render.render(animation=True)
render.filepath = path
"""
    file = scene(farm.folder / "film", "//", more=more)
    farm.run("submit", str(file), "--output", "scene", "--wait")
    (own,) = farm.folder.glob("alone/*.mkv")
    assert [one.name for one in file.parent.glob("*.mkv")] == [own.name]


def test_each_camera_of_an_image_has_its_own_passes(farm: Farm) -> None:
    more = "scene.collection.objects.link(bpy.data.objects.new('side', scene.camera.data))"
    file = scene(farm.folder / "film", "//", more=NODES + more)
    settings = "--set", "cameras=Camera, side", "--set", "in_one_piece=true"
    farm.run("submit", str(file), "--still", "--wait", *settings)
    assert {one.parent.name for one in files_below(file.parent, "depth_*")} == {"Camera", "side"}


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_chosen_folder_wins_over_the_path_of_a_script(farm: Farm, way: str) -> None:
    own, chosen = farm.folder / "film/out", farm.folder / "chosen"
    path = "//out/" if way == "shared" else f"{own}/"
    code = f"handlers.frame_change_pre.append(lambda s, *_: setattr(s.render,'filepath',{path!r}))"
    file = scene(farm.folder / "film", "//", more=with_script(code))
    done = farm.run("submit", str(file), "--way", way, "--output", str(chosen), "--wait", *NO_VIDEO)
    assert {Path(one).name for one in frames(chosen)} == {"000008.png", "000009.png", "000010.png"}
    assert not own.exists()
    assert "although a script sets the output path" in done.stdout + done.stderr


FOLLOWING = """
def follow(scene, *_):
    folder = os.path.dirname(scene.render.filepath)
    scene.node_tree.nodes["File Output"].base_path = os.path.join(folder, "layers")
handlers.render_pre.append(follow)
"""


def test_a_node_keeps_the_folder_that_a_script_makes_of_the_output_path(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//out/", more=NODES + with_script(FOLLOWING))
    farm.run("submit", str(file), "--output", "scene", "--wait", "--frames", "8-9", *NO_VIDEO)
    assert list((file.parent / "out/layers").rglob("*0009*"))


RETURNING = """
def name(scene, *_):
    folder = os.path.dirname(bpy.data.filepath)
    scene.objects["Cube"].location.z = len(scene.render.frame_path(frame=1)) - len(folder) - 14
    scene.render.filepath = "//whole/"
def interfere(scene, *_):
    if scene.frame_current == 9:
        scene.render.filepath = "//other/"
def place(scene, *_):
    scene.objects["Cube"].location.x = len(scene.render.filepath) / 9
handlers.frame_change_pre.append(name)
handlers.render_pre.append(interfere)
handlers.frame_change_post.append(place)
"""
APPEARING = """
scene.frame_current, cube = 8, scene.objects["Cube"]
for frame in (9, 8):
    cube.hide_render = frame == 8
    cube.keyframe_insert("hide_render", frame=frame)
"""


def test_the_last_path_of_scripts_wins_and_animated_objects_stay_visible(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//out/", more=APPEARING + with_script(RETURNING))
    run_blender(str(file), "-a")
    alone = (file.parent / "whole").rename(farm.folder / "alone")
    farm.run("submit", str(file), "--output", "scene", "--wait", "--way", "peer", *NO_VIDEO)
    assert frames(file.parent) == {f"whole/{name}" for name in frames(alone)}
    for name in frames(alone):
        with Image.open(alone / name) as expected, Image.open(file.parent / "whole" / name) as one:
            assert one.tobytes() == expected.tobytes()


STUDIO = """
import sys
sys.path.append(os.path.dirname(bpy.data.filepath))
import helper
with open(bpy.path.abspath("//opened.txt"), "a") as log:
    log.write("again")
def name(scene, *_):
    scene.render.stamp_note_text = helper.WORD + scene.render.filepath
    scene.render.filepath = "//own/"
def save(scene, *_):
    bpy.data.images["Render Result"].save_render({far!r})
    os.system("exit 0")
handlers.render_pre.append(name)
handlers.render_write.append(save)
"""


def test_scripts_find_modules_yield_to_overrides_and_are_reported(farm: Farm) -> None:
    more = with_script(STUDIO.format(far=str(farm.folder / "far.png")))
    more += "scene.render.use_stamp = scene.render.use_stamp_note = True"
    file = scene(farm.folder / "film", "//out/", more=more)
    (file.parent / "words").mkdir()
    (file.parent / "words/short.py").write_text("WORD = 'to '")
    (file.parent / "helper.py").write_text("from words.short import (\n WORD)")
    (file.parent / "opened.txt").write_text("once")
    options = "--frames", "8", "--override", "render.filepath=//v2/a_", *NO_VIDEO
    done = farm.run("submit", str(file), "--output", "scene", "--wait", *options)
    assert frames(file.parent) == {"v2/a_0008.png"}
    with Image.open(file.parent / "v2/a_0008.png") as frame:
        assert (frame.info["File"], frame.info["Note"]) == (str(file), "to //v2/a_")
    for words in (
        f"rendered them: {farm.folder}", "another program: exit", "opens the .blend: opened.txt",
        "sets the output path: //own/", "into the stamp's note",
    ):  # fmt: skip
        assert words in done.stderr


@pytest.mark.parametrize(("way", "words"), [("peer", "result is in"), ("shared", "folder:")])
def test_the_folder_that_a_script_has_chosen_is_named(farm: Farm, way: str, words: str) -> None:
    code = "def name(s, *_): s.render.filepath = s.render.filepath.replace('$cam', 'left')\n"
    more = with_script(code + "handlers.render_init.append(name)")
    file = scene(farm.folder / "film", "//$cam/", more=more)
    options = "--frames", "8", "--way", way, *NO_VIDEO
    done = farm.run("submit", str(file), "--output", "scene", "--wait", *options)
    assert f"{words} {file.parent / 'left'}" in done.stdout + done.stderr


def test_no_name_is_shown_that_a_handler_has_replaced(farm: Farm) -> None:
    code = (
        "def name(s, *_): s.render.filepath = '//dirs/north/w_'\nhandlers.render_pre.append(name)"
    )
    file = scene(farm.folder / "film", "//dirs/base_", more=with_script(code))
    farm.run("submit", str(file), "--output", "scene", "--wait", "--frames", "8", *NO_VIDEO)
    assert f"Frames: {file.parent / 'dirs'}\n" in farm.run("jobs", "last").stdout


def test_the_folder_of_a_handler_is_named_everywhere_and_is_no_input(farm: Farm) -> None:
    code = "def name(s, *_): s.render.filepath = '//handler/cam_'\nhandlers.render_pre.append(name)"
    file = scene(farm.folder / "film", "//render/", more=with_script(code))
    folder = file.parent / "handler"
    folder.mkdir()
    (folder / "cam_0001.png").write_bytes(b"old")
    job = farm.answer(
        "submit", str(file), "--output", "scene", "--wait", "--frames", "8", *NO_VIDEO
    )
    assert f"Frames: {folder}\n" in farm.run("jobs", "last").stdout
    address = f"{farm.url}/api/p2p/v1/jobs/{job['id']}"
    with urlopen(f"{address}/folder") as shown, urlopen(f"{address}/files") as files:  # noqa: S310
        assert json.load(shown)["folder"] == str(folder)
        assert json.load(files)["inputs"]["files"] == 2  # the scene, and its `Origins`


def test_variables_in_the_name_of_a_job_stay_text(farm: Farm) -> None:
    file, name = scene(farm.folder / "film", "//"), "a {timestamp} {blender}"
    options = "--frames", "8", "--way", "shared", *NO_VIDEO
    farm.run("submit", str(file), "--name", name, "--wait", *options)
    assert list((file.parent / "render" / name).glob("2*/000008.png"))


def test_an_override_that_is_removed_after_a_bake_does_not_stay_in_silence(farm: Farm) -> None:
    file = scene(farm.folder / "film", "//")
    options = "--frames", "8", "--override", "size=50%", *NO_VIDEO
    farm.run("submit", str(file), "--type", "bake-then-render", "--wait", *options)
    farm.run("override", "last", "--none")
    farm.run("frames", "last", "8")
    patiently(lambda: "size was removed" in farm.run("log", "last/render-8").stdout)


COUNTING = """
import bpy
seen = []
@bpy.app.handlers.persistent
def count(scene, *_):
    seen.append(scene.frame_current)
    scene.render.stamp_note_text += str(len(seen))
bpy.app.handlers.render_pre.append(count)
"""


def test_a_module_sees_each_earlier_frame_once(farm: Farm) -> None:
    more = with_script("import sys; sys.path.append(bpy.path.abspath('//')); import counting")
    file = scene(farm.folder / "film", "//", more=more + "scene.render.use_stamp_note = True")
    (file.parent / "counting.py").write_text(COUNTING)
    farm.run("submit", str(file), "--output", "scene", "--wait", "--frames", "10", *NO_VIDEO)
    farm.run("frames", "last", "9")
    patiently((file.parent / "0009.png").exists)
    for name, note in (("0010.png", "123"), ("0009.png", "12")):
        with Image.open(file.parent / name) as frame:
            assert frame.info["Note"] == note


@pytest.mark.parametrize("chunk_size", [1, 3])
def test_a_number_after_the_frames_own_is_not_taken_for_it(farm: Farm, chunk_size: int) -> None:
    file = scene(farm.folder / "film", "//shot_####_v9")
    chunks = f"chunk_size={chunk_size}"
    job = farm.answer("submit", str(file), "--output", "scene", "--set", chunks, "--wait")["id"]
    with farm.api() as api:
        outputs = api.ask("GET", f"/api/p2p/v1/jobs/{job}/outputs").json()["outputs"]
        named = {one["frame"]: one["path"] for one in outputs if "frame" in one}
        assert named == {frame: f"shot_{frame:04}_v9.png" for frame in (8, 9, 10)}
        stills = f"/api/p2p/v1/jobs/{job}/stills"
        patiently(lambda: len(api.ask("GET", stills).json()["stills"]) == 3)
