"""Results take the names of existing files only as far as the artist has agreed."""

import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.common.results.marks import set_output_mark
from flamenco_p2p.farm.files import Retouches
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.files.existing_output import existing_output
from flamenco_p2p.rules.files.file_names import InvalidPath
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from tests.unit.files.blobs.test_store import blob_of
from tests.unit.files.test_output_folder import OutputFolder

pytestmark = pytest.mark.on_windows

FIRST, NEXT = JobId(b"1" * 16), JobId(b"\xee" * 16)  # a client's key makes ids without a time
NAMES = ("0001.png", "0002.png", "0003.png")


@pytest.fixture
def home(tmp_path: Path) -> Iterator[OutputFolder]:
    with closing(OutputFolders(tmp_path / "homes.db")) as homes:
        yield OutputFolder(tmp_path, homes)


def look(home: OutputFolder, *, writes_there: bool = False, **options: Any) -> list[str]:
    """Look for frames; return those that the farm did not deliver."""
    wanted = ExistingOutputWanted(
        blendfile="/shot.blend", folder=str(home.folder), names=NAMES, **options
    )
    return existing_output(wanted, home.homes, writes_there=writes_there).others


def test_frames_of_an_earlier_job_are_replaced_without_a_question(home: OutputFolder) -> None:
    for name in (*NAMES, "shot-1-3.mp4"):
        home.put(name, "old", FIRST)
    assert look(home) == []
    for name in (*NAMES, "shot-1-3.mp4"):
        home.put(name, "new", NEXT)
    assert home.files() == dict.fromkeys((*NAMES, "shot-1-3.mp4"), "new")


def test_frames_of_the_artist_give_up_their_names_only_once_agreed(home: OutputFolder) -> None:
    home.put("0001.png", "delivered", FIRST)
    home.put("0003.png", "delivered", FIRST)
    for name in NAMES[1:]:
        (home.folder / name).write_text("painted")
    assert look(home) == ["0002.png", "0003.png"]
    home.put("0002.png", "new", NEXT)
    assert home.files()["0002.png"] == "painted"
    (home.folder / "0002 (farm).png").unlink()
    assert look(home, replace=True) == ["0002.png", "0003.png"]
    assert sorted(home.files()) == [*NAMES]  # each stays until its new frame arrives
    (home.folder / "0003.png").write_text("painted again")
    for name in NAMES:
        home.put(name, "newer", NEXT)
    assert home.files() == {
        "0001.png": "newer", "0002.png": "newer", "0002.png.old": "painted",
        "0003.png": "newer", "0003.png.old": "painted again",
    }  # fmt: skip


def test_frames_that_machines_wrote_are_the_farms_until_somebody_changes_them(
    home: OutputFolder,
) -> None:
    home.folder.mkdir(exist_ok=True)
    for name in NAMES:
        (home.folder / name).write_text("written")
        set_output_mark(str(home.folder / name))
    assert look(home, writes_there=True, overwrites=True) == []
    (home.folder / "0001.png").write_text("painted")  # of the same size
    shutil.copy2(home.folder / "0003.png", home.folder / "0002.png")  # the artist holds a frame
    assert look(home, writes_there=True, overwrites=True, replace=True) == [*NAMES[:2]]
    assert sorted(home.files()) == [*NAMES]  # each stays until its new frame is saved


def test_copied_results_replace_frames_that_machines_wrote(home: OutputFolder) -> None:
    home.folder.mkdir(exist_ok=True)
    (home.folder / "0001.png").write_text("written")
    set_output_mark(str(home.folder / "0001.png"))
    assert look(home) == []
    home.put("0001.png", "new", NEXT)
    assert home.files() == {"0001.png": "new"}


def test_frames_that_machines_would_skip_are_moved_out_of_the_way(home: OutputFolder) -> None:
    home.put("0002.png", "delivered", FIRST)  # machines would skip this frame, too
    (home.folder / "0001.png").write_text("painted")
    assert look(home, writes_there=True) == ["0001.png", "0002.png"]
    assert sorted(home.files()) == ["0001.png", "0002.png"]
    look(home, writes_there=True, replace=True)
    assert home.files() == {"0001.png.old": "painted", "0002.png.old": "delivered"}


def test_a_missing_folder_has_no_frames_and_names_stay_below_it(home: OutputFolder) -> None:
    assert look(home, replace=True) == []
    with pytest.raises(InvalidPath):
        existing_output(
            ExistingOutputWanted(blendfile="", folder=str(home.folder), names=("../0001.png",)),
            home.homes,
            writes_there=False,
        )
    assert ExistingOutput(existing=[], others=[]) == existing_output(
        ExistingOutputWanted(blendfile="", folder=str(home.folder), names=()),
        home.homes,
        writes_there=False,
    )


