"""A job replaces frames under Blender's own names only as far as the artist has agreed."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.files.existing_output import existing_output
from flamenco_p2p.in_blender.results.marks import set_output_mark
from flamenco_p2p.rules.files.file_names import InvalidPath
from flamenco_p2p.store.local import OutputFolders
from flamenco_p2p.wire.files.transferred_files import ExistingOutput, ExistingOutputWanted
from tests.unit.files.test_output_folder import OutputFolder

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


def test_frames_of_the_artist_are_replaced_only_once_agreed(home: OutputFolder) -> None:
    home.put("0001.png", "delivered", FIRST)
    home.put("0003.png", "delivered", FIRST)
    for name in NAMES[1:]:
        (home.folder / name).write_text("painted")
    assert look(home) == ["0002.png", "0003.png"]
    home.put("0002.png", "new", NEXT)
    assert home.files()["0002.png"] == "painted"
    (home.folder / "0002 (farm).png").unlink()
    assert look(home, replace=True) == ["0002.png", "0003.png"]
    (home.folder / "0003.png").write_text("painted again")
    for name in NAMES:
        home.put(name, "newer", NEXT)
    assert home.files() == {
        "0001.png": "newer", "0002.png": "newer",
        "0003.png": "painted again", "0003 (farm).png": "newer", "0003.png.old": "painted",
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
