"""A node shares its data folder with people and their cleaning tools."""

import shutil
from pathlib import Path

import pytest

from flamenco_p2p.common.machine.node_search import DATA_MARK, SUBFOLDER
from flamenco_p2p.common.machine.own_folders import MARK
from tests.integration.farm.terminal import Farm
from tests.trials.software.strangers import DATA_FILES, DATA_FOLDERS, Strangers

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """`uninstall` also deletes caches and add-ons of the user."""
    for name in ("HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path / "home"))


def render(farm: Farm, scene: Path, frame: int = 1) -> None:
    output = farm.folder / f"frames-{frame}" / "####"
    farm.run("submit", str(scene), "--frames", str(frame), "--output", str(output), "--wait")


def test_a_folder_with_other_things_gets_a_subfolder_that_commands_find(stopped: Farm) -> None:
    (strangers := Strangers()).write(stopped.data_dir, DATA_FILES)
    stopped.start("--no-worker")
    assert str(stopped.data_dir / SUBFOLDER) in "".join(stopped.first_words)
    assert "anna" in stopped.run("status").stdout
    stopped.run("uninstall", "--yes", "--lose-results")
    assert strangers.lost() == []
    assert strangers.others_in(stopped.data_dir) == []


def test_settings_among_other_things_are_never_ignored(stopped: Farm) -> None:
    Strangers().write(stopped.data_dir, ("flamenco-p2p.toml", "notes.txt"))
    assert "move flamenco-p2p.toml into it" in stopped.run_apart("--solo", expect=2).stderr


def test_a_folder_with_the_name_of_a_nodes_file_is_refused_and_stays(started: Farm) -> None:
    started.stop()
    (strangers := Strangers()).write(started.data_dir, ["left-the-farm/photo.jpg"])
    assert "Rename that folder" in started.run_apart("--solo", expect=2).stderr
    assert strangers.lost() == []
    assert not (started.data_dir / "attic").exists()


@pytest.mark.parametrize("has_marks", [True, False])
def test_removal_deletes_all_of_a_node_that_has_rendered_and_nothing_else(
    has_marks: bool, started: Farm, small_scene: Path
) -> None:
    render(started, small_scene)
    started.stop()
    if not has_marks:  # as released versions leave their folder
        for mark in (started.data_dir / DATA_MARK, *started.data_dir.rglob(f"*{MARK}")):
            mark.unlink()
    strangers = Strangers()
    strangers.write(started.data_dir, ["work/outputs/shot010/0001.png", "work/inputs/old/a.blend"])
    if has_marks:
        strangers.fill(started.data_dir, DATA_FOLDERS)
    started.start()
    render(started, small_scene, 2)
    started.run("uninstall", "--yes", "--lose-results")
    assert strangers.lost() == []
    assert strangers.others_in(started.data_dir) == []


def test_removal_deletes_nothing_through_a_link(started: Farm, tmp_path: Path) -> None:
    (strangers := Strangers()).write(tmp_path / "backups", ["farm.db.1"])
    (started.data_dir / "attic").symlink_to(tmp_path / "backups")
    started.run("uninstall", "--yes", "--lose-results")
    assert strangers.lost() == []


def test_folders_that_are_cleaned_away_are_made_again(started: Farm, small_scene: Path) -> None:
    render(started, small_scene)
    for folder in started.data_dir.iterdir():
        if folder.is_dir() and folder.name not in ("worker", "logs"):  # they have open files
            shutil.rmtree(folder, ignore_errors=True)
    render(started, small_scene, 2)
