"""Collect the files of the frames that a new job keeps, with which the farm completes their tasks.

Only this machine can tell which files of the earlier job are missing or retouched. The old files
are never changed. They are stored as blobs or, in a shared folder, copied to their new paths.
"""

import asyncio
import os
import re
import shutil
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec

from flamenco_p2p import clock, routes
from flamenco_p2p.client.base_client import AnyJson
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.formats.image_metadata import edited_header
from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.common.protocol.shot_keys import PixelFormat
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.common.results.writer import Writer, version_of
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.checks import CheckedFrame
from flamenco_p2p.farm.files import Blob, OutputFile, Retouches
from flamenco_p2p.farm.kept import MAX_LIST_BYTES, FinishedFrame, FrameFiles, Keep, Origin
from flamenco_p2p.files.check_copies import copies_folder, copy_beside, places_of_copies
from flamenco_p2p.files.partial_files import partial_path
from flamenco_p2p.files.video_frames import suits_video
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    OUTPUTS_REFERENCE,
    is_inside,
    with_forward_slashes,
)
from flamenco_p2p.rules.frames import kept as rules
from flamenco_p2p.rules.frames.checks import Doubts, checked_frames
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.submit.blend.scan_messages import NeededFile
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.file_upload import Progress
from flamenco_p2p.submit.job_sources import JobSources
from flamenco_p2p.system import disk, drives
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile
from flamenco_p2p.wire.files.transferred_files import MadeFile
from flamenco_p2p.wire.json import decode

# The farm marks a result by a checksum in its timestamp, which may shift the time by this much.
_MARK_MS: Final = 1000
# If a job's timestamped folder exists already, the timestamp is advanced by one second, up to this
# many times.
_MOST_FOLDERS: Final = 60
_TIMESTAMP: Final = "{timestamp}"


def is_check_wanted() -> bool:
    """Return whether frames from earlier versions are verified by rendering some of them again."""
    return os.environ.get("FLAMENCO_P2P_CHECK_KEPT") != "0"


class _OldFile(NamedTuple):
    """A file of an earlier job, and the path `target` that it gets in the new job.

    `source` is None if only the farm has the file. `blob` is None in a shared folder.
    """

    source: NeededFile | None
    blob: Blob | None
    target: str
    is_retouched: bool = False
    is_restamped: bool = False


