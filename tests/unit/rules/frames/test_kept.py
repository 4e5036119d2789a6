"""Kept frames go where the new job would save them, and few of them are checked."""

import pytest

from flamenco_p2p.farm.kept import Origin
from flamenco_p2p.rules.frames import kept


def job(path: str, root: str = "/p", **more: object) -> dict:
    return {"render_output_root": root, "render_output_path": path, "format": "PNG", **more}


@pytest.mark.parametrize(
    ("old", "new", "paths"),
    [
        (job("/p/a/1/####"), job("/p/a/2/####"),
         {"/p/a/1/0007.png": "/p/a/2/0007.png", "/p/a/1/z/d0007.exr": "/p/a/2/z/d0007.exr",
          "/p/shared/d0007.exr": "/p/shared/d0007.exr"}),
        (job("/p/a_##"), job("/q/b_###.png", "/q"),
         {"/p/a_07_L.exr": "/q/b_007_L.exr", "/p/a_07.jpg": "/q/b_007.jpg"}),
        (job("/p/v1/#", node_folders="a=z1", other_files="z1/d#.exr"),
         job("/p/v2/#", node_folders="b=z2", other_files="z2/d#.exr"),
         {"/p/v1/7.png": "/p/v2/7.png", "/p/z1/d7_L.exr": "/p/z2/d7_L.exr"}),
        (job("/p/f/#", node_folders="a=z"), job("/q/f/#", "/q", node_folders="a=z"),
         {"/p/z/Camera/d7.exr": "/q/z/Camera/d7.exr"}),
        (job("C:\\p\\1\\#", "C:\\p"), job("C:\\p\\2\\#", "C:\\p"),
         {"C:\\p\\1\\7.png": "C:/p/2/7.png"}),
    ],
)  # fmt: skip
def test_files_follow_the_new_output_path(old: dict, new: dict, paths: dict[str, str]) -> None:
    assert kept.has_same_files(old, new)
    assert kept.new_paths(paths, Origin(7, "", 7), old, new) == [*paths.values()]


@pytest.mark.parametrize("other", [{"format": "JPEG"}, {"other_files": "z/d#.exr"}])
def test_frames_of_another_format_or_without_a_pass_do_not_fit(other: dict) -> None:
    assert not kept.has_same_files(job("/p/#"), job("/p/#", **other))
    assert not kept.has_same_files(job("/p/#"), {"script": "a.py"})


@pytest.mark.parametrize(
    ("passes", "fits"),
    [
        ("v2/beauty_#.exr\nv2/normal_#.exr", True),
        ("beauty_v2_#.exr\nnormal_v2_#.exr", True),
        ("v1/normal_#.exr\nv1/rgb_#.exr", False),
    ],
)
def test_passes_only_follow_a_change_that_all_their_paths_share(passes: str, *, fits: bool) -> None:
    old = job("/p/#", other_files="v1/beauty_#.exr\nv1/normal_#.exr")
    assert kept.has_same_files(old, job("/p/#", other_files=passes)) == fits


def test_the_files_of_a_retimed_frame_get_its_new_number() -> None:
    old, new = ({"render_output_path": f"/out/{job}/s7_##"} for job in "ab")
    paths = ["/out/a/s7_07_L.png", "/out/a/7/mist0007.exr"]
    moved = kept.new_paths(paths, Origin(112, "", 7), old, new)
    assert moved == ["/out/b/s7_112_L.png", "/out/b/7/mist0112.exr"]


@pytest.mark.parametrize("name", ["mist.exr", "light12_0012.exr", "mist12.exr"])
def test_a_pass_whose_new_name_is_uncertain_is_refused(name: str) -> None:
    settings = {"render_output_path": "/out/####"}
    with pytest.raises(ValueError, match="the name"):
        kept.new_paths([f"/out/{name}"], Origin(7, "", 12), settings, settings)
