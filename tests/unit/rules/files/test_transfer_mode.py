"""The transfer mode of a job's files, and the job's settings in each mode."""

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.rules.files.transfer_mode import (
    choose_transfer_mode,
    local_path,
    output_folder,
    portable_settings,
)


def test_files_are_copied_unless_they_are_in_a_shared_folder() -> None:
    shared = ["/farm", "F:\\"]
    assert choose_transfer_mode("/farm/p/x.blend", shared, "auto").mode == "shared"
    assert "/farm" in choose_transfer_mode("/farm/p/x.blend", shared, "auto").reason
    assert choose_transfer_mode("F:/p/x.blend", shared, "auto").mode == "shared"
    assert choose_transfer_mode("/farms/x.blend", shared, "auto").mode == "peer"
    assert choose_transfer_mode("/home/x.blend", [], "auto").mode == "peer"
    assert choose_transfer_mode("/farm/x.blend", shared, "peer").mode == "peer"
    assert choose_transfer_mode("/home/x.blend", shared, "shared").mode == "shared"


def test_the_output_folder_is_the_chosen_one_or_that_of_the_settings() -> None:
    paths = {"render_output_root": "/out", "render_output_path": "/out/x/{timestamp}/####"}
    assert output_folder(paths) == "/out"
    assert output_folder(paths, "/out/x") == "/out/x"
    assert output_folder({"render_output_path": "C:\\out\\####"}) == "C:/out"
    assert output_folder({**paths, "render_output_root": "/elsewhere"}) == "/out/x"
    assert output_folder({"message": "hi"}) == ""
    with pytest.raises(Refused, match="not in the output folder “/home”"):
        output_folder(paths, "/home")


def test_portable_settings_have_no_path_of_a_single_machine() -> None:
    settings = {
        "blendfile": "/p/shots/x.blend", "script": "/tools/a b.py", "render_output_root": "/out",
        "render_output_path": "/out/x/{timestamp}/####", "frames": "1-10", "chunk_size": 3,
        "note": "/outer/space",
    }  # fmt: skip
    places = {"/p/shots/x.blend": "shots/x.blend", "/tools/a b.py": "_outside/tools/a b.py"}
    assert portable_settings(settings, "/out", places) == settings | {
        "blendfile": "{checkout}/shots/x.blend",
        "script": "{checkout}/_outside/tools/a b.py",
        "render_output_root": "{outputs}",
        "render_output_path": "{outputs}/x/{timestamp}/####",
    }


def test_invalid_output_paths_are_rejected_before_rendering() -> None:
    for name in ("A: take two", "a\\b", "../.."):
        with pytest.raises(Refused, match="Rename the job"):
            portable_settings({"render_output_path": f"/out/{name}/####"}, "/out", {})


def test_windows_paths_become_portable() -> None:
    settings = {"blendfile": "C:\\p\\x.blend", "render_output_path": "C:\\out\\x\\####"}
    assert portable_settings(settings, "C:\\out\\", {"C:/p/x.blend": "x.blend"}) == {
        "blendfile": "{checkout}/x.blend",
        "render_output_path": "{outputs}/x/####",
    }


def test_output_paths_are_resolved_on_the_artists_machine() -> None:
    assert local_path("{outputs}/x/1.png", "/out") == "/out/x/1.png"
    assert local_path("{outputs}/x/1.png", "") == "{outputs}/x/1.png"
    assert local_path("/shared/1.png", "/out") == "/shared/1.png"