@dataclass(eq=False)
class KeptFrameFiles:
    """Finds the files of the frames that a job keeps, and adds them to the job's request.

    `_job` is about to be submitted. `_stored` maps the paths in its checkout to blobs, and is empty
    in a shared folder. `_for_video` has the frames whose old pictures have another pixel format,
    each with the format that the video needs.

    After `add_to_job`, `unsuited` has the frames whose old pictures were too poor for the video.
    `checked` has the frames that are rendered and compared instead of being kept.
    """

    _job: AnyJson
    _output: str
    _stored: Mapping[str, Blob]
    _context: SubmissionContext
    _temporary: Path  # This folder lasts as long as the submission.
    _job_id: str
    _for_video: Mapping[int, PixelFormat] = field(default_factory=dict)
    _doubts: Doubts = field(default_factory=Doubts)
    checked: list[CheckedFrame] = field(default_factory=list)
    unsuited: set[int] = field(default_factory=set)

    async def add_to_job(self) -> list[int]:
        """Add the old files to the job's field `keep`, and return the frames that cannot be kept.

        Raises `FarmError` or `OSError`; the job can then still render all frames.
        """
        job, output = self._job, self._output
        self._keep = keep = decode(msgspec.json.encode(job["keep"]), Keep, "job's `keep`")
        frames = listed_frames(str(job["settings"].get("frames", "")))
        wanted = {*listed_frames(keep.frames)} & {*frames}
        settings = await drives.run(output, self._with_own_folder, job["settings"])
        found: dict[int, list[_OldFile]] = {}
        for job_id, origins in keep.origins_of(wanted).items():
            of_job = await self._find(job_id, origins, _absolute(settings, output))
            of_job = await drives.run(output, self._suited, of_job, _absolute(settings, output))
            found |= await self._restamped(of_job, origins)
        checked: list[int] = []
        if keep.proved and is_check_wanted():
            # Some kept frames are rendered again as a check. A retouched picture would always
            # differ from the render, so other frames are chosen.
            retouched = {at for at, some in found.items() if any(one.is_retouched for one in some)}
            others = [frame for frame in frames if frame not in retouched]
            checked = checked_frames(others, wanted, found.keys() - retouched, self._doubts)
        kept = {frame: files for frame, files in found.items() if frame not in checked}
        if kept:
            files = (one for frame in checked for one in found[frame])
            compared = [one for one in files if is_image(one.target) or "no_extension" in settings]
            place = self._place_in_farm if self._stored else self._place_in_folder
            listed = await drives.run(output, place, kept, compared)
            if len(msgspec.json.encode(listed)) > MAX_LIST_BYTES:
                raise Refused("They have too many files.")
            job["settings"] = rules.with_task_for_each_frame(settings)
            job["keep"] |= {"files": listed, "node": self._context.target.node}
            self.checked = [
                CheckedFrame(one.frame, one.job_id, one.earlier_frame)
                for origins in keep.origins_of(checked).values()
                for one in origins.values()
            ]
        else:
            del job["keep"]
        return sorted(wanted - found.keys())

    def _with_own_folder(self, settings: AnyJson) -> AnyJson:
        """Fill in the `{timestamp}` of the output path, as the job type would do later. Blocks.

        The kept files need their final paths before the job exists.
        """
        parts = re.split(r"([\\/])", str(settings.get(OUTPUT_PATH_SETTING, "")))
        now, name, path = clock.local_now(), self._job.get("name"), ""
        for late in range(_MOST_FOLDERS):
            time = f"{now + timedelta(seconds=late):%Y-%m-%d_%H%M%S}"
            path = "".join(one if one == name else one.replace(_TIMESTAMP, time) for one in parts)
            folder = Path(path.replace(OUTPUTS_REFERENCE, self._output)).parent
            if time not in str(folder) or not os.path.lexists(folder):
                break
        return settings | {OUTPUT_PATH_SETTING: path}

    async def _find(
        self, job_id: str, origins: Mapping[int, Origin], new: AnyJson
    ) -> dict[int, list[_OldFile]]:
        """Return an earlier job's files by new frame, omitting frames that lack a usable file."""
        keep, context = self._keep, self._context
        async with FarmClient(context.url()) as farm:
            earlier = await farm.call(routes.FETCH_FINISHED_FRAMES, job_id, fresh=True)
            made = {one.path: one async for one in farm.made_files(job_id)}
        folder = await asyncio.to_thread(self._earlier_folder, job_id)
        old = _absolute(earlier.settings, folder or OUTPUTS_REFERENCE)
        if not earlier.frames or not rules.has_same_files(old, new):
            raise Refused("The earlier job has saved its frames or passes in another way.")
        if keep.proved and earlier.lacks_blender:
            raise Refused("No machine has the Blender that has rendered the earlier job.")

        finished = {one.frame: one for one in earlier.frames if one.is_proved or not keep.proved}

        def look(origin: Origin) -> list[_OldFile | None]:
            if (frame := finished.get(origin.earlier_frame)) is None:
                return []
            paths = [f"{folder or OUTPUTS_REFERENCE}/{one.path}" for one in frame.results]
            try:
                targets = rules.new_paths([*paths, *frame.paths], origin, old, new)
            except ValueError:
                return []
            if not all(is_inside(one, self._output) for one in targets if self._stored):
                return []
            if frame.paths:
                return _shared_files(frame, targets)
            pairs = zip(frame.results, targets, strict=True)
            return [_delivered_file(folder, made.get(one.path), one, at) for one, at in pairs]

        def look_at_all() -> dict[int, list[_OldFile]]:
            seen = {frame: look(one) for frame, one in drives.each(origins.items())}
            return {at: [*filter(None, some)] for at, some in seen.items() if some and all(some)}

        found = await self._compared(await drives.run(folder or self._output, look_at_all))
        found = await asyncio.to_thread(self._with_earlier_retouches, found)
        await asyncio.to_thread(self._record_retouches, found)
        return await drives.run(self._output, self._usable, found, origins)

    def _with_earlier_retouches(
        self, found: dict[int, list[_OldFile]]
    ) -> dict[int, list[_OldFile]]:
        """Flag the files that the earlier job had itself kept as retouches. Blocks."""
        blobs = (one.blob for some in found.values() for one in some if one.blob)
        known = self._context.retouches_among(blobs)
        return {
            frame: [one._replace(is_retouched=True) if one.blob in known else one for one in some]
            for frame, some in found.items()
        }

    def _record_retouches(self, found: Mapping[int, list[_OldFile]]) -> None:
        """Record the retouches among the kept files, before they become results. Blocks.

        Delivery then still protects them as a person's files, and knows which of them already
        lie under the name of the new result.
        """
        files = (one for some in found.values() for one in some if one.is_retouched)
        if blobs := {one: one.blob for one in files if one.blob and self._stored}:
            in_place = {
                delivered_path(self._below_output(file.target), os_name()): blob
                for file, blob in blobs.items()
                if _is_in_place(file)
            }
            found_at = {
                blob: os.fsdecode(file.source.path) for file, blob in blobs.items() if file.source
            }
            self._context.add_retouches(Path(self._output), Retouches(found_at, in_place))

    def _below_output(self, path: str) -> str:
        return path[len(with_forward_slashes(self._output).rstrip("/")) + 1 :]

    def _earlier_folder(self, job_id: str) -> str:
        """Return the local folder that got an earlier job's results, or "" without one. Blocks."""
        if (records := self._context.sources) is None:
            return ""
        sources = JobSources(records, self._context.digests).find(jobs=[job_id])
        return with_forward_slashes(sources[0].output).rstrip("/") if sources else ""

    async def _compared(self, found: dict[int, list[_OldFile]]) -> dict[int, list[_OldFile]]:
        """Store the old files as blobs, and flag as retouched each file whose digest has changed.

        Files of a job in a shared folder have no earlier digest, and are not stored.
        """
        upload = self._context.file_upload(Progress())
        files = (one for some in found.values() for one in some if self._stored or one.blob)
        if sources := {one.source.place: one.source for one in files if one.source}:
            await upload.upload([*sources.values()])

        def as_stored(file: _OldFile) -> _OldFile:
            if not file.source or (blob := upload.stored.get(file.source.place)) is None:
                return file
            differs = file.blob not in (None, blob)
            return file._replace(blob=blob, is_retouched=file.is_retouched or differs)

        return {frame: [*map(as_stored, files)] for frame, files in found.items()}

    async def _restamped(
        self, found: dict[int, list[_OldFile]], origins: Mapping[int, Origin]
    ) -> dict[int, list[_OldFile]]:
        """Rewrite the metadata of pictures that move to another frame number, in copies."""

        def copy_all() -> dict[int, list[_OldFile]]:
            copies = {}
            for frame, files in drives.each(found.items()):
                if stamps := origins[frame].stamps:
                    with suppress(ValueError):
                        copies[frame] = [self._with_stamps(one, stamps) for one in files]
            return copies

        unchanged = {frame: files for frame, files in found.items() if not origins[frame].stamps}
        return unchanged | await self._compared(await drives.run(self._output, copy_all))

    def _suited(self, found: dict[int, list[_OldFile]], new: AnyJson) -> dict[int, list[_OldFile]]:
        """Leave out the frames whose pictures are not good enough for the video. Blocks."""
        for frame in drives.each(found.keys() & self._for_video.keys()):
            own = (one for one in found[frame] if rules.is_picture_of(one.target, frame, new))
            paths, needed = [*map(self._path_of, own)], self._for_video[frame]
            if not (paths and all(at and suits_video(at, needed) for at in paths)):
                self.unsuited.add(frame)
        return {frame: files for frame, files in found.items() if frame not in self.unsuited}

    def _path_of(self, file: _OldFile) -> Path | None:
        if file.source is not None:
            return Path(os.fsdecode(file.source.path))
        blob_path = self._context.blob_path
        return Path(blob_path(file.blob)) if file.blob and blob_path else None

    def _with_stamps(self, file: _OldFile, stamps: Mapping[str, str]) -> _OldFile:
        """Copy a picture with new metadata. Raises `ValueError` if it is not local. Blocks."""
        if (original := self._path_of(file)) is None:
            raise ValueError("only another machine has the file")
        texts = {name.encode(): text.encode() for name, text in stamps.items()}
        copy = self._temporary / rules.place_to_compare(file.target)
        copy.parent.mkdir(exist_ok=True)
        with original.open("rb") as source, copy.open("wb") as target:
            target.write(edited_header(source, lambda name, old: [(name, texts.get(name, old))]))
            shutil.copyfileobj(source, target)
        return _OldFile(_present(str(copy)), None, file.target, is_restamped=True)

    def _usable(
        self, found: dict[int, list[_OldFile]], origins: Mapping[int, Origin]
    ) -> dict[int, list[_OldFile]]:
        """Return only the frames of which every file can be reused. Blocks."""

        def is_usable(file: _OldFile, origin: Origin) -> bool:
            if file.is_retouched and origin.earlier_frame != origin.frame:
                return False  # A retouch must not move to another frame number.
            if file.source is None:
                return bool(self._stored and file.blob and all(has_each([file.blob])))
            is_taken = not (self._stored or _is_in_place(file)) and os.path.lexists(file.target)
            # A changed file with the farm's mark in its timestamp is no retouch, but the result of
            # another job.
            is_wrong = file.is_retouched and has_output_mark(os.fsdecode(file.source.path))
            return not (is_taken or is_wrong)

        has_each = self._context.target.has_each
        return {
            frame: some
            for frame, some in drives.each(found.items())
            if all(is_usable(one, origins[frame]) for one in some)
        }

    def _place_in_farm(
        self, kept: Mapping[int, list[_OldFile]], compared: list[_OldFile]
    ) -> list[FrameFiles]:
        """List the kept files as blobs, and put the pictures for the check into the checkout.

        Blocks.
        """
        below = self._below_output
        places = {rules.place_to_compare(below(one.target)): one.blob for one in compared}
        listed = (
            ManifestFile(at, *blob) for at, blob in {**self._stored, **places}.items() if blob
        )
        manifest = self._context.target.put_manifest(listed)
        self._job["storage"]["files"] |= manifest._asdict()
        return [
            FrameFiles(
                frame, tuple(OutputFile(below(one.target), *one.blob) for one in some if one.blob)
            )
            for frame, some in kept.items()
        ]

    def _place_in_folder(
        self, kept: Mapping[int, list[_OldFile]], compared: list[_OldFile]
    ) -> list[FrameFiles]:
        """Copy the kept files, and the pictures for the check, within a shared folder. Blocks."""
        places = self._places_of_copies([Path(one.target) for one in compared]) if compared else {}
        for file in compared:
            _copy(file, places[Path(file.target)])
        for file in (one for some in kept.values() for one in some if not _is_in_place(one)):
            _copy(file, Path(file.target))
        return [
            FrameFiles(at, paths=tuple(one.target for one in some)) for at, some in kept.items()
        ]

    def _places_of_copies(self, pictures: list[Path]) -> dict[Path, Path]:
        """Choose the paths of the old pictures that newly rendered frames are checked with. Blocks.

        They get a hidden folder beside the .blend if possible. Otherwise they lie beside the
        new pictures.
        """
        if blendfile := self._job["settings"].get("blendfile"):
            folder = copies_folder(blendfile, self._job_id)
            with suppress(OSError):  # The scene's folder may be read-only.
                folder.mkdir(exist_ok=True)
                return {one: folder / place for one, place in places_of_copies(pictures).items()}
        return {one: copy_beside(one) for one in pictures}


