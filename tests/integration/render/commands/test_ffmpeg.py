"""The command line of `frames-to-video`, and the resulting videos."""

import asyncio
import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

from flamenco_p2p.common.results.staging import unstaged
from flamenco_p2p.worker import programs
from flamenco_p2p.worker.commands import CommandFailed, run_command
from flamenco_p2p.worker.programs import FfmpegProgram, Programs
from flamenco_p2p.worker.video.frames import VideoFrames, with_renamed_frames
from tests.unit.worker.recording_context import RecordingContext

VALUES: dict[str, Any] = {
    "exe": "/f",
    "exeArgs": "-v quiet",
    "argsBefore": ["-report"],
    "inputGlob": "path/to/renders/*.png",
    "fps": 10.0,
    "args": ["-c:v", "hevc"],
    "outputFile": "path/to/renders/preview.mkv",
}

# The wheel's FFmpeg starts ten times faster than one that must link its libraries.
DECODER = next(iter(programs._embedded_ffmpegs()), "ffmpeg")
ARGS = [
    *("-c:v", "h264", "-crf", "10", "-vf", "pad=ceil(iw/2)*2:ceil(ih/2)*2"),
    *("-pix_fmt", "yuv420p", "-y"),
]


async def failure(values: dict[str, Any], context: RecordingContext) -> str:
    with pytest.raises(CommandFailed) as failed:
        await run_command("frames-to-video", values, context)
    return str(failed.value)


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)  # FFmpeg's -report writes into the working directory


def make_frames(folder: Path) -> None:
    folder.mkdir()
    for number in range(1, 9):
        Image.new("RGB", (64, 36), (number * 30, 0, 0)).save(folder / f"{number:04d}.png")


async def made_of(tmp_path: Path, pattern: Path, fps: float = 24, **more: Any) -> list[int]:
    """Make the video `out.mp4`; return the frame shown by each of its pictures.

    The red of each picture is ten times its frame number.
    """
    return [round(red / 10) for red, _, _ in await colours_made_of(tmp_path, pattern, fps, **more)]


async def colours_made_of(
    tmp_path: Path, pattern: Path, fps: float = 24, **more: Any
) -> list[tuple[int, int, int]]:
    video = tmp_path / "out.mp4"
    values = {
        "exe": "ffmpeg",
        "fps": fps,
        "inputGlob": str(pattern),
        "outputFile": str(video),
        "args": ARGS,
        **more,
    }
    await run_command(
        "frames-to-video", values, RecordingContext(programs=Programs(ffmpeg=installed()))
    )
    return colours(video)


def installed() -> FfmpegProgram:
    """Return the FFmpeg to test; the variable FFMPEG names another one."""
    path = os.environ.get("FFMPEG") or shutil.which("ffmpeg") or DECODER
    return FfmpegProgram("installed", path)


