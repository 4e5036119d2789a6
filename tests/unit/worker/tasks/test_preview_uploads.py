"""Previews and thumbnails of a task's frames on their way to the farm."""

import asyncio
import io
import os
import threading
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.files.artifacts.previews import read_look
from flamenco_p2p.worker.tasks import task_files
from flamenco_p2p.worker.tasks.task_files import (
    FramePicture,
    PreviewUploader,
    large_preview,
    make_thumbnail_and_preview,
)


def picture(path: Path, mode: str, size: tuple[int, int], colour: object) -> Path:
    Image.new(mode, size, colour).save(path)  # type: ignore[arg-type]  # one stub for all modes
    return path


def seen(jpeg: bytes | None, kind: str = "JPEG") -> Image.Image:
    assert jpeg is not None
    image = Image.open(io.BytesIO(jpeg))
    assert image.format == kind
    return image


def as_jpeg(path: Path) -> bytes | None:
    pictures = make_thumbnail_and_preview(path)
    return None if pictures is None else large_preview(pictures.decoded)


@asynccontextmanager
async def running(
    show: Callable[[str, bytes], Awaitable[None]],
    keep: Callable[[str, str, bytes], Awaitable[None]] | None = None,
) -> AsyncIterator[PreviewUploader]:
    async def forget(task: str, digits: str, still: bytes) -> None:
        """Nobody looks at stills in this test."""

    async def keep_each(thumbnails) -> None:
        for one in thumbnails:
            await (keep or forget)(one.task, one.digits, one.picture)

    previews = PreviewUploader(show, keep_each)
    async with asyncio.TaskGroup() as tasks:
        work = tasks.create_task(previews.run())
        try:
            async with asyncio.timeout(60):
                yield previews
        finally:
            work.cancel()


def test_a_large_image_is_reduced_and_keeps_its_proportions(tmp_path: Path) -> None:
    path = picture(tmp_path / "a.png", "RGB", (3840, 1080), (10, 200, 30))
    assert seen(as_jpeg(path)).size == (1920, 540)