def _absolute(settings: Mapping[str, Any], folder: str) -> AnyJson:
    """Return the settings with the local `folder` in place of `{outputs}`."""
    root = with_forward_slashes(folder).rstrip("/")
    texts = {key: one for key, one in settings.items() if isinstance(one, str)}
    return {**settings, **{key: one.replace(OUTPUTS_REFERENCE, root) for key, one in texts.items()}}


def _delivered_file(
    folder: str, made: MadeFile | None, result: OutputFile, target: str
) -> _OldFile | None:
    """Locate an earlier job's result; return None if people have removed it. Blocks.

    `made` is the result's entry in the API's list of outputs.
    """
    if not (folder and made and made.home) or made.in_video or made.replaced or made.other_version:
        return _OldFile(None, result.blob, target)
    source = _present(f"{folder}/{made.saved_as or result.path}")
    return _OldFile(source, result.blob, target) if source else None


def _shared_files(frame: FinishedFrame, targets: list[str]) -> list[_OldFile | None]:
    """Locate the files of an earlier frame in a shared folder; a missing file is None. Blocks.

    The farm has no digests of such files. So their modification times, and the checksum that the
    farm hides in these times, tell which files are retouched.
    """
    files: list[_OldFile | None] = []
    for path, target in zip(frame.paths, targets, strict=True):
        source, is_marked = _present(path), has_output_mark(path)
        is_late = source and source.mtime_ns // 10**6 > frame.ended_ms + _MARK_MS * is_marked
        writer = Writer.for_shared(Path(path).parent, drives.progress) if not is_marked else None
        is_retouched = bool(is_late or (writer and writer.is_retouch(Path(path))))
        files.append(_OldFile(source, None, target, is_retouched) if source else None)
    return files


