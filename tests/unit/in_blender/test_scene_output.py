"""A job saves its frames under the names that Blender gives them."""

import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from blender_addon.core.submission import files_of
from flamenco_p2p.in_blender.submission.scene_output import (
    VIDEO_FRAMES,
    BadOutputPath,
    NodeOutput,
    SceneOutput,
    output_of,
    read_scene_output,
    with_node_outputs,
)
from flamenco_p2p.rules.frames import blender_arguments
from tests.support.hanging_drive import hanging

pytestmark = pytest.mark.on_windows


def frames_by_name(output: SceneOutput, frames: str) -> dict[str, int]:
    files = files_of(output, {"frames": frames})
    return {output.name_of(path): frame for path, frame in files.frames.items()}


@pytest.mark.parametrize(
    ("name", "pattern", "twelfth"),
    [
        ("/film/shot_{:04}.png", "/film/shot_####", "shot_0012.png"),
        ("/film/{:04}.png", "/film/####", "0012.png"),
        ("/film/v2##_{:02}_x.png", "/film/v2##_##_x", "v2##_12_x.png"),
        ("/film/{:09}.png", "/film/00#######", "000000012.png"),
        ("/film/a.png{:04}.png", "/film/a.png####", "a.png0012.png"),
    ],
)
def test_a_job_has_blenders_names(name: str, pattern: str, twelfth: str) -> None:
    found = read_scene_output(name.format, ".png", is_video=False, overwrite=True)
    assert (found.folder, found.pattern) == (here("/film"), here(pattern))
    assert frames_by_name(found, "12") == {twelfth: 12}
    assert found.shown_path == here(f"{pattern}.png")


def test_the_frames_of_a_video_are_beside_it() -> None:
    found = read_scene_output(
        lambda _: "/film/shot_0001-0250.mkv", ".png", is_video=True, overwrite=False
    )
    assert found == SceneOutput(
        here("/film"),
        here("/film/shot_0001-0250 (farm frames)/######"),
        video=here("/film/shot_0001-0250.mkv"),
    )
    assert [*map(found.name_of, files_of(found, {"frames": "7, 5"}).results)] == [
        "shot_0001-0250.mkv"
    ]
    assert found.shown_path == found.video
    assert VIDEO_FRAMES == blender_arguments.VIDEO_FRAMES


def here(path: str) -> str:
    return str(Path(path).absolute())


def node(path: object, name: str = "depth_####.exr") -> NodeOutput:
    return NodeOutput(f"named {path}", str(path), (f"{path}/{name}",))


def test_the_output_folder_grows_until_it_contains_the_files_of_nodes(tmp_path: Path) -> None:
    frames = SceneOutput(f"{tmp_path}/a/render", f"{tmp_path}/a/render/####", ".png")
    changing = NodeOutput("//b/{scene_name}", str(tmp_path / "b"), (), "/{scene_name}")
    nodes = [node(tmp_path / "a/render/near"), changing, node(tmp_path)]
    found = with_node_outputs(frames, nodes)
    assert found.folder == str(tmp_path)
    assert [*found.node_folders.values()] == ["a/render/near", "b/{scene_name}", "."]
    assert frames_by_name(found, "3") == {"a/render/0003.png": 3}
    passes = files_of(found, {"frames": "3"}).passes
    assert [*map(found.name_of, passes)] == ["a/render/near/depth_0003.exr", "depth_0003.exr"]


@pytest.mark.parametrize(
    "path",
    [
        "/elsewhere/passes",
        "passes",
        "C:/passes",
        pytest.param(
            "{tmp}/a/link/passes", marks=pytest.mark.not_in_wine("it makes no symbolic links")
        ),
    ],
)
def test_nodes_to_which_nothing_can_be_delivered_get_no_place(tmp_path: Path, path: str) -> None:
    for name in ("a", "outside"):
        (tmp_path / name).mkdir()
    (tmp_path / "a/link").symlink_to(tmp_path / "outside")
    frames = SceneOutput(f"{tmp_path}/a/render", f"{tmp_path}/a/render/####", ".png")
    found = with_node_outputs(frames, [node(path.format(tmp=tmp_path))])
    assert (found.folder, [*found.node_folders.values()], found.passes) == (frames.folder, [""], ())


@pytest.mark.parametrize(
    ("code", "is_run", "folder"),
    [
        ("bone.scale.x = length // 2", True, "out"),
        ("open(bpy.path.abspath(name), 'w')", True, ""),
        ("scene.render.filepath = name", True, ""),
        ("scene.render.filepath = name", False, "out"),
    ],
)
def test_only_a_script_that_may_save_widens_the_folder(tmp_path, code, is_run, folder) -> None:
    text = SimpleNamespace(use_module=is_run, as_string=lambda: code)
    bpy = SimpleNamespace(
        app=SimpleNamespace(version=(4, 2)),
        data=SimpleNamespace(filepath=str(tmp_path / "a.blend"), texts=[text]),
        path=SimpleNamespace(abspath=str),
    )
    render = SimpleNamespace(
        filepath='//out/',
        frame_path=lambda frame=1: f"{tmp_path}/out/{frame:04}.png", file_extension=".png",
        use_file_extension=True, use_overwrite=True, is_movie_format=False, use_multiview=False,
        use_sequencer=False, image_settings=None,
    )  # fmt: skip
    scene = SimpleNamespace(
        render=render,
        use_nodes=False,
        name="",
        timeline_markers=[],
        id_data=SimpleNamespace(library=None),
    )
    assert output_of(bpy, scene, with_nodes=True).folder == str(tmp_path / folder)


@pytest.mark.parametrize(
    ("typed", "blenders", "frames", "name"),
    [
        ("shot_", "shot_0001-0012.mkv", [3, 4, 5], "shot_0003-0005.mkv"),
        ("shot_", "shot_0001-0012.mkv", [], "shot_0001-0012.mkv"),  # every second frame
        ("shot_", "shot_0001-0012.mkv", range(1, 12, 2), "shot_0001-0012.mkv"),
        ("shot_", "shot_0001-0012.mkv", range(1, 12), "shot_0001-0011.mkv"),
        ("##_v1", "01-12_v1.mkv", [3, 5], "03-05_v1.mkv"),
        ("cut 0001-0012.mkv", "cut 0001-0012.mkv", [3, 5], "cut 0001-0012.mkv"),
    ],
)
def test_a_video_is_named_for_the_frames_of_its_job(typed, blenders, frames, name) -> None:
    render = SimpleNamespace(
        filepath=here(f"/0001-0012/{typed}"), frame_path=lambda: here(f"/0001-0012/{blenders}"),
        is_movie_format=True, file_extension=".mkv", use_file_extension=True, use_overwrite=True,
    )  # fmt: skip
    scene = SimpleNamespace(render=render, frame_start=1, frame_end=12, frame_step=2)
    found = output_of(None, scene, with_nodes=False, frames=frames)
    assert found.video == here(f"/0001-0012/{name}")


@pytest.mark.linux
def test_a_hanging_drive_does_not_block_blender(tmp_path: Path) -> None:
    frames = SceneOutput(f"{tmp_path}/render", f"{tmp_path}/render/####", ".png")
    nodes, before = [node(tmp_path / "passes")], threading.active_count()
    with hanging(tmp_path):
        for _ in range(5):
            with pytest.raises(BadOutputPath, match="passes"):
                with_node_outputs(frames, nodes, patience_s=0.01)
        assert threading.active_count() <= before + 1
