"""Users without a name or a home folder, as in some containers."""

import os
import tempfile
from pathlib import Path

import pytest

from flamenco_p2p.system.tools import give_home, user_name

pytestmark = pytest.mark.posix


@pytest.fixture(autouse=True)
def _unnamed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def unknown(_: int) -> None:
        raise KeyError("uid not found")

    monkeypatch.setenv("HOME", "")  # so that it is restored
    for name in ("HOME", "LOGNAME", "USER", "LNAME", "USERNAME"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setattr("pwd.getpwuid", unknown)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))


def test_they_get_a_home_folder_that_stays_the_same() -> None:
    give_home()
    home = Path.home()
    assert home.is_dir()
    del os.environ["HOME"]
    give_home()
    assert Path.home() == home


def test_a_link_that_somebody_else_may_have_made_is_not_used(tmp_path: Path) -> None:
    elsewhere = tmp_path / "elsewhere"
    elsewhere.mkdir()
    (tmp_path / f"flamenco-p2p-{os.getuid()}").symlink_to(elsewhere)
    give_home()
    assert Path.home().is_dir()
    assert Path.home().resolve() != elsewhere


def test_a_file_in_its_place_does_no_harm(tmp_path: Path) -> None:
    (tmp_path / f"flamenco-p2p-{os.getuid()}").touch()
    give_home()
    assert Path.home().is_dir()


def test_they_are_called_somebody() -> None:
    assert user_name() == "somebody"
