"""The writer replaces only what the farm has made, and sets all else aside."""

import errno
import os
import random
from pathlib import Path

import pytest

from flamenco_p2p.common.results import file_operations
from flamenco_p2p.common.results.ledger import SharedLedger
from flamenco_p2p.common.results.places import Place, SetAside
from flamenco_p2p.common.results.writer import UNFINISHED, Writer, is_backup, version_of

pytestmark = pytest.mark.on_windows

WHOLE_SECONDS_NS = (1_700_000_000 * 10**9,) * 2


@pytest.fixture
def frame(tmp_path):
    (tmp_path / "out").mkdir()
    return tmp_path / "out" / "0001.png"


@pytest.fixture
def writer(tmp_path):
    return Writer(SharedLedger(tmp_path / "ledger"))


def put(writer, target, content, **options):
    (new := target.parent.parent / "new.part").write_bytes(content)
    return writer.put_in_place(new, target, **options)


def beside(frame):
    return {one.name: one.read_bytes() for one in frame.parent.iterdir()}


def while_busy(monkeypatch, action):
    """Let the first renaming fail as if a viewer had the file open, and act during the pause."""
    real = os.replace

    def refuse(*_):
        monkeypatch.setattr(os, "replace", real)
        raise PermissionError(errno.EACCES, "the file is open")

    monkeypatch.setattr(os, "replace", refuse)
    monkeypatch.setattr(file_operations.time, "sleep", lambda _: action())


def test_a_frame_of_the_farm_is_replaced_without_a_backup(writer, frame):
    assert put(writer, frame, b"first") is None
    assert put(writer, frame, b"second") is None
    assert beside(frame) == {"0001.png": b"second"}


def test_a_marked_frame_is_replaced_on_a_machine_that_has_no_ledger(writer, frame):
    put(writer, frame, b"first")
    put(Writer(None), frame, b"second")
    assert beside(frame) == {"0001.png": b"second"}


def test_an_empty_placeholder_is_replaced(writer, frame):
    frame.touch()
    put(writer, frame, b"frame")
    assert beside(frame) == {"0001.png": b"frame"}


def test_a_retouch_of_the_same_size_is_set_aside(writer, frame):
    put(writer, frame, b"frame")
    frame.write_bytes(b"paint")
    assert put(writer, frame, b"again") == frame.with_name("0001.png.old")
    assert beside(frame) == {"0001.png": b"again", "0001.png.old": b"paint"}


def test_each_backup_gets_a_free_name(writer, frame):
    for content in (b"one", b"two", b"three"):
        frame.write_bytes(content)
        put(writer, frame, b"after " + content)
    assert beside(frame) == {
        "0001.png": b"after three", "0001.png.old": b"one", "0001.png.old2": b"two",
        "0001.png.old3": b"three",
    }  # fmt: skip


def test_the_same_retouch_is_set_aside_only_once(writer, frame):
    for content in (b"first", b"frame"):
        frame.write_bytes(b"paint")
        assert put(writer, frame, content) == frame.with_name("0001.png.old")
    assert beside(frame) == {"0001.png": b"frame", "0001.png.old": b"paint"}


def test_a_kept_retouch_never_counts_as_the_farms(writer, frame):
    put(writer, frame, b"paint", retouch_of="")
    put(writer, frame, b"frame")
    assert beside(frame) == {"0001.png": b"frame", "0001.png.old": b"paint"}


def test_a_retouch_stays_when_its_picture_is_rendered_again(writer, frame):
    put(writer, frame, b"frame")
    frame.write_bytes(b"paint")
    assert put(writer, frame, b"frame") is None
    assert beside(frame) == {"0001.png": b"paint"}


def test_each_picture_returns_with_its_own_retouch(writer, frame):
    for picture in (b"first", b"second"):
        put(writer, frame, picture)
        frame.write_bytes(b"paint on " + picture)
    for picture, other in ((b"first", b"second"), (b"second", b"first")):
        backup = put(writer, frame, picture)
        assert beside(frame) == {
            "0001.png": b"paint on " + picture, backup.name: b"paint on " + other,
        }  # fmt: skip


def test_a_retouch_that_was_changed_beside_its_place_does_not_return(writer, frame):
    put(writer, frame, b"first")
    frame.write_bytes(b"paint")
    put(writer, frame, b"second").write_bytes(b"other work")
    put(writer, frame, b"first")
    assert beside(frame) == {"0001.png": b"first", "0001.png.old": b"other work"}


