"""Unfinished frames are moved away; complete ones stay until their new ones arrive."""

import struct
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.files.images import ImageState, check_image
from flamenco_p2p.worker.blender.frame_files import (
    check_saved_frames,
    count_frames,
    expected_frame_patterns,
    move_unfinished_frames_aside,
    outdated_frames,
)


def picture(path: Path) -> Path:
    Image.effect_noise((64, 36), 50).save(path)
    return path


def exr(path: Path, *, rows: int = 4, finished: bool = True) -> Path:
    """Write an uncompressed OpenEXR file with empty rows, as its library does."""
    header = b"\x76\x2f\x31\x01" + struct.pack("<I", 2)
    box = struct.pack("<4i", 0, 0, 0, rows - 1)
    for name, kind, value in ((b"compression", b"c", b"\0"), (b"dataWindow", b"box2i", box)):
        header += name + b"\0" + kind + b"\0" + struct.pack("<I", len(value)) + value
    header += b"\0"
    first = len(header) + 8 * rows
    table = [first + 12 * row if finished else 0 for row in range(rows)]
    body = b"".join(struct.pack("<iI", row, 4) + b"data" for row in range(rows))
    path.write_bytes(header + struct.pack(f"<{rows}Q", *table) + body)
    return path


@pytest.mark.parametrize(
    ("args", "files"),
    [
        (["-o", "/d/######", "-F", "PNG", "-f", "1..2"], ["/d/000001.png", "/d/000002.png"]),
        (["--render-output", "/d/x", "--render-format", "OPEN_EXR", "--render-frame", "7"],
         ["/d/x0007.exr"]),
        (["-o", "/d/a##b###", "-F", "JPEG", "-f", "3"], ["/d/a##b003.jpg", "/d/a##b003.jpeg"]),
        (["-o", "/d/", "-F", "PNG", "-f", "3"], ["/d/0003.png"]),
        (["-o", "/d/b##.png", "-F", "TGA", "-f", "7"], ["/d/b07.tga"]),
        (["-o", "/d/#", "-f", "1"], ["/d/1.*"]),
        (["-o", "//r/#", "-F", "PNG", "-f", "1"], ["/job/r/1.png"]),
        (["-o", "/d/#", "-x", "0", "-f", "1"], ["/d/1"]),
        (["-o", "/d/#", "-F", "PNG", "-s", "1", "-e", "5", "-j", "2", "-a"],
         ["/d/1.png", "/d/3.png", "/d/5.png"]),
        (["-o", "/d/[a]#", "-F", "PNG", "-f", "1"], ["/d/[[]a]1.png"]),
        (["-f", "1", "-o", "/d/#"], []),
        (["-o", "/d/#", "-F", "PNG", "-a"], []),
        (["-o", "/d/#", "-F", "FFMPEG", "-f", "1"], []),
        (["-o", "/d/#", "-F", "PNG", "-f", "+1"], []),
        (["-o", "/d/#", "-F", "PNG", "-f", "abc"], []),
        (["-o", "/d/#", "--", "-f", "1"], []),
    ],
)  # fmt: skip
@pytest.mark.posix
def test_the_frames_of_a_command_line_are_predicted(args: list[str], files: list[str]) -> None:
    assert expected_frame_patterns(args, "/job/file.blend") == files


@pytest.mark.parametrize(
    ("args", "frames"),
    [
        (["-f", "1"], 1),
        (["-f", "1..3,7", "-f", "9"], 5),
        (["-f", "+1"], 1),
        (["-s", "1", "-e", "9", "-a"], 1),  # the .blend may have a step
        (["-o", "/x"], 0),
        (["--", "-a"], 0),
    ],
)
def test_the_least_number_of_frames_of_a_command_line_is_known(
    args: list[str], frames: int
) -> None:
    assert count_frames(args) == frames


def test_complete_frames_stay_and_incomplete_ones_are_moved_away(tmp_path: Path) -> None:
    whole = picture(tmp_path / "0001.png")
    torn = picture(tmp_path / "0002.png")
    torn.write_bytes(torn.read_bytes()[:-500])
    (tmp_path / "0003.png").touch()
    lines = move_unfinished_frames_aside(
        [str(tmp_path / f"000{n}.png") for n in (1, 2, 3, 4)], known=()
    )
    assert whole.exists()
    assert sorted(path.name for path in tmp_path.iterdir()) == [
        "0001.png",
        "0002.png.unfinished",
        "0003.png.unfinished",
    ]
    assert len(lines) == 2
    assert "0002.png.unfinished" in lines[0]


