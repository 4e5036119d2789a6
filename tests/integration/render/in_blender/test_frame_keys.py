"""If the pixels of frames differ, so do their keys. The scenes are in `tests/trials/frame_keys`."""

from pathlib import Path

import pytest

from flamenco_p2p.worker.programs import BlenderProgram
from tests.trials.frame_keys.__main__ import GROUPS, try_keys


def _check(program: BlenderProgram, folder: Path, **wanted: object) -> None:
    count, failures = try_keys(program.argv, folder, **wanted)
    assert not failures, failures
    assert count


@pytest.mark.each_wheel
@pytest.mark.bpy("5.2")
def test_an_edit_that_shows_changes_the_key(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    _check(forked_embedded, tmp_path, group="edits")


def test_only_frames_that_differ_have_different_keys(
    forked: BlenderProgram, tmp_path: Path
) -> None:
    _check(forked, tmp_path, group="motions")


def test_a_scene_that_cannot_have_keys_names_why(forked: BlenderProgram, tmp_path: Path) -> None:
    _check(forked, tmp_path, group="obstacles")


def test_keys_ignore_the_editor_and_the_worker(forked: BlenderProgram, tmp_path: Path) -> None:
    _check(forked, tmp_path, group="invariances")


def test_a_dump_of_the_inputs_names_what_was_edited(forked: BlenderProgram, tmp_path: Path) -> None:
    _check(forked, tmp_path, group="dumps")


@pytest.mark.bpy("5.3")
@pytest.mark.parametrize("group", [one for one in GROUPS if one != "edits"])
def test_the_other_cases_hold_in_the_newest_blender(
    forked_embedded: BlenderProgram, tmp_path: Path, group: str
) -> None:
    """The group `edits` has a test of its own, which also runs in 5.2."""
    _check(forked_embedded, tmp_path, group=group)


@pytest.mark.each_wheel
@pytest.mark.bpy("5.2")
@pytest.mark.parametrize("animated", [False, True])
def test_no_property_of_a_sample_changes_pixels_unnoticed(
    forked_embedded: BlenderProgram, tmp_path: Path, *, animated: bool
) -> None:
    _check(forked_embedded, tmp_path, engine="CYCLES", count=20, animated=animated)