def colours(video: Path) -> list[tuple[int, int, int]]:
    """Return the colour in the middle of each picture, as players show it."""
    folder = video.with_suffix(".decoded")
    folder.mkdir()
    argv = [DECODER, "-v", "error", "-i", str(video), "-fps_mode", "passthrough"]
    subprocess.run([*argv, str(folder / "%06d.png")], check=True)
    pictures = [Image.open(path).convert("RGB") for path in sorted(folder.iterdir())]
    return [image.getpixel((image.width // 2, image.height // 2)) for image in pictures]


def stream_of(video: Path) -> dict[str, Any]:
    return streams_of(video)[0]


def streams_of(video: Path) -> list[dict[str, Any]]:
    if shutil.which("ffprobe") is None:
        pytest.skip("FFmpeg is not installed")
    argv = ["ffprobe", "-v", "error", "-show_streams", "-of", "json", str(video)]
    answer = subprocess.run(argv, check=True, capture_output=True).stdout
    return json.loads(answer)["streams"]


def picture(path: Path, frame: int, size: tuple[int, int] = (64, 36)) -> None:
    path.parent.mkdir(exist_ok=True, parents=True)
    Image.new("RGB", size, (frame * 10, 100, 100)).save(path)


async def test_the_command_line_has_all_arguments_in_order(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    make_frames(tmp_path / "renders")
    context = RecordingContext()
    await failure({**VALUES, "inputGlob": str(tmp_path / "renders" / "*.png")}, context)
    argv = shlex.split(unstaged(context.command_line()))
    assert argv[:10] == ["/f", "-v", "quiet", "-report", "-r", "10", "-f", "concat", "-safe", "0"]
    assert argv[12:] == ["-c:v", "hevc", "-r", "10", "path/to/renders/preview.mkv"]


@pytest.mark.parametrize(
    ("fps", "rate"),
    [
        (60, "60/1"),
        (29.97, "30000/1001"),
        (23.976022856742713, "24000/1001"),  # Blender stores 1.001 with low precision
        (12.5, "25/2"),
        (1, "1/1"),
    ],
)
async def test_each_frame_is_shown_once_at_every_rate(
    tmp_path: Path, fps: float, rate: str
) -> None:
    for frame in range(1, 21):
        picture(tmp_path / "f" / f"{frame:04}.png", frame)
    shown = await made_of(tmp_path, tmp_path / "f" / "*.png", fps)
    assert shown == list(range(1, 21))
    assert stream_of(tmp_path / "out.mp4")["r_frame_rate"] == rate


async def test_a_video_shows_only_the_jobs_frames(tmp_path: Path) -> None:
    folder = tmp_path / "[WIP] it's {3} 100%03d"
    for name, frame in {
        "999998": 1, "999999": 2, "1000000": 3, "1000002": 5,
        "000007": 7, "999999_depth": 8, "1000001": 9, "copy of 999998": 10,
    }.items():  # fmt: skip
        picture(folder / f"{name}.png", frame)
    picture(folder / "999999.jpg", 11)
    (folder / "999998.png.old").write_bytes(b"")
    rendered = {
        "renderedPaths": [f"{folder}/######"],
        "renderedFrames": ["999998-1000000,1000002,1000003"],
    }
    shown = await made_of(tmp_path, folder / "*.png", **rendered)
    assert shown == [1, 2, 3, 5]


def test_frames_that_a_template_has_named_may_have_other_numbers(tmp_path: Path) -> None:
    names = ["0001_cam1.png", "0002_cam1.png", "0003_cam2.png"]
    for name in names:
        (tmp_path / name).touch()
    rendered = [(f"{tmp_path}/####_{{camera_name}}", "1-3")]
    frames = with_renamed_frames(VideoFrames([]), f"{tmp_path}/*.png", rendered, str(tmp_path))
    assert [Path(one.path).name for one in frames.found] == names


async def test_frames_in_another_format_are_found(tmp_path: Path) -> None:
    picture(tmp_path / "f" / "000004.jpg", 4)
    rendered = {"renderedPaths": [f"{tmp_path}/f/######"], "renderedFrames": ["4"]}
    assert await made_of(tmp_path, tmp_path / "f" / "*.png", **rendered) == [4]


@pytest.mark.parametrize(("encoders", "codec"), [(("libvpx-vp9", "mpeg4"), "vp9"), ((), "h264")])
async def test_ffmpeg_gets_only_arguments_that_it_supports(
    tmp_path: Path, encoders: tuple[str, ...], codec: str
) -> None:
    picture(tmp_path / "f" / "1.png", 9)
    program = FfmpegProgram("installed", installed().path, frozenset(encoders))
    values = {
        "exe": "ffmpeg", "fps": 24, "inputGlob": f"{tmp_path}/f/*.png", "args": ARGS,
        "outputFile": str(tmp_path / "out.mp4"),
    }  # fmt: skip
    await run_command(
        "frames-to-video", values, RecordingContext(programs=Programs(ffmpeg=program))
    )
    assert stream_of(tmp_path / "out.mp4")["codec_name"] == codec


async def test_the_first_view_of_stereo_frames_is_shown(tmp_path: Path) -> None:
    for frame in (1, 2):
        picture(tmp_path / "f" / f"{frame:06}_L.png", frame)
        picture(tmp_path / "f" / f"{frame:06}_R.png", frame + 10)
    rendered = {"renderedPaths": [f"{tmp_path}/f/######"], "renderedFrames": ["1,2"]}
    assert await made_of(tmp_path, tmp_path / "f" / "*.png", **rendered) == [1, 2]


async def test_frames_of_an_unknown_job_are_in_numerical_order(
    tmp_path: Path,
) -> None:
    for frame in (9, 10, 11):
        picture(tmp_path / "f" / f"shot_{frame}.png", frame)
    assert await made_of(tmp_path, tmp_path / "f" / "shot_*.{png,jpg}") == [9, 10, 11]


@pytest.mark.parametrize(
    ("kind", "size"), [("png", (1280, 720)), ("png", (65, 37)), ("jpg", (64, 36))]
)
async def test_a_video_has_the_colours_of_its_frames(
    tmp_path: Path, kind: str, size: tuple[int, int]
) -> None:
    colour = (30, 160, 60)
    (tmp_path / "f").mkdir()
    Image.new("RGB", size, colour).save(tmp_path / "f" / f"1.{kind}")
    (seen,) = await colours_made_of(tmp_path, tmp_path / "f" / f"*.{kind}")
    stream = stream_of(tmp_path / "out.mp4")
    assert max(abs(a - b) for a, b in zip(seen, colour, strict=True)) <= 3
    assert stream["color_space"] == stream["color_primaries"] == "bt709"


async def test_transparent_areas_are_black_and_frame_sizes_may_differ(tmp_path: Path) -> None:
    picture(tmp_path / "f" / "1.png", 20)
    Image.new("RGBA", (64, 36), (200, 200, 200, 0)).save(tmp_path / "f" / "2.png")
    picture(tmp_path / "f" / "3.png", 10, (32, 18))
    assert await made_of(tmp_path, tmp_path / "f" / "*.png") == [20, 0, 10]


async def test_a_failed_preview_video_is_a_remark_not_a_failure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "f").mkdir()
    (tmp_path / "f" / "1.png").write_bytes(b"no picture")
    video = tmp_path / "out.mp4"
    values = {
        "exe": "ffmpeg", "fps": 24, "inputGlob": str(tmp_path / "f" / "*.png"),
        "outputFile": str(video), "args": ARGS,
    }  # fmt: skip
    context = RecordingContext(programs=Programs(ffmpeg=installed()))
    await run_command("frames-to-video", {**values, "isPreview": True}, context)
    assert context.remarks[0].startswith(
        "There is no preview video. FFmpeg made no video. Its last"
    )
    assert not video.exists()
    assert "FFmpeg made no video." in await failure(values, context)
    monkeypatch.setattr("tempfile.tempdir", f"{tmp_path}/full")
    assert "Make room there." in await failure(values, context)


async def test_a_preview_that_a_full_disk_has_cut_off_is_deleted_and_named(tmp_path: Path) -> None:
    picture(tmp_path / "f" / "1.png", 1)
    like_ffmpeg_5 = (  # which exits with 0
        "import sys; open(sys.argv[-1], 'w').close(); "
        "print('Error writing trailer of out.mp4: No space left on device'); print('kb/s:220')"
    )
    values = {
        "exe": sys.executable, "argsBefore": ["-c", like_ffmpeg_5], "fps": 24, "isPreview": True,
        "inputGlob": str(tmp_path / "f" / "*.png"), "outputFile": str(tmp_path / "out.mp4"),
    }  # fmt: skip
    context = RecordingContext()
    await run_command("frames-to-video", values, context)
    (remark,) = context.remarks
    assert remark.startswith("There is no preview video.")
    assert "No space left" in remark
    assert not (tmp_path / "out.mp4").exists()


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"exe": ""}, 'mandatory parameter "exe" is missing'),
        ({"fps": 0}, 'mandatory parameter "fps" is missing'),
        ({"fps": "24"}, 'parameter "fps" has invalid value 24: bad type'),
        ({"inputGlob": ""}, 'mandatory parameter "inputGlob" is missing'),
        ({"outputFile": 3}, 'mandatory parameter "outputFile" is missing'),
        ({"args": "-y"}, "cannot convert to list of strings"),
        ({"exe": "ffmpeg"}, "No FFmpeg was found. To make videos on this machine, install Blender"),
    ],
)
async def test_errors_name_wrong_parameters(change: dict[str, Any], says: str) -> None:
    context = RecordingContext()
    assert says in await failure({**VALUES, **change}, context)
    assert not context.lines