def test_moved_frames_never_replace_earlier_ones(tmp_path: Path) -> None:
    for _ in range(3):
        (tmp_path / "0001.png").touch()
        move_unfinished_frames_aside([str(tmp_path / "0001.png")], known=())
    assert sorted(path.name for path in tmp_path.iterdir()) == [
        "0001.png.unfinished",
        "0001.png.unfinished2",
        "0001.png.unfinished3",
    ]


def test_the_frames_of_an_earlier_round_are_outdated_and_stay(tmp_path: Path) -> None:
    old = picture(tmp_path / "0001.png")
    picture(tmp_path / "0002.png")
    patterns = [str(tmp_path / f"000{n}.png") for n in (1, 2)]
    assert outdated_frames(patterns, known=(), stale=[str(old)], from_scratch=False) == [str(old)]
    assert old.exists()


def test_with_from_scratch_all_frames_but_those_of_the_same_attempt_are_outdated(
    tmp_path: Path,
) -> None:
    old, own = picture(tmp_path / "0001.png"), picture(tmp_path / "0002.png")
    picture(tmp_path / "0003.png")
    patterns = [str(tmp_path / f"000{n}.png") for n in (1, 2)]
    assert outdated_frames(patterns, known={str(own)}, stale=(), from_scratch=True) == [str(old)]


def test_a_known_frame_is_not_checked_again(tmp_path: Path) -> None:
    strange = tmp_path / "0001.dpx"
    strange.write_bytes(b"of a kind nobody here can read")
    pattern = str(tmp_path / "0001.dpx")
    assert move_unfinished_frames_aside([pattern], known={str(strange)}) == []
    assert len(move_unfinished_frames_aside([pattern], known=())) == 1


def test_for_an_unknown_format_only_images_are_checked(tmp_path: Path) -> None:
    for name in ("0001.png", "0001.txt", "0001.png.old"):
        (tmp_path / name).touch()
    move_unfinished_frames_aside([str(tmp_path / "0001.*")], known=())
    assert sorted(path.name for path in tmp_path.iterdir()) == [
        "0001.png.old",
        "0001.png.unfinished",
        "0001.txt",
    ]


@pytest.mark.parametrize("name", ["x.png", "x.jpg", "x.tif", "x.webp", "x.bmp", "x.tga"])
def test_truncated_images_are_incomplete(tmp_path: Path, name: str) -> None:
    path = picture(tmp_path / name)
    assert check_image(path) is ImageState.WHOLE
    path.write_bytes(path.read_bytes()[: path.stat().st_size // 2])
    assert check_image(path) is ImageState.BROKEN


def test_a_png_with_a_damaged_byte_or_without_its_last_bytes_is_incomplete(tmp_path: Path) -> None:
    path = picture(tmp_path / "x.png")
    content = path.read_bytes()
    middle = len(content) // 2
    for damaged in (
        content[:middle] + bytes((content[middle] ^ 1,)) + content[middle + 1 :],
        content[:middle] + bytes(len(content) - middle),  # a disk may leave zeros
        content[:-1],
        content[:8],
    ):
        path.write_bytes(damaged)
        assert check_image(path) is ImageState.BROKEN


def test_a_format_that_only_another_program_can_read_is_not_checked(tmp_path: Path) -> None:
    path = tmp_path / "chart.eps"
    Image.new("L", (4, 4)).save(path)
    assert check_image(path) is ImageState.UNKNOWN


def test_a_video_is_not_offered_to_pillow(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Image, "open", lambda *_, **__: pytest.fail("it would load all formats"))
    (path := tmp_path / "shot.mp4").write_bytes(b"\0\0\0\x20ftypisom")
    assert check_image(path) is ImageState.UNKNOWN
    path.write_bytes(b"")
    assert check_image(path) is ImageState.BROKEN


def test_truncated_exr_images_are_incomplete(tmp_path: Path) -> None:
    path = exr(tmp_path / "x.exr")
    data = path.read_bytes()
    assert check_image(path) is ImageState.WHOLE
    for size in (len(data) - 1, len(data) // 2, 60, 9, 4):
        path.write_bytes(data[:size])
        assert check_image(path) is ImageState.BROKEN


def test_an_exr_whose_writer_was_interrupted_is_incomplete(tmp_path: Path) -> None:
    assert check_image(exr(tmp_path / "x.exr", finished=False)) is ImageState.BROKEN


def test_files_that_blender_reports_as_saved_are_checked(tmp_path: Path) -> None:
    good = picture(tmp_path / "1.png")
    empty = tmp_path / "2.png"
    empty.touch()
    assert check_saved_frames([str(good)]) is None
    wrong = check_saved_frames([str(good), str(empty), str(tmp_path / "3.png")]) or ""
    assert "2.png, but the file is incomplete" in wrong
    assert "3.png, but there is no such file" in wrong