def test_an_unknown_image_format_gets_no_preview(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.worker.tasks.task_files.IMAGE_FORMATS", ("A NEWER KIND",))
    assert make_thumbnail_and_preview(picture(tmp_path / "a.png", "RGB", (64, 36), 0)) is None


def test_a_small_image_keeps_its_size(tmp_path: Path) -> None:
    path = picture(tmp_path / "a.jpg", "RGB", (64, 36), (10, 200, 30))
    assert seen(as_jpeg(path)).size == (64, 36)


@pytest.mark.parametrize("kind", ["jpg", "png", "tif", "webp", "bmp", "tga", "jp2"])
def test_many_image_formats_get_a_preview(tmp_path: Path, kind: str) -> None:
    path = picture(tmp_path / f"a.{kind}", "RGB", (64, 36), (10, 200, 30))
    assert seen(as_jpeg(path)).size == (64, 36)


def test_transparent_areas_become_black(tmp_path: Path) -> None:
    path = picture(tmp_path / "a.png", "RGBA", (32, 32), (255, 255, 255, 0))
    assert seen(as_jpeg(path)).getpixel((8, 8)) == (0, 0, 0)


@pytest.mark.parametrize(("mode", "colour"), [("RGBA", (200, 200, 200, 128)), ("LA", (200, 128))])
def test_half_transparent_areas_become_darker(tmp_path: Path, mode: str, colour: object) -> None:
    path = picture(tmp_path / "a.png", mode, (2000, 32), colour)
    assert seen(as_jpeg(path)).getpixel((8, 8)) == (100, 100, 100)


def test_sixteen_bit_grey_images_stay_grey(tmp_path: Path) -> None:
    path = picture(tmp_path / "a.png", "I;16", (32, 32), 128 * 256)
    assert seen(as_jpeg(path)).getpixel((8, 8)) == 128


def test_the_format_is_detected_from_the_content_not_the_name(tmp_path: Path) -> None:
    path = picture(tmp_path / "a.png", "RGB", (32, 32), (1, 2, 3)).rename(tmp_path / "a.exr")
    assert as_jpeg(path) is not None


@pytest.mark.parametrize("content", [b"", b"\x76\x2f\x31\x01 an EXR", b"\x89PNG\r\n\x1a\n torn"])
def test_unreadable_files_get_no_preview(tmp_path: Path, content: bytes) -> None:
    path = tmp_path / "a.png"
    path.write_bytes(content)
    assert as_jpeg(path) is None
    assert as_jpeg(tmp_path / "absent.png") is None


async def test_only_the_newest_readable_image_is_uploaded_in_full_size(tmp_path: Path) -> None:
    shown: asyncio.Queue[tuple[str, Image.Image]] = asyncio.Queue()
    free = asyncio.Event()

    async def show(task: str, jpeg: bytes) -> None:
        shown.put_nowait((task, seen(jpeg)))
        await free.wait()

    sizes = {name: (size, 32) for name, size in (("1", 32), ("2", 48), ("3", 64))}
    for name, size in sizes.items():
        picture(tmp_path / f"{name}.png", "RGB", size, (1, 2, 3))
    (tmp_path / "4.exr").write_bytes(b"\x76\x2f\x31\x01")
    async with running(show) as previews:
        previews.enqueue(FramePicture("task-1", tmp_path / "1.png"))
        assert (await shown.get())[1].size == sizes["1"]
        for name in ("2.png", "3.png", "4.exr"):  # while the first one is on its way
            previews.enqueue(FramePicture("task-1", tmp_path / name))
        free.set()
        assert (await shown.get())[1].size == sizes["3"]
    assert shown.empty()


async def test_a_refused_preview_does_not_stop_the_uploads(tmp_path: Path) -> None:
    calls: asyncio.Queue[str] = asyncio.Queue()

    async def show(task: str, _jpeg: bytes) -> None:
        calls.put_nowait(task)
        raise FarmSaid(429, "too many")

    path = picture(tmp_path / "1.png", "RGB", (32, 32), (1, 2, 3))
    async with running(show) as previews:
        previews.enqueue(FramePicture("task-1", path))
        assert await calls.get() == "task-1"
        previews.enqueue(FramePicture("task-2", path))
        assert await calls.get() == "task-2"


async def test_every_frame_gets_a_thumbnail(
    tmp_path: Path,
) -> None:
    kept: asyncio.Queue[tuple[str, str, Image.Image]] = asyncio.Queue()
    free = asyncio.Event()

    async def show(_task: str, _jpeg: bytes) -> None:
        await free.wait()

    async def keep(task: str, digits: str, still: bytes) -> None:
        kept.put_nowait((task, digits, seen(still, "JPEG")))

    async with running(show, keep) as previews:
        for number in range(1, 5):
            path = picture(
                tmp_path / f"shot_{number:04}{'_L' * (number % 2)}.png",
                "RGB",
                (1920, 800),
                (1, 2, 3),
            )
            previews.enqueue(FramePicture("task-1", path))
        previews.enqueue(
            FramePicture("task-1", picture(tmp_path / "sheet.png", "RGB", (8, 8), (1, 2, 3)))
        )
        free.set()
        got = [await kept.get() for _ in range(4)]
    assert {digits for _, digits, _ in got} == {"0001", "0002", "0003", "0004"}
    assert {still.size for _, _, still in got} == {(960, 400)}


async def test_a_thumbnail_shows_the_frame_and_not_one_of_its_passes(tmp_path: Path) -> None:
    kept: asyncio.Queue[tuple[str, int]] = asyncio.Queue()

    async def show(_task: str, _jpeg: bytes) -> None:
        """Nobody looks at these in this test."""

    async def keep(_task: str, digits: str, still: bytes) -> None:
        kept.put_nowait((digits, seen(still, "JPEG").width))

    async with running(show, keep) as previews:
        for name, width in (("depth_0007", 32), ("000007", 64), ("000008", 64)):
            path = picture(tmp_path / f"{name}.png", "RGB", (width, 32), (1, 2, 3))
            previews.enqueue(FramePicture("task-1", path))
        assert [await kept.get() for _ in range(2)] == [("0007", 64), ("0008", 64)]
        previews.enqueue(FramePicture("task-1", tmp_path / "000008.png"))
        assert await kept.get() == ("0008", 64)


async def test_the_picture_of_a_frame_is_uploaded_with_its_invalid_pixels_and_deleted(
    tmp_path: Path,
) -> None:
    kept = asyncio.Queue[tuple[str, bytes]]()

    async def show(task: str, jpeg: bytes) -> None:
        """Nobody looks at large pictures in this test."""

    async def keep(task: str, digits: str, still: bytes) -> None:
        kept.put_nowait((digits, still))

    shown = picture(tmp_path / "0007.jpg", "RGB", (64, 36), 0)
    async with running(show, keep) as previews:
        previews.enqueue(FramePicture("task", shown, 0.25))
        digits, still = await kept.get()
    look = read_look(still)
    assert (digits, look and look.invalid) == ("0007", 0.25)
    assert not shown.exists()


async def show_nothing(_task: str, _jpeg: bytes) -> None:
    """Nobody looks at large pictures."""


@pytest.mark.posix
async def test_the_passes_of_a_readable_frame_are_not_opened(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "depth_0007.png")  # Opening it would never end.
    frame = picture(tmp_path / "0007.png", "RGB", (64, 36), 0)
    async with running(show_nothing) as previews:
        previews.enqueue(FramePicture("task", tmp_path / "depth_0007.png"))
        await previews.enqueue(FramePicture("task", frame)).wait()


async def test_a_frame_is_read_while_an_earlier_one_still_is(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    both_are_read = threading.Barrier(2, timeout=30)

    def meet_the_other(path: Path, invalid: float) -> None:
        both_are_read.wait()

    monkeypatch.setattr(task_files, "_READERS", 2)
    monkeypatch.setattr(task_files, "make_thumbnail_and_preview", meet_the_other)
    async with running(show_nothing) as previews:
        frames = [FramePicture("task", tmp_path / name) for name in ("0001.png", "0002.png")]
        for is_read in [*map(previews.enqueue, frames)]:
            await is_read.wait()