def test_a_retouch_that_a_job_has_kept_stays_over_its_picture(writer, frame):
    put(writer, other := frame.with_name("0002.png"), b"frame")
    put(writer, frame, b"paint", retouch_of=writer.place(other).picture)
    put(writer, frame, b"frame")
    assert frame.read_bytes() == b"paint"


def test_a_file_that_was_there_before_the_first_frame_never_returns(writer, frame):
    frame.write_bytes(b"own render")
    for picture in (b"first", b"second", b"first"):
        put(writer, frame, picture)
    assert beside(frame) == {"0001.png": b"first", "0001.png.old": b"own render"}


def test_a_record_cannot_bring_another_file_into_the_place(writer, frame, tmp_path):
    put(writer, frame, b"first")
    (notes := frame.with_name("notes.txt")).write_bytes(b"notes")
    forged = SetAside(writer.place(frame).picture, notes.name, version_of(notes).state)
    SharedLedger(tmp_path / "ledger").set_place(frame, Place(set_aside=(forged,)))
    put(writer, frame, b"first")
    assert beside(frame) == {"0001.png": b"first", "notes.txt": b"notes"}


@pytest.mark.parametrize("seed", range(30))
def test_the_place_always_shows_the_last_retouch_of_its_picture(writer, frame, seed):
    rng, shown = random.Random(seed), {}
    for step in range(25):
        put(writer, frame, picture := b"picture %d" % rng.randrange(4))
        assert frame.read_bytes() == shown.get(picture, picture)
        if rng.random() < 0.4:
            frame.write_bytes(paint := b"paint %d" % step)
            shown[picture] = paint
        lasting = [shown.get(picture, picture), *(shown[one] for one in shown if one != picture)]
        assert sorted(beside(frame).values()) == sorted(lasting)


@pytest.mark.parametrize(
    ("found", "backups"), [(b"frame", {}), (b"paint", {"0001.png.old": b"paint"})]
)
def test_the_content_decides_on_a_disk_with_coarse_times(writer, frame, found, backups):
    put(writer, frame, b"frame")
    frame.write_bytes(found)
    os.utime(frame, ns=WHOLE_SECONDS_NS)
    put(writer, frame, b"again")
    assert beside(frame) == {"0001.png": b"again", **backups}


def test_a_frame_without_mark_and_ledger_is_set_aside(writer, frame):
    put(writer, frame, b"first")
    os.utime(frame, ns=WHOLE_SECONDS_NS)
    put(Writer(None), frame, b"second")
    assert beside(frame) == {"0001.png": b"second", "0001.png.old": b"first"}


def test_a_busy_frame_is_replaced_when_it_is_free(writer, frame, monkeypatch):
    put(writer, frame, b"first")
    while_busy(monkeypatch, lambda: None)
    put(writer, frame, b"second")
    assert beside(frame) == {"0001.png": b"second"}


def test_a_retouch_that_is_saved_while_the_frame_is_busy_is_set_aside(writer, frame, monkeypatch):
    put(writer, frame, b"first")
    while_busy(monkeypatch, lambda: frame.write_bytes(b"painted"))
    put(writer, frame, b"second")
    assert beside(frame) == {"0001.png": b"second", "0001.png.old": b"painted"}


def test_a_file_that_takes_a_free_name_is_set_aside_on_a_disk_without_links(
    writer, frame, monkeypatch
):
    monkeypatch.setattr(file_operations, "link", lambda *_: False)
    while_busy(monkeypatch, lambda: frame.write_bytes(b"paint"))
    put(writer, frame, b"frame")
    assert beside(frame) == {"0001.png": b"frame", "0001.png.old": b"paint"}


def test_a_retouch_is_set_aside_again_if_its_backup_goes_meanwhile(writer, frame, monkeypatch):
    backup = frame.with_name("0001.png.old")
    for path in (frame, backup):
        path.write_bytes(b"paint")
    while_busy(monkeypatch, backup.unlink)
    put(writer, frame, b"frame")
    assert beside(frame) == {"0001.png": b"frame", "0001.png.old": b"paint"}


