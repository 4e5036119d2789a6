"""Files for a shared folder wait in a staging folder until they are complete."""

import os

import pytest

from flamenco_p2p.common.results.ledger import MARKS
from flamenco_p2p.common.results.staging import (
    discard_staged,
    new_staging_name,
    put_staged_in_place,
    unstaged,
)

pytestmark = pytest.mark.on_windows

ATTEMPT, OTHER_ATTEMPT = (f"{new_staging_name('task')[:-4]}{one}" for one in ("0a0a", "0b0b"))


def stage(folder, files, attempt=ATTEMPT):
    for name, content in files.items():
        (path := folder / attempt / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
    return folder / attempt


def names_in(folder):
    return sorted(one.relative_to(folder).as_posix() for one in folder.rglob("*"))


def test_the_attempts_of_a_task_share_a_hidden_folder():
    first, again, other = (new_staging_name(one).split("/")[0] for one in ("a", "a", "b"))
    assert first == again != other
    assert first.startswith(".")


@pytest.mark.parametrize("slash", ["/", "\\"])
def test_messages_name_the_places_of_staged_files(slash):
    saved = f"Saved: 'out/{new_staging_name('task')}/0001.png'".replace("/", slash)
    assert unstaged(saved) == f"Saved: 'out{slash}0001.png'"


def test_peoples_own_folders_keep_their_names_in_messages():
    assert unstaged("out/.first.part/0001/0001.png") == "out/.first.part/0001/0001.png"


def test_all_files_arrive_and_the_staging_folder_goes(tmp_path):
    staging = stage(tmp_path, {"0001.png": b"frame", "passes/depth/0001.exr": b"depth"})
    assert [*put_staged_in_place(staging)] == []
    assert names_in(tmp_path) == ["0001.png", "passes", "passes/depth", "passes/depth/0001.exr"]
    assert (tmp_path / "passes/depth/0001.exr").read_bytes() == b"depth"


def test_a_painted_file_is_set_aside_and_reported(tmp_path):
    (tmp_path / "0001.png").write_bytes(b"paint")
    (backup,) = put_staged_in_place(stage(tmp_path, {"0001.png": b"frame", "0002.png": b"next"}))
    assert (backup, backup.read_bytes()) == (tmp_path / "0001.png.old", b"paint")


def test_the_shared_ledger_knows_a_frame_that_has_lost_its_time(tmp_path):
    (tmp_path / MARKS).mkdir()
    assert [*put_staged_in_place(stage(tmp_path / "out", {"0001.png": b"first"}))] == []
    os.utime(tmp_path / "out/0001.png", (1_700_000_000, 1_700_000_000))
    assert [*put_staged_in_place(stage(tmp_path / "out", {"0001.png": b"again"}))] == []
    assert (tmp_path / "out/0001.png").read_bytes() == b"again"


def test_the_files_of_another_attempt_stay_staged(tmp_path):
    other = stage(tmp_path, {"0001.png": b"half"}, OTHER_ATTEMPT)
    assert [*put_staged_in_place(stage(tmp_path, {"0001.png": b"frame"}))] == []
    assert (other / "0001.png").read_bytes() == b"half"
    assert (tmp_path / "0001.png").read_bytes() == b"frame"


def test_an_error_names_the_place_and_leaves_the_file_staged(tmp_path):
    (tmp_path / "0001.png").mkdir()
    staging = stage(tmp_path, {"0001.png": b"frame"})
    with pytest.raises(IsADirectoryError) as raised:
        next(put_staged_in_place(staging))
    assert raised.value.filename2 == str(tmp_path / "0001.png")
    assert (staging / "0001.png").read_bytes() == b"frame"


def test_discarded_files_never_arrive(tmp_path):
    (tmp_path / "0001.png").write_bytes(b"paint")
    discard_staged(staging := stage(tmp_path, {"0001.png": b"half", "passes/0001.exr": b"half"}))
    assert [*put_staged_in_place(staging)] == []
    assert names_in(tmp_path) == ["0001.png"]
    assert (tmp_path / "0001.png").read_bytes() == b"paint"
