"""Copying kept frames within a shared folder loses no retouch."""

import pytest

from flamenco_p2p.common.results.writer import Writer
from flamenco_p2p.files.partial_files import partial_path
from flamenco_p2p.submit import kept_frames


@pytest.fixture
def old(tmp_path):
    (old := tmp_path / "v1" / "0001.png").parent.mkdir()
    return old


@pytest.fixture
def new(tmp_path):
    (new := tmp_path / "v2" / "0001.png").parent.mkdir()
    return new


def keep(old, new):
    kept_frames._copy(kept_frames._OldFile(kept_frames._present(str(old)), None, str(new)), new)


def render(frame):
    (part := frame.with_name("rendered.part")).write_bytes(b"frame")
    Writer(None).put_in_place(part, frame)


def test_the_copy_of_a_frame_counts_as_the_farms(old, new):
    render(old)
    keep(old, new)
    assert Writer(None).is_farms(new)


def test_a_retouch_stays_a_persons_if_a_frame_takes_its_place_during_the_copy(
    old, new, monkeypatch
):
    old.write_bytes(b"paint")
    monkeypatch.setattr(kept_frames.disk, "flush", lambda _: render(old))
    keep(old, new)
    assert new.read_bytes() == b"paint"
    assert not Writer(None).is_farms(new)


@pytest.mark.posix
def test_nothing_is_written_through_the_leftover_of_a_killed_copy(old, new):
    render(old)
    (painted := new.with_name("painted.png")).write_bytes(b"paint")
    partial_path(new).hardlink_to(painted)
    keep(old, new)
    assert (new.read_bytes(), painted.read_bytes()) == (b"frame", b"paint")
