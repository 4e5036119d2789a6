"""Marks and the ledger of a shared folder tell which files the farm has made."""

import hashlib
import os

import pytest

from flamenco_p2p.common.results.file_operations import PIECE_BYTES
from flamenco_p2p.common.results.ledger import MARKS, digest_of, ledger_of
from flamenco_p2p.common.results.marks import has_output_mark, set_output_mark

pytestmark = pytest.mark.on_windows

FRAME, SIMILAR = "ab" + "1" * 62, "ab" + "2" * 62


@pytest.fixture
def shared(tmp_path):
    (tmp_path / "nas" / MARKS).mkdir(parents=True)
    return tmp_path / "nas"


def test_each_folder_below_a_shared_one_has_the_same_ledger(shared):
    ledger_of(shared / "shot" / "not yet there").add_made(FRAME)
    assert ledger_of(shared).has_made(FRAME)
    assert not ledger_of(shared).has_made(SIMILAR)


def test_a_folder_that_is_not_shared_has_no_ledger(shared):
    assert ledger_of(shared.parent / "desktop") is None


def test_the_ledger_moves_with_its_folder(shared):
    ledger_of(shared).add_made(FRAME)
    shared.rename(moved := shared.with_name("archive"))
    assert ledger_of(moved).has_made(FRAME)


def test_half_a_line_counts_for_nothing_and_spoils_no_other(shared):
    (ledger := ledger_of(shared)).add_made(SIMILAR)
    (file,) = (shared / MARKS).glob("*/*")
    file.write_bytes(file.read_bytes()[:16])
    ledger.add_made(FRAME)
    assert ledger.has_made(FRAME)
    assert not ledger.has_made(SIMILAR)


def test_a_ledger_that_cannot_be_written_knows_nothing(shared):
    (shared / MARKS / "results").write_bytes(b"a file in the place of its folder")
    (ledger := ledger_of(shared)).add_made(FRAME)
    assert not ledger.has_made(FRAME)


def test_reading_a_large_file_reports_progress(tmp_path):
    (video := tmp_path / "shot.mp4").write_bytes(content := bytes(2 * PIECE_BYTES + 1))
    reports = []
    assert digest_of(video, lambda: reports.append(1)) == hashlib.sha256(content).hexdigest()
    assert len(reports) == 3


def test_a_mark_holds_only_under_the_name_for_which_it_was_set(tmp_path):
    (part := tmp_path / "new.part").write_bytes(b"frame")
    set_output_mark(str(part), "elsewhere/0001.png")
    assert not has_output_mark(str(part))
    assert has_output_mark(str(part.rename(tmp_path / "0001.png")))


def test_another_size_breaks_the_mark_even_if_the_time_is_kept(tmp_path):
    (frame := tmp_path / "0001.png").write_bytes(b"frame")
    set_output_mark(str(frame))
    marked_ns = frame.stat().st_mtime_ns
    frame.write_bytes(b"painted")
    os.utime(frame, ns=(marked_ns, marked_ns))
    assert not has_output_mark(str(frame))
