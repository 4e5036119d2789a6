"""Where the add-on is found."""

import os
import shutil
from pathlib import Path

import pytest

from flamenco_p2p.common.machine import addon_notes
from flamenco_p2p.common.machine.blender_variables import remember_blender
from flamenco_p2p.common.machine.node_search import user_folder
from flamenco_p2p.distribution.addon_search import is_in_any_blender

pytestmark = pytest.mark.linux


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    for name in [name for name in os.environ if name.startswith(("XDG_", "BLENDER_USER"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    return tmp_path


def install(folder: Path) -> Path:
    folder.mkdir(parents=True)
    (folder / "__init__.py").touch()
    return folder


def remember(blender: Path) -> None:
    blender.parent.mkdir(parents=True)
    blender.touch()
    remember_blender(user_folder(os.environ), str(blender), {})


@pytest.mark.parametrize(
    "place",
    [
        ".config/blender/5.2/extensions/user_default/flamenco_p2p",
        ".config/blender/3.6/scripts/addons/flamenco_p2p_addon",
        "Library/Application Support/Blender/5.3/extensions/farm/flamenco_p2p",
        "apps/blender/portable/extensions/user_default/flamenco_p2p",
        "apps/blender/4.1/scripts/addons/flamenco_p2p_addon",
    ],
)
def test_the_addon_is_found_until_its_files_are_gone(home: Path, place: str) -> None:
    remember(home / "apps/blender/blender")
    folder = install(home / place)
    assert is_in_any_blender() is True
    (folder / "__init__.py").unlink()
    assert is_in_any_blender() is False


@pytest.mark.filterwarnings("ignore::ResourceWarning")  # the reader leaves closing it to Python
def test_damaged_preferences_name_no_folder(home: Path) -> None:
    (config := home / ".config/blender/5.2/config").mkdir(parents=True)
    (config / "userpref.blend").write_bytes(b"BLENDER-v500 and no more")
    assert is_in_any_blender() is False


@pytest.mark.parametrize("is_linked", [False, True])
def test_an_unplugged_drive_is_not_an_uninstalled_addon(home: Path, is_linked: bool) -> None:
    (drive := home / "stick").mkdir()
    (home / "link").symlink_to(drive / "scripts")
    folder = install(drive / "scripts/addons/flamenco_p2p_addon")
    named = home / "link/addons/flamenco_p2p_addon" if is_linked else folder
    addon_notes.note_addon_folder(os.environ, named)
    assert is_in_any_blender() is True
    (drive / "scripts").rename(home / "away")
    assert is_in_any_blender() is None
    (home / "away").rename(drive / "scripts")
    shutil.rmtree(folder)
    assert is_in_any_blender() is False


def test_a_deleted_blender_is_gone_but_one_on_an_unplugged_drive_may_have_the_addon(home) -> None:
    remember(home / "apps/blender/blender")
    shutil.rmtree(home / "apps/blender")
    assert is_in_any_blender() is None
    (home / "apps/another program").mkdir()
    assert is_in_any_blender() is False
