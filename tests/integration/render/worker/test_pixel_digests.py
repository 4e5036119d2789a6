"""Digests of frames depend on their pixels, and not on their metadata."""

from pathlib import Path

import pytest

from flamenco_p2p.common.formats.pixel_digests import pixel_digest
from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.projects.blenders import make


def test_only_other_pixels_change_a_digest(program: BlenderProgram, tmp_path: Path) -> None:
    make(program, tmp_path, "save_pictures")
    digests = {path: pixel_digest(path) for path in tmp_path.glob("*/*")}
    assert len(digests) == 15
    for folder in tmp_path.iterdir():
        first, second, other = (digests[folder / one] for one in ("first", "the second", "other"))
        assert first == second != other, folder.name


@pytest.mark.parametrize("start", [b"", b"\x89PNG", b"\xff\xd8\xff\xe0", b"v/1\x01\2\x10\0\0name"])
def test_a_damaged_file_has_a_digest(start: bytes, tmp_path: Path) -> None:
    (tmp_path / "frame").write_bytes(start)
    assert pixel_digest(tmp_path / "frame")
