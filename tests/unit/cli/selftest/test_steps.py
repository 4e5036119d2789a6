"""How the self-test checks results."""

import hashlib
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.cli.selftest import FRAME_COUNT, PICTURE_SIZE, find_result_errors
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.files.transferred_files import MadeFile

VIDEO = b"".join(
    (8 + len(part)).to_bytes(4, "big") + kind + part
    for kind, part in ((b"ftyp", b"isom"), (b"mdat", b"pictures"), (b"moov", b"index"))
)


def records(folder: Path) -> list[MadeFile]:
    """Return the farm's records of the files in a folder."""
    files = [
        {
            "path": path.name,
            "sha": hashlib.sha256(path.read_bytes()).hexdigest(),
            "size": path.stat().st_size,
            "at": 0,
        }
        for path in sorted(folder.iterdir())
    ]
    return as_record(files, list[MadeFile])


@pytest.fixture
def results(tmp_path: Path) -> Path:
    for number in range(1, FRAME_COUNT + 1):
        Image.new("RGB", PICTURE_SIZE).save(tmp_path / f"{number:06}.png")
    (tmp_path / "1-3.mp4").write_bytes(VIDEO)
    return tmp_path


def test_complete_results_have_no_errors(results: Path) -> None:
    assert find_result_errors(results, records(results)) == []


def test_a_changed_result_is_reported(results: Path) -> None:
    known = records(results)
    Image.new("RGB", PICTURE_SIZE, "red").save(results / "000002.png")
    assert find_result_errors(results, known) == [
        "000002.png is missing, or differs from the farm's record."
    ]


def test_incomplete_results_are_reported_even_if_the_farm_recorded_them(results: Path) -> None:
    Image.new("RGB", (8, 8)).save(results / "000001.png")
    (results / "000003.png").unlink()
    (results / "1-3.mp4").write_bytes(VIDEO[:-2])
    assert find_result_errors(results, records(results)) == [
        "000001.png is not a complete image.",
        f"There are {FRAME_COUNT - 1} frames instead of {FRAME_COUNT}.",
        "1-3.mp4 is not a complete video.",
    ]


def test_a_missing_video_is_reported(results: Path) -> None:
    (results / "1-3.mp4").unlink()
    assert find_result_errors(results, records(results)) == ["There is no video."]