@pytest.mark.parametrize("method", [Writer.set_aside, Writer.protect])
def test_a_file_that_is_saved_under_the_backups_name_meanwhile_stays(
    writer, frame, monkeypatch, method
):
    frame.write_bytes(b"paint")
    while_busy(monkeypatch, lambda: frame.with_name("0001.png.old").write_bytes(b"own backup"))
    assert method(writer, frame).read_bytes() == b"paint"
    assert beside(frame)["0001.png.old"] == b"own backup"


def test_a_folder_in_the_place_stays_and_is_an_error(writer, frame):
    frame.mkdir()
    (frame / "notes.txt").write_bytes(b"notes")
    with pytest.raises(IsADirectoryError):
        put(writer, frame, b"frame")
    assert os.listdir(frame.parent) == ["0001.png"]  # noqa: PTH208 -- only names
    assert (frame / "notes.txt").read_bytes() == b"notes"


def test_a_stopped_writer_leaves_the_folder_as_it_is(frame):
    def stop():
        raise TimeoutError

    frame.write_bytes(b"paint")
    with pytest.raises(TimeoutError):
        put(Writer(None, stop), frame, b"frame")
    assert beside(frame) == {"0001.png": b"paint"}


@pytest.mark.posix
@pytest.mark.parametrize("link", [Path.symlink_to, Path.hardlink_to])
def test_nothing_is_written_through_a_link(writer, frame, tmp_path, link):
    (texture := tmp_path / "texture.png").write_bytes(b"paint")
    link(frame, texture)
    assert put(writer, frame, b"frame").samefile(texture)
    assert (frame.read_bytes(), texture.read_bytes()) == (b"frame", b"paint")


@pytest.mark.posix
def test_a_link_to_a_frame_of_the_farm_is_a_persons(writer, frame):
    put(writer, held := frame.with_name("0002.png"), b"held")
    frame.symlink_to(held)
    assert put(writer, frame, b"frame").readlink() == held


@pytest.mark.posix
def test_a_dangling_link_is_set_aside(writer, frame, tmp_path):
    frame.symlink_to(away := tmp_path / "on another disk.png")
    assert put(writer, frame, b"frame").readlink() == away
    assert frame.read_bytes() == b"frame"
    assert not away.exists()


@pytest.mark.posix
def test_a_dangling_link_keeps_the_name_of_a_backup(writer, frame, tmp_path):
    frame.with_name("0001.png.old").symlink_to(away := tmp_path / "on another disk.png")
    frame.write_bytes(b"paint")
    assert put(writer, frame, b"frame").name == "0001.png.old2"
    assert not away.exists()


def test_the_names_of_backups_are_recognized(writer, frame):
    for ending in ("old", "old", UNFINISHED):
        frame.write_bytes(b"paint")
        assert is_backup(writer.set_aside(frame, ending).name)
    assert not any(map(is_backup, ("0001.png", "gold", "0001.old.png")))


def test_a_protected_retouch_keeps_its_name_and_gets_one_backup(writer, frame):
    frame.write_bytes(b"paint")
    assert writer.protect(frame) == writer.protect(frame) == frame.with_name("0001.png.old")
    frame.write_bytes(b"script")
    assert beside(frame) == {"0001.png": b"script", "0001.png.old": b"paint"}


def test_a_missing_file_a_folder_and_a_frame_of_the_farm_need_no_protection(writer, frame):
    assert writer.protect(frame) is None
    assert writer.protect(frame.parent) is None
    put(writer, frame, b"frame")
    assert writer.protect(frame) is None
    assert beside(frame) == {"0001.png": b"frame"}


@pytest.mark.posix
@pytest.mark.parametrize("link", [Path.symlink_to, Path.hardlink_to])
def test_a_protected_link_becomes_a_copy(writer, frame, tmp_path, link):
    (texture := tmp_path / "texture.png").write_bytes(b"paint")
    link(frame, texture)
    assert writer.protect(frame).samefile(texture)
    assert beside(frame) == {"0001.png": b"paint", "0001.png.old": b"paint"}
    frame.write_bytes(b"script")
    assert texture.read_bytes() == b"paint"


@pytest.mark.posix
def test_a_protected_dangling_link_is_set_aside(writer, frame, tmp_path):
    frame.symlink_to(away := tmp_path / "on another disk.png")
    assert writer.protect(frame).readlink() == away
    assert not os.path.lexists(frame)
