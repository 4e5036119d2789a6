"""Blender's part in a video: the scene's sound, look and settings."""

import asyncio
import io
import math
import shutil
import subprocess
from array import array
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

from flamenco_p2p.rules.jobs.worker_commands import apply_overrides
from flamenco_p2p.worker.blender.pictures import Conversion, convert
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.commands.context import CommandFailed
from flamenco_p2p.worker.commands.ffmpeg import sound_runs
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.integration.render.commands.test_ffmpeg import (
    ARGS,
    DECODER,
    colours,
    installed,
    picture,
    streams_of,
)
from tests.support.forked_blender import OPTIONS
from tests.support.on_disk import files_below
from tests.support.projects.blenders import make
from tests.support.projects.older import save_with_xvid
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.main_blender

BLENDER = ("blender", " ".join(OPTIONS))
STUDIO_COLOURS = """
ocio_profile_version: 1
roles: {scene_linear: lin, texture_paint: lin, color_picking: tv, data: raw,
  default_float: lin, default_byte: tv, default_sequencer: tv}
displays:
  Monitor:
    - !<View> {name: Graded, colorspace: graded}
    - !<View> {name: Raw, colorspace: raw}
colorspaces:
  - !<ColorSpace> {name: lin}
  - !<ColorSpace> {name: raw, isdata: true}
  - !<ColorSpace> {name: tv, to_reference: !<ExponentTransform> {value: [2.2, 2.2, 2.2, 1]}}
  - !<ColorSpace> {name: graded, to_reference: !<ExponentTransform> {value: [1.5, 1.5, 1.5, 1]}}
"""