def test_a_job_without_overwrite_lets_no_other_one_replace_the_frames_that_it_skips(
    home: OutputFolder,
) -> None:
    for name in ("0001.png", "0002.png", "mist0002.png", "shot.mp4"):
        home.put(name, "good", NEXT)
    (home.folder / "0002.png").unlink()
    wanted = ExistingOutputWanted(
        blendfile="/shot.blend", folder=str(home.folder), names=NAMES, passes=("mist0002.png",)
    )
    existing_output(wanted, home.homes, writes_there=False, by_node=True)
    home.put("0001.png", "pink", FIRST)
    home.put("0002.png", "good", JobId(b"3" * 16))  # the same as before, and then once more
    for name in ("0002.png", "mist0002.png", "shot.mp4"):
        home.put(name, "missing frames", JobId(b"3" * 16))
    assert home.files() == {
        "0001.png": "good", "0001 (farm).png": "pink", "0002.png": "missing frames",
        "mist0002.png": "missing frames", "shot.mp4": "missing frames",
    }  # fmt: skip


@pytest.mark.parametrize("move", [Path.rename, shutil.copytree], ids=["moved", "copied"])
def test_another_machine_tells_frames_from_retouches_after_the_project_has_moved(
    home: OutputFolder, tmp_path: Path, move: Any
) -> None:
    for name in NAMES:
        home.put(name, f"old {name}", FIRST)
    (home.folder / "0002.png").write_text("painted")
    (elsewhere := tmp_path / "elsewhere").mkdir()
    with closing(OutputFolders(elsewhere / "homes.db")) as homes:
        other = OutputFolder(elsewhere, homes)
        move(home.folder, other.folder)
        assert look(other, replace=True) == ["0002.png"]
        for name in NAMES:
            other.put(name, "new", NEXT)
        assert other.files() == dict.fromkeys(NAMES, "new") | {"0002.png.old": "painted"}


def test_frames_that_have_lost_their_times_are_known_by_their_content(home: OutputFolder) -> None:
    home.put("0001.png", "old", FIRST)
    (home.folder / "0001.png").touch()
    assert look(home) == []
    home.put("0001.png", "new", NEXT)
    assert home.files() == {"0001.png": "new"}


def test_an_unchanged_frame_is_not_read_again(
    home: OutputFolder, monkeypatch: pytest.MonkeyPatch
) -> None:
    home.put("0001.png", "old", FIRST)
    opened, real_open = [], open

    def noting_open(path: Any, *values: Any, **named: Any) -> Any:
        opened.append(path)
        return real_open(path, *values, **named)

    monkeypatch.setattr("builtins.open", noting_open)
    assert look(home) == []
    home.put("0001.png", "new", NEXT)
    assert opened
    assert not [path for path in opened if str(path).endswith("0001.png")]
    assert home.files() == {"0001.png": "new"}


@pytest.mark.posix
def test_a_link_gives_up_its_name_once_agreed_and_its_file_stays(
    home: OutputFolder, tmp_path: Path
) -> None:
    home.folder.mkdir(exist_ok=True)
    (painting := tmp_path / "painting").write_text("painted")
    (home.folder / "0001.png").symlink_to(painting)
    assert look(home, replace=True) == ["0001.png"]
    home.put("0001.png", "new", NEXT)
    assert (home.folder / "0001.png").read_text() == "new"
    assert (home.folder / "0001.png.old").readlink() == painting
    assert painting.read_text() == "painted"


def test_a_retouch_that_a_job_has_kept_never_counts_as_the_farms(home: OutputFolder) -> None:
    home.homes.add_retouches(home.folder, Retouches({blob_of(b"painted"): "elsewhere"}, {}))
    home.put("0001.png", "painted", FIRST)
    home.put("0001.png", "rendered again", FIRST)
    assert home.files() == {"0001.png": "rendered again", "0001.png.old": "painted"}


def test_the_unmarked_frames_of_an_older_version_are_still_the_farms(tmp_path: Path) -> None:
    with closing(OutputFolders(tmp_path / "homes.db")) as homes:
        (home := OutputFolder(tmp_path, homes)).put("0001.png", "old", FIRST)
    (home.folder / "0001.png").touch()
    with closing(sqlite3.connect(tmp_path / "homes.db")) as db:
        db.executescript("DROP TABLE contents; DROP TABLE written; PRAGMA user_version = 4")
    with closing(OutputFolders(tmp_path / "homes.db")) as homes:
        home = OutputFolder(tmp_path, homes)
        assert look(home) == []
        home.put("0001.png", "new", NEXT)
    assert home.files() == {"0001.png": "new"}