def _present(path: str) -> NeededFile | None:
    """Describe the file at a path; None if it is missing or empty. Blocks.

    The `place` of the returned file only serves to identify it.
    """
    try:
        file = NeededFile.of(path, rules.place_to_compare(path))
    except OSError:
        return None
    return file if file.size else None


def _is_in_place(file: _OldFile) -> bool:
    return file.source is not None and Path(os.fsdecode(file.source.path)) == Path(file.target)


def _copy(file: _OldFile, target: Path) -> None:
    """Copy an old file to its new path in a shared folder. Raises `OSError`. Blocks.

    A hard link would not do: retouching one version's file must not change the other version's.
    """
    assert file.source is not None  # noqa: S101 -- see `_usable`
    drives.progress(target)
    target.parent.mkdir(parents=True, exist_ok=True)
    part = partial_path(target)
    source = Path(os.fsdecode(file.source.path))
    writer = Writer.for_shared(target.parent, drives.progress)
    part.unlink(missing_ok=True)  # After a crash, this name may be a hard link to a finished file.
    copied = version_of(source)
    shutil.copyfile(source, part)
    disk.flush(part)
    is_farms = file.is_restamped or (writer.is_farms(source) and version_of(source) == copied)
    writer.put_in_place(part, target, retouch_of=None if is_farms else writer.place(source).picture)