@pytest.fixture(scope="module")
def made_film(forked: BlenderProgram, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("film")
    make(forked, folder, "make_film")
    return folder


@pytest.fixture
def _film(made_film: Path, tmp_path: Path) -> None:
    """Put the files of `make_film` into the test's folder."""
    shutil.copytree(made_film, tmp_path, dirs_exist_ok=True)


def loud_from(video: Path) -> float:
    """Return after how many seconds the sound begins."""
    argv = [DECODER, "-i", str(video), "-af", "silencedetect=n=-40dB:d=0.05", "-f", "null", "-"]
    output = subprocess.run(argv, capture_output=True, text=True, check=True).stderr
    return float(output.partition("silence_end: ")[2].split()[0])


def values(folder: Path, kind: str, frames: str, **more: Any) -> dict[str, Any]:
    return {
        "exe": "ffmpeg", "fps": 10, "inputGlob": f"{folder}/*.{kind}", "args": ARGS,
        "outputFile": f"{folder}/preview.mp4", "renderedPaths": [f"{folder}/######"],
        "renderedFrames": [frames], "renderedBy": [*BLENDER, f"{folder.parent}/film.blend"], **more,
    }  # fmt: skip


@pytest.mark.usefixtures("_film")
async def test_videos_look_and_sound_like_the_scene(
    program: BlenderProgram, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((program,), installed()))

    # A video with the scene's settings has Blender's file name.
    folder = tmp_path / "{all} frames"
    for frame in range(5, 10):
        picture(folder / f"{frame:06}.png", frame)
    await run_command(
        "frames-to-video", values(folder, "png", "5-9", asTheScene=True, sound=True), context
    )
    video = folder / "film_0005-0009.mkv"
    assert [round(red / 10) for red, _, _ in colours(video)] == [5, 6, 7, 8, 9]
    pictures, sound = streams_of(video)
    assert (pictures["codec_name"], sound["codec_name"]) == ("h264", "aac")
    assert pictures["color_primaries"] == "bt709"
    assert (sound["channels"], sound["sample_rate"]) == (6, "96000")
    assert loud_from(video) == pytest.approx(0.1, abs=0.05)

    # Frames for further work get the scene's look, and the sound matches the frames.
    folder = tmp_path / "hdr"
    await run_command("frames-to-video", values(folder, "{exr,hdr}", "4,5", sound=True), context)
    shown = colours(folder / "preview.mp4")
    assert len(shown) == 2
    for colour in shown:
        assert colour == pytest.approx((175, 175, 175), abs=3)  # twice as bright as 128 on a screen
    assert len(streams_of(folder / "preview.mp4")) == 1  # these frames are silent
    assert not context.remarks


@pytest.mark.each_wheel
@pytest.mark.usefixtures("_film")
async def test_a_video_whose_codec_or_container_does_not_work_gets_another_one(
    program: BlenderProgram, tmp_path: Path
) -> None:
    await asyncio.to_thread(save_with_xvid, tmp_path / "film.blend", tmp_path / "old.blend")
    for file, scene in (("film", "unplayable"), ("old", "Scene")):
        context = RecordingContext(programs=Programs((program,), installed()))
        picture(tmp_path / file / "000005.png", 5, (33, 16))
        rendered_by = [*BLENDER, f"{tmp_path}/{file}.blend", scene]
        order = values(tmp_path / file, "png", "5", asTheScene=True, renderedBy=rendered_by)
        await run_command("frames-to-video", order, context)
        (video,) = (tmp_path / file).glob("film*")
        assert video.name == "film_0005-0005.mp4"
        assert streams_of(video)[0]["codec_name"] == "h264"
        codec, size = context.remarks
        assert size.startswith("The video has 34 by 16 pixels")
        assert "cannot make videos with the scene's codec" in codec


@pytest.mark.each_wheel
async def test_video_and_full_size_show_the_composite_of_layers_and_of_one_eye(
    program: BlenderProgram, tmp_path: Path
) -> None:
    await asyncio.to_thread(make, program, tmp_path, "make_layers")
    context = RecordingContext(programs=Programs((program,), installed()))
    await run_command("frames-to-video", values(tmp_path / "layers", "exr", "1,2"), context)
    video, red = tmp_path / "layers/preview.mp4", pytest.approx((255, 0, 0), abs=5)
    assert (colours(video), streams_of(video)[0]["width"]) == ([red, red], 32)
    view = {"view_transform": "Standard", "OCIO_configuration": True}
    eye = Conversion(tmp_path / "stereo/000001_L.exr", "000001_L.exr", "", 0, view)
    png, answer = await convert(program, eye)
    assert Image.open(io.BytesIO(png)).getpixel((16, 8)) == red
    assert "Not taken from the scene: OCIO configuration." in answer


@pytest.mark.each_wheel
async def test_videos_have_the_colours_and_tags_of_blenders_own(
    program: BlenderProgram, tmp_path: Path
) -> None:
    def tags(video: Path) -> list[str]:
        (stream,) = streams_of(video)
        return [stream.get(name, "bt709") for name in ("color_primaries", "color_transfer")]

    await asyncio.to_thread(make, program, tmp_path, "make_colours")
    videos = files_below(tmp_path, "film.mkv")
    assert videos
    for own in videos:
        context = RecordingContext(programs=Programs((program,), installed()))
        folder = own.with_name("frames")
        await run_command("frames-to-video", values(folder, "png", "1", asTheScene=True), context)
        await run_command("frames-to-video", values(folder, "png", "1"), context)
        assert colours(folder / own.name)[0] == pytest.approx(colours(own)[0], abs=1), own
        assert tags(folder / own.name) == tags(own)
        # A preview names the curve of sRGB as players expect it; newer Blenders don't for P3.
        usual = [one.replace("iec61966-2-1", "bt709") for one in tags(own)]
        assert tags(folder / "preview.mp4") == usual
        assert bool(context.remarks) == ("PQ" in own.parent.name)


@pytest.mark.usefixtures("_film")
async def test_a_video_has_the_overridden_format_or_fails(
    program: BlenderProgram, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((program,), installed()))
    picture(tmp_path / "frames" / "000005.png", 5)
    order = values(tmp_path / "frames", "png", "5", asTheScene=True)

    async def make_with(overrides: dict[str, Any]) -> None:
        (command,) = apply_overrides([{"name": "frames-to-video", "parameters": order}], overrides)
        await run_command("frames-to-video", command["parameters"], context)

    await make_with({"of_an_addon.size": 1, "render.fps": 30, "render.ffmpeg.codec": "FFV1"})
    video = streams_of(tmp_path / "frames" / "film_0005-0005.mkv")[0]
    assert (video["codec_name"], video["r_frame_rate"]) == ("ffv1", "30/1")
    with pytest.raises(CommandFailed, match=r"render\.ffmpeg\.format does not hold"):
        await make_with({"render.ffmpeg.format": "WEBM", "render.ffmpeg.codec": "H264"})


@pytest.mark.usefixtures("_film")
async def test_a_video_keeps_an_odd_size_if_it_can_and_is_never_split(
    program: BlenderProgram, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((program,), installed()))
    picture(tmp_path / "frames" / "000005.png", 5, (33, 17))
    order = values(tmp_path / "frames", "png", "5", asTheScene=True)
    overrides = {"render.ffmpeg.codec": "WEBM", "render.ffmpeg.use_autosplit": True}
    (command,) = apply_overrides([{"name": "frames-to-video", "parameters": order}], overrides)
    await run_command("frames-to-video", command["parameters"], context)
    video = streams_of(tmp_path / "frames" / "film_0005-0005.mkv")[0]
    assert (video["codec_name"], video["width"], video["height"]) == ("vp9", 33, 17)
    (remark,) = context.remarks
    assert "ignores Autosplit" in remark


@pytest.mark.usefixtures("_film")
async def test_frames_of_another_size_fill_the_video(
    program: BlenderProgram, tmp_path: Path
) -> None:
    context = RecordingContext(programs=Programs((program,), installed()))
    for frame, size in ((5, (64, 32)), (6, (16, 8)), (7, (64, 32))):
        picture(tmp_path / "frames" / f"{frame:06}.png", 20, size)
    order = values(tmp_path / "frames", "png", "5-7", asTheScene=True)
    await run_command("frames-to-video", order, context)
    colours(video := tmp_path / "frames" / "film_0005-0007.mkv")
    decoded = sorted(video.with_suffix(".decoded").iterdir())
    reds = [Image.open(path).getpixel((8, 8))[0] for path in decoded]  # outside the small one
    assert reds == pytest.approx([200] * 3, abs=25)
    (remark,) = context.remarks
    assert "all at 64 by 32 pixels" in remark


def samples_of(video: Path) -> array[float]:
    """Return the first 0.45 s of a stereo sound; codecs fill up its end."""
    argv = [DECODER, "-i", str(video), "-f", "f32le", "-"]
    return array("f", subprocess.run(argv, capture_output=True, check=True).stdout)[:43_200]


@pytest.mark.each_wheel
@pytest.mark.real_program
async def test_the_sound_has_the_samples_of_blenders_own_video(
    program: BlenderProgram, tmp_path: Path
) -> None:
    await asyncio.to_thread(make, program, tmp_path, "make_sounds")
    context = RecordingContext(programs=Programs((program,), installed()))
    folder, errors = tmp_path / "frames", {}
    for frame in range(5, 17):
        picture(folder / f"{frame:06}.png", frame)
    limits = {"speaker": 0.005, "volumes": 0.05, "loud": 0.005, "keyed": 0.005}
    for name in limits:
        rendered_by = [*BLENDER, f"{tmp_path}/{name}.blend"]
        order = values(folder, "png", "5-16", asTheScene=True, sound=True, renderedBy=rendered_by)
        await run_command("frames-to-video", order, context)
        own, made = (samples_of(each / f"{name}.mkv") for each in (tmp_path, folder))
        errors[name] = math.dist(own, made) / math.hypot(*own)
    assert errors == {name: pytest.approx(0, abs=limit) for name, limit in limits.items()}
    assert [round(red / 10) for red, _, _ in colours(folder / "speaker.mkv")] == [*range(5, 17)]


async def test_without_ffmpeg_blender_makes_the_video_with_a_studios_colours(
    embedded_blender: BlenderProgram, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "config.ocio").write_text(STUDIO_COLOURS)
    monkeypatch.setenv("OCIO", str(tmp_path / "config.ocio"))
    picture(tmp_path / "f" / "000003.png", 12)
    context = RecordingContext(programs=Programs((embedded_blender,)))
    order = values(tmp_path / "f", "png", "3", renderedBy=[])
    await run_command("frames-to-video", order, context)
    assert [round(red / 10) for red, _, _ in colours(tmp_path / "f" / "preview.mp4")] == [12]
    (stream,) = streams_of(tmp_path / "f" / "preview.mp4")
    assert stream["r_frame_rate"] == "10/1"


@pytest.mark.parametrize(
    ("frames", "runs"),
    [
        ([5], [(5, 1)]),
        ([*range(1, 30), *range(50, 90)], [(1, 29), (50, 40)]),
        ([1, 4, 7, 10], [(1, 4)]),
        ([1, 2, 9, 10, 11, 12], [(1, 2), (9, 4)]),
        ([1, 7, 12], [(1, 1), (7, 1), (12, 1)]),
    ],
)
def test_sound_follows_the_frames_unless_they_have_a_step(
    frames: list[int], runs: list[tuple[int, int]]
) -> None:
    assert sound_runs(frames) == runs


@pytest.mark.each_wheel
async def test_a_final_video_has_the_chosen_settings_or_else_is_a_good_mp4(
    program: BlenderProgram, tmp_path: Path
) -> None:
    await asyncio.to_thread(make, program, tmp_path, "make_picture_scenes")
    context = RecordingContext(programs=Programs((program,), installed()))

    async def make_final(kind: str, frames: str, scene: str) -> None:
        order = values(tmp_path / kind, kind, frames, isFinal=True, sound=True)
        order["outputFile"] = f"{tmp_path}/{kind}-final.mp4"
        order["renderedBy"].append(scene)
        await run_command("frames-to-video", order, context)

    for frame in range(5, 10):
        picture(tmp_path / "png" / f"{frame:06}.png", frame, (33, 16))
    (video := tmp_path / "png-final.mp4").write_text("the artist's")
    await make_final("png", "5-10", "Scene")
    assert "lacks frame 10" in context.remarks.pop()
    await make_final("png", "5-9", "Scene")
    assert (tmp_path / "png-final.mp4.old").read_text() == "the artist's"
    assert [round(red / 10) for red, _, _ in colours(video)] == [5, 6, 7, 8, 9]
    pictures, sound = streams_of(video)
    facts = [pictures[name] for name in ("codec_name", "pix_fmt", "width", "r_frame_rate")]
    assert (*facts, sound["codec_name"]) == ("h264", "yuv420p", 34, "10/1", "aac")
    assert loud_from(video) == pytest.approx(0.1, abs=0.05)

    await make_final("exr", "5,6", "chosen")
    video = tmp_path / "exr-final.mov"
    assert [one["codec_name"] for one in streams_of(video)] == ["qtrle", "pcm_s16le"]
    assert len(colours(video)) == 2
    with Image.open(tmp_path / "exr-final.decoded/000001.png") as shown:
        assert shown.getpixel((9, 9)) == pytest.approx((175, 175, 175, 128), abs=3)