@pytest.mark.parametrize("kind", ["installed", "embedded"])
async def test_both_kinds_of_ffmpeg_make_a_video(tmp_path: Path, kind: str) -> None:
    installed = shutil.which("ffmpeg")
    (embedded,) = await asyncio.to_thread(programs._embedded_ffmpegs)
    if kind == "installed" and installed is None:
        pytest.skip("FFmpeg is not installed")
    program = (
        FfmpegProgram("installed", installed)
        if kind == "installed"
        else FfmpegProgram("embedded", embedded)
    )
    make_frames(tmp_path / "frames")
    video = tmp_path / "out.mp4"
    context = RecordingContext(programs=Programs(ffmpeg=program))
    values = {
        "exe": "ffmpeg",
        "fps": 24.0,
        "inputGlob": str(tmp_path / "frames" / "*.png"),
        "outputFile": str(video),
        "args": ["-c:v", "h264", "-crf", "20", "-pix_fmt", "yuv420p", "-y"],
    }
    await run_command("frames-to-video", values, context)
    assert video.read_bytes()[4:8] == b"ftyp"
    assert any("frame=    8" in line for line in context.output())
    assert context.steps == 0


@pytest.mark.skipif(shutil.which("ffmpeg") is None, reason="FFmpeg is not installed")
async def test_a_failed_ffmpeg_fails_the_task_with_the_reason(tmp_path: Path) -> None:
    frames = tmp_path / "frames"
    pattern = f"{frames}/*.png"
    values = {**VALUES, "exe": shutil.which("ffmpeg"), "inputGlob": pattern}
    values |= {"exeArgs": "", "argsBefore": []}
    text = await failure(values, RecordingContext())
    assert text == f"There are no frames at {pattern}."
    make_frames(frames)
    text = await failure({**values, "args": ["-c:v", "nosuch"]}, RecordingContext())
    assert "Its last words: Unknown encoder 'nosuch' (command exited abnormally" in text
