"""Only what the artist allows leaves the machine, and programs in add-ons keep their platform."""

import os
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.config import os_name
from flamenco_p2p.submit.profile_files import profile_files, profile_problems
from flamenco_p2p.wire.submissions import BlenderProfile, UsedAddon

pytestmark = pytest.mark.on_windows


@pytest.fixture
def addon(tmp_path: Path) -> Path:
    folder = tmp_path / "shapes"
    for name in ("__init__.py", "deep/one.py", "__pycache__/one.pyc", ".git/HEAD"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("")
    return folder


def files(profile: BlenderProfile, folder: Path) -> dict[str, Path]:
    (folder / "temporary").mkdir()
    found = profile_files(profile, folder / "temporary").files
    return {one.place: Path(os.fsdecode(one.path)) for one in found}


def test_an_addon_is_copied_without_what_it_has_cached(addon: Path, tmp_path: Path) -> None:
    uses = UsedAddon(module="bl_ext.user_default.shapes", path=str(addon), copy=True)
    found = files(BlenderProfile(addons=(uses,)), tmp_path)
    place = "blender-profile/addons/bl_ext/user_default/shapes"
    assert set(found) == {
        f"{place}/__init__.py", f"{place}/deep/one.py", "blender-profile/profile.json",
    }  # fmt: skip
    described = msgspec.json.decode(
        found["blender-profile/profile.json"].read_bytes(), type=BlenderProfile
    )
    assert described.addons[0].path == ""


def test_nothing_is_copied_without_consent(addon: Path, tmp_path: Path) -> None:
    uses = UsedAddon(module="shapes", title="Shapes 1.2", path=str(addon), reason="it glows")
    profile = BlenderProfile(addons=(uses,))
    assert files(profile, tmp_path) == {}
    for copies_files in (True, False):
        (problem,) = profile_problems(profile, copies_files=copies_files)
        assert "“Shapes 1.2”: it glows" in problem.sentence
        assert not problem.blocks


@pytest.mark.parametrize("name", ["solver.cp311-win_amd64.pyd", "libsolver.so.4", "solver.dylib"])
def test_an_addon_with_programs_runs_on_this_platform_only(
    addon: Path, tmp_path: Path, name: str
) -> None:
    uses = UsedAddon(module="shapes", path=str(addon), copy=True)
    assert profile_files(BlenderProfile(addons=(uses,)), tmp_path).platform == ""
    (addon / "deep" / name).touch()
    assert profile_files(BlenderProfile(addons=(uses,)), tmp_path).platform == os_name()


def test_a_missing_colour_configuration_is_named(tmp_path: Path) -> None:
    config = tmp_path / "config.ocio"
    found = profile_files(BlenderProfile(colours=str(config)), tmp_path)
    (problem,) = found.problems
    assert str(config) in problem.sentence
    assert problem.blocks


def test_a_damaged_archive_of_colours_is_named(tmp_path: Path) -> None:
    (config := tmp_path / "show.ocioz").write_text("junk")
    (problem,) = profile_files(BlenderProfile(colours=str(config)), tmp_path).problems
    assert "is damaged" in problem.sentence
    assert problem.blocks


def test_a_colour_configuration_of_blender_is_named_only(tmp_path: Path) -> None:
    (path,) = files(BlenderProfile(colours="ocio://default"), tmp_path).values()
    assert msgspec.json.decode(path.read_bytes()) == {"colours": "ocio://default"}
