"""An older add-on offers the one of its node, and replaces itself by it."""

import errno
import json
import os
import subprocess
from pathlib import Path

import pytest

from blender_addon.core import addon_update
from blender_addon.core.errors import FarmError
from blender_addon.core.farm_client import FarmClient
from flamenco_p2p import __version__
from flamenco_p2p.distribution import archives

OLD = "0.0.9"
FARM = "http://127.0.0.1:9"
STEPS = Path(__file__).parents[1] / "blender" / "updating_itself.py"


@pytest.fixture
def old_addon(tmp_path: Path) -> Path:
    """The file of an older add-on, with a node inside."""
    (download := tmp_path / f"flamenco-p2p-{OLD}-linux-x86_64").write_text("the program")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(archives, "__version__", OLD)
        archives.write_addon_with_node(download, tmp_path / "old.zip", FARM)
    archives.addon_archive.cache_clear()
    return tmp_path / "old.zip"


@pytest.fixture
def installed(tmp_path: Path) -> Path:
    (folder := tmp_path / "addons" / "farm").mkdir(parents=True)
    (folder / "old.py").write_text("")
    return folder


@pytest.mark.parametrize(("own", "is_offered"), [(OLD, True), (__version__, False), ("99", False)])
def test_only_a_newer_addon_is_offered(
    client: FarmClient, monkeypatch: pytest.MonkeyPatch, own: str, is_offered: bool
) -> None:
    monkeypatch.setattr(addon_update, "VERSION", own)
    assert (addon_update.find_newer_addon(client) is not None) == is_offered


def test_the_old_addon_stays_if_the_new_one_cannot_take_its_place(
    client: FarmClient, installed: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    real_rename = Path.rename

    def rename(source: Path, target: Path) -> None:
        if source.suffix == ".new":
            raise PermissionError(errno.EACCES, "A virus scanner reads it")
        real_rename(source, target)

    monkeypatch.setattr(Path, "rename", rename)
    monkeypatch.setattr(addon_update, "BUSY_PAUSE_S", 0)
    with pytest.raises(FarmError, match="cannot be replaced: A virus scanner"):
        addon_update.update(client, installed)
    assert [one.name for one in installed.parent.rglob("*")] == ["farm", "old.py"]


def test_a_linked_folder_is_left_alone(client: FarmClient, installed: Path) -> None:
    (link := installed.with_name("link")).symlink_to(installed)
    with pytest.raises(FarmError, match="is a link"):
        addon_update.update(client, link)
    assert link.is_symlink()


@pytest.mark.real_blender
@pytest.mark.parametrize("kind", ["extension", "legacy"])
def test_the_addon_updates_itself_in_a_running_blender(
    node: str, old_addon: Path, tmp_path: Path, kind: str
) -> None:
    variables = {name: text for name, text in os.environ.items() if not name.startswith("PYTHON")}
    variables |= {"HOME": str(tmp_path), "XDG_CONFIG_HOME": str(tmp_path / "preferences")}
    result = tmp_path / "seen.json"
    done = subprocess.run(
        ["blender", "-b", "--python", STEPS, "--", kind, old_addon, result], env=variables,
        text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False,
    )  # fmt: skip
    assert result.exists(), done.stdout
    kept = {"preference": "mine", "farm": FARM, "carried": "the program", "beside it": []}
    kept["buttons in the status bar"] = 1
    assert json.loads(result.read_text()) == {
        "after a broken one": {"runs": OLD, "listed": OLD, "offered": True, **kept},
        "after the click": {"runs": __version__, "listed": __version__, "offered": False, **kept},
    }
