"""Make a task's preview video of segments, most of which are usually encoded already."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from pathlib import Path

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.files.blobs.staging import has_integrity_mark, sha256_of
from flamenco_p2p.system import disk
from flamenco_p2p.worker.commands.context import CommandContext
from flamenco_p2p.worker.video import mp4
from flamenco_p2p.worker.video.encoders import Encoder, EncodingFailed
from flamenco_p2p.worker.video.frames import Frame
from flamenco_p2p.worker.video.segments import Picture, Segment, cut, segment_length


async def join_segments(
    frames: Sequence[Frame],
    encoder: Encoder,
    make_sound: Callable[[], Awaitable[Path | None]],
    output: Path,
    context: CommandContext,
) -> bool:
    """Make a video of segments; return False if it must be made in one piece instead.

    That is so in a shared folder, whose frames have no known digests.
    """
    folders, encoders = context.folders, context.segment_encoders
    if folders is None or encoders is None:
        return False
    cache = encoders.cache
    try:
        if not (segments := await asyncio.to_thread(_segments_of, frames, encoder, folders)):
            return False
        async with encoders.pool(encoder) as pool:
            missing = await asyncio.to_thread(lambda: [s for s in segments if not cache.has(s)])
            await context.log(f"Encoding {len(missing)} of the video's {len(segments)} segments")
            with pool.watched(context.on_start, context.on_end):
                await pool.add(missing)
                async with context.resident_blender.lock:
                    await context.resident_blender.close()  # The encoders may need its memory.
                sound = await make_sound()
                await pool.until_encoded(missing)
            await asyncio.to_thread(cache.mark_used, segments)
            await asyncio.to_thread(_join, [*map(cache.path, segments)], encoder, output, sound)
    except (EncodingFailed, mp4.CannotJoin, OSError) as error:
        await context.log(f"note: the video is made in one piece, as segments failed: {error}")
        return False
    return True


def _segments_of(frames: Sequence[Frame], encoder: Encoder, folders: TaskFolders) -> list[Segment]:
    return [
        Segment.of([Picture(one.path, _digest(one.path, folders)) for one in some], encoder)
        for some in cut(frames, segment_length(frames[0].path, encoder))
    ]


def _digest(frame: str, folders: TaskFolders) -> str:
    """Return the digest of a frame. It is read only if it is not an unchanged result. Blocks."""
    path = Path(frame)
    if path.is_relative_to(folders.outputs):
        blob = folders.results.get(path.relative_to(folders.outputs).as_posix())
        if blob and (status := path.stat()).st_size == blob.size and has_integrity_mark(status):
            return blob.sha
    return sha256_of(frame)


def _join(parts: Sequence[Path], encoder: Encoder, output: Path, sound: Path | None) -> None:
    try:
        mp4.join(parts, encoder.rate, output, sound)
    except mp4.CannotJoin, OSError:
        # The segments go, too: a damaged one would spoil each later try.
        for file in (output, *parts):
            with suppress(OSError):
                disk.delete_file(file)
        raise
