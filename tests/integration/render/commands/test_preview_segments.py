"""A preview is joined from segments, which FFmpeg or Blender encodes and later versions reuse."""

import asyncio
import os
import shutil
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any

import psutil
import pytest
from PIL import Image

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.worker.commands import run_command
from flamenco_p2p.worker.programs import BlenderProgram, FfmpegProgram, Programs
from flamenco_p2p.worker.video import encoders, segments
from flamenco_p2p.worker.video.pool import SegmentEncoders
from tests.integration.render.commands.test_blender_video import loud_from, values
from tests.integration.render.commands.test_ffmpeg import (
    ARGS,
    DECODER,
    colours,
    picture,
    streams_of,
)
from tests.support.projects.blenders import make
from tests.unit.worker.recording_context import RecordingContext

FRAMES = [*range(1, 18)]  # The third segment has a single frame.
WITH_FFMPEG = Programs(ffmpeg=FfmpegProgram("embedded", DECODER))


@dataclass
class Shot:
    root: Path
    programs: Programs = WITH_FFMPEG

    def __post_init__(self) -> None:
        self.folder = self.root / "frames"
        self.video = self.folder / "preview.mp4"
        for frame in FRAMES:
            picture(self.frame(frame), frame)

    def frame(self, number: int) -> Path:
        return self.folder / f"{number:06}.png"

    async def make_preview(self, **more: Any) -> list[str]:
        """Return what the task's log says about segments."""
        self.video.unlink(missing_ok=True)
        context = RecordingContext(
            programs=self.programs,
            folders=TaskFolders(checkout=str(self.root), outputs=str(self.folder)),
            segment_encoders=SegmentEncoders(self.root / "data"),
        )
        order = values(self.folder, "png", "1-17", isPreview=True, **more)
        await run_command("frames-to-video", order, context)
        assert not context.remarks
        assert not any(map(psutil.pid_exists, context.started))
        return [line for line in context.lines if " segments" in line and "pid=" not in line]

    def shown(self) -> list[int]:
        shutil.rmtree(self.video.with_suffix(".decoded"), ignore_errors=True)
        return [round(red / 10) for red, _, _ in colours(self.video)]


@pytest.fixture(autouse=True)
def _short_segments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(segments, "_MIN_PIXELS", 0)


@pytest.fixture(params=["FFmpeg", "Blender"])
def shot(request: pytest.FixtureRequest, forked_embedded: BlenderProgram, tmp_path: Path) -> Shot:
    ffmpeg = WITH_FFMPEG.ffmpeg if request.param == "FFmpeg" else None
    return Shot(tmp_path, Programs((forked_embedded,), ffmpeg))


@pytest.mark.each_wheel
async def test_after_a_fix_only_its_segment_is_encoded_again(shot: Shot) -> None:
    assert await shot.make_preview(fps=29.97) == ["Encoding 3 of the video's 3 segments"]
    assert shot.shown() == FRAMES
    Image.new("RGBA", (64, 36), (200, 200, 200, 0)).save(shot.frame(10))
    assert await shot.make_preview(fps=29.97) == ["Encoding 1 of the video's 3 segments"]
    assert shot.shown() == [0 if frame == 10 else frame for frame in FRAMES]
    (stream,) = streams_of(shot.video)
    assert (stream["r_frame_rate"], stream["start_pts"]) == ("30000/1001", 0)
    assert stream["duration_ts"] * Fraction(stream["time_base"]) == 17 * Fraction(1001, 30000)


@pytest.mark.each_wheel
async def test_a_joined_preview_has_the_scenes_sound(
    shot: Shot, forked_embedded: BlenderProgram
) -> None:
    await asyncio.to_thread(make, forked_embedded, shot.root, "make_film")
    assert await shot.make_preview(sound=True) == ["Encoding 3 of the video's 3 segments"]
    assert shot.shown() == FRAMES
    assert [one["codec_name"] for one in streams_of(shot.video)] == ["h264", "aac"]
    assert loud_from(shot.video) == pytest.approx(0.5, abs=0.05)


def test_blender_encodes_segments_only_of_pictures_that_tell_their_pixels_shape(
    tmp_path: Path,
) -> None:
    for name in ("frame.png", "frame.jpg"):
        picture(tmp_path / name, 1)
    blender = encoders.Blender((), (5, 2, 0), Fraction(24))
    assert segments.segment_length(str(tmp_path / "frame.png"), blender)
    assert segments.segment_length(str(tmp_path / "frame.jpg"), blender) is None


async def test_frames_of_two_sizes_make_a_video_in_one_piece(tmp_path: Path) -> None:
    shot = Shot(tmp_path)
    picture(shot.frame(17), 17, (32, 18))
    assert "differ in size" in (await shot.make_preview())[-1]
    assert shot.shown() == FRAMES


async def test_a_filter_that_depends_on_the_time_sees_the_whole_video(tmp_path: Path) -> None:
    shot = Shot(tmp_path)
    assert not await shot.make_preview(args=[*ARGS, "-vf", "fade=out:12:1"])
    assert shot.shown()[13:] == [0] * 4


async def test_a_damaged_segment_costs_only_time(tmp_path: Path) -> None:
    shot = Shot(tmp_path)
    await shot.make_preview()
    stored = next((tmp_path / "data" / segments.FOLDER).iterdir())
    stored.write_bytes(stored.read_bytes()[:-20])
    assert "in one piece" in (await shot.make_preview())[-1]
    assert shot.shown() == FRAMES
    assert len(await shot.make_preview()) == 1


async def test_a_segment_that_lacks_a_picture_is_not_stored(tmp_path: Path) -> None:
    shot = Shot(tmp_path)
    shot.frame(12).write_bytes(b"no picture")
    assert "in one piece" in (await shot.make_preview())[-1]


def test_the_cache_keeps_the_segments_that_were_used_last(tmp_path: Path) -> None:
    cache = segments.SegmentCache(tmp_path)
    used, unused = (segments.Segment(letter * 64, ()) for letter in "ab")
    (tmp_path / segments.FOLDER).mkdir(parents=True)
    for made_s, segment in enumerate((used, unused)):
        cache.path(segment).write_bytes(bytes(100))
        os.utime(cache.path(segment), (made_s, made_s))
    cache.mark_used([used])
    cache.trim(150)
    assert (cache.has(used), cache.has(unused)) == (True, False)
