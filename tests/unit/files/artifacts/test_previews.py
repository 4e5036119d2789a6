"""Preview pictures on a real disk."""

import asyncio
import io
import threading
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from PIL import Image

import flamenco_p2p.files.artifacts.previews as previews_module
from flamenco_p2p import clock
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import Event, LastRendered
from flamenco_p2p.farm.ids import JobId, new_job_id
from flamenco_p2p.files.artifacts.previews import Previews, QueueFull
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.wire.files.artifacts import PREVIEWS, ArtifactPart, PreviewName, preview_part

pytestmark = pytest.mark.on_windows

JOB, OTHER = (JobId(new_job_id(1_700_000_000_000 + n, bytes(10))) for n in range(2))


def picture(size: tuple[int, int] = (40, 20), mode: str = "RGB", kind: str = "PNG") -> bytes:
    file = io.BytesIO()
    Image.new(mode, size).save(file, kind)
    return file.getvalue()


class AwaitablePreviews(Previews):
    """Previews that a test can wait for."""

    def __init__(self, root: Path) -> None:
        bus = EventBus()
        super().__init__(ArtifactFolder(root), bus)
        self.events: list[Event] = []
        bus.subscribe(self.events.append)

    async def made(self) -> None:
        """Wait until all accepted pictures are finished."""
        while self._waiting:
            await self.has(JOB)
            await asyncio.sleep(0)


@pytest.fixture
async def previews(tmp_path: Path) -> AsyncIterator[AwaitablePreviews]:
    """Return previews in an empty folder."""
    previews = AwaitablePreviews(tmp_path)
    yield previews
    await previews.close()


@pytest.mark.parametrize("mode", ["RGB", "RGBA", "L", "LA", "P", "I;16", "1"])
async def test_pictures_of_all_modes_become_jpegs(
    previews: AwaitablePreviews, tmp_path: Path, mode: str
) -> None:
    previews.add(JOB, picture(mode=mode))
    await previews.made()
    assert previews.events == [LastRendered(job=JOB)]
    newest = await asyncio.to_thread(ArtifactFolder(tmp_path).newest_pictures, JOB)
    assert newest.keys() == set(PREVIEWS)
    for _, path in newest.values():
        with Image.open(path) as image:
            assert (image.format, image.mode) == ("JPEG", "RGB")


async def test_a_jpeg_of_the_right_size_is_kept_as_it_is(
    previews: AwaitablePreviews, tmp_path: Path
) -> None:
    jpeg = picture((1920, 1080), kind="JPEG")
    previews.add(JOB, jpeg)
    await previews.made()
    newest = await asyncio.to_thread(ArtifactFolder(tmp_path).newest_pictures, JOB)
    large, small, tiny = (newest[name][1] for name in PREVIEWS)
    assert large.read_bytes() == jpeg
    with Image.open(small) as second, Image.open(tiny) as third:
        assert (second.size, third.size) == ((600, 338), (199, 112))


@pytest.mark.parametrize(
    "data",
    [b"", b"x", picture()[:40], picture((900, 900))[:200], picture(kind="GIF")],
    ids=["empty", "no picture", "a head without a body", "cut off", "another kind"],
)
async def test_an_unreadable_picture_only_causes_a_warning(
    previews: AwaitablePreviews, caplog: pytest.LogCaptureFixture, data: bytes
) -> None:
    previews.add(JOB, data)
    await previews.made()
    assert previews.events == []
    assert not await previews.has(JOB)
    assert "cannot make a preview" in caplog.text


async def test_a_picture_that_needs_too_much_memory_is_not_decoded(
    previews: AwaitablePreviews, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Image, "MAX_IMAGE_PIXELS", 100)
    previews.add(JOB, picture((400, 400)))
    await previews.made()
    assert not await previews.has(JOB)


async def test_a_fourth_picture_in_the_queue_is_refused(
    previews: AwaitablePreviews, monkeypatch: pytest.MonkeyPatch
) -> None:
    go_on = threading.Event()
    make = previews_module._resized  # slowed down, not replaced
    monkeypatch.setattr(previews_module, "_resized", lambda data: go_on.wait(30) and make(data))
    for _ in range(3):
        previews.add(JOB, picture())
    with pytest.raises(QueueFull):
        previews.add(OTHER, picture())
    go_on.set()
    await previews.made()
    previews.add(OTHER, picture())
    await previews.made()
    assert previews.events == [LastRendered(job=JOB)] * 3 + [LastRendered(job=OTHER)]
    assert previews.last_job == OTHER


async def test_the_last_job_is_known_after_a_restart(
    previews: AwaitablePreviews, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clock, "now_ms", lambda: 1_700_000_000_000)  # both in one millisecond
    for job in (OTHER, JOB):
        previews.add(job, picture())
    await previews.made()
    later = AwaitablePreviews(tmp_path)
    await asyncio.to_thread(later.load)
    assert later.last_job == JOB
    assert await later.has(OTHER)
    await later.close()


async def test_a_newer_picture_replaces_the_older_one(
    previews: AwaitablePreviews, tmp_path: Path
) -> None:
    grown: list[ArtifactPart] = []
    previews.listen(grown.append)
    for _ in range(2):
        previews.add(JOB, picture())
        await previews.made()
    held = await asyncio.to_thread(ArtifactFolder(tmp_path).picture_parts, JOB)
    assert {part for part, _ in held} == set(grown[3:])
    assert len(grown) == 6


async def test_a_copied_picture_is_used_once_it_is_complete(
    previews: AwaitablePreviews, tmp_path: Path
) -> None:
    previews.add(JOB, picture())
    await previews.made()
    files = ArtifactFolder(tmp_path)
    newest = await asyncio.to_thread(files.newest_pictures, JOB)
    stamp = max(stamp for stamp, _ in newest.values())
    theirs = preview_part(JOB, PreviewName("last-rendered-tiny.jpg", stamp + 9, 4))
    files.part(theirs).write_bytes(b"abc")
    await previews.add_replicated(theirs)
    assert await previews.find(JOB, "last-rendered-tiny.jpg") != files.part(theirs)
    files.part(theirs).write_bytes(b"abcd")
    await previews.add_replicated(theirs)
    assert await previews.find(JOB, "last-rendered-tiny.jpg") == files.part(theirs)
    assert len(await asyncio.to_thread(files.picture_parts, JOB)) == 3
    previews.add(JOB, picture())
    await previews.made()
    assert await previews.find(JOB, "last-rendered-tiny.jpg") != files.part(theirs)


async def test_pictures_of_earlier_versions_are_renamed(
    previews: AwaitablePreviews, tmp_path: Path
) -> None:
    folder = ArtifactFolder(tmp_path).folder(JOB)
    folder.mkdir(parents=True)
    for name in PREVIEWS:
        (folder / name).write_bytes(picture(kind="JPEG"))
    await asyncio.to_thread(previews.load)
    assert await previews.has(JOB)
    assert previews.last_job == JOB
    assert [path.name for path in folder.iterdir()] == ["previews"]


async def test_an_empty_folder_has_no_last_job(previews: AwaitablePreviews) -> None:
    await asyncio.to_thread(previews.load)
    assert previews.last_job is None
