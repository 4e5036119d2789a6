"""Find out which job has made a file in an output folder, and whether a person has changed it.

A delivered file is recognized by its content, and a file in a shared folder by the folder's ledger.
Everything here blocks, and belongs in `drives.run`. An observer is used for one `FolderLook`.
"""

import os
import stat
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final, Protocol

from flamenco_p2p.common.results.ledger import Ledger, SharedLedger
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.common.results.places import Place
from flamenco_p2p.common.results.writer import Version, backup_of, picture_of, version_of
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, format_id, parse_id
from flamenco_p2p.files import output_folder
from flamenco_p2p.files.blobs.staging import blob_of
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.files.folder_contents import FileState, SeenFile
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.folders import PlacedFile
from flamenco_p2p.system import drives

_MOST_REMEMBERED: Final = 50_000
# The farm marks a result by a checksum in its timestamp, which may shift the time by this much.
_MARK_MS: Final = 1000

Results = Mapping[JobId, PlacedFile]
"""The result that each job has made for one path. The latest job comes first."""


class ReadFiles:
    """Caches the digests of files whose timestamps lack the farm's checksum, to read each once."""

    def __init__(self) -> None:
        self._contents: dict[Path, tuple[Version, Blob]] = {}
        self._pictures: dict[Path, tuple[Version, str]] = {}

    def content(self, path: Path, version: Version) -> Blob:
        return _remembered(self._contents, path, version, blob_of)

    def picture(self, path: Path, version: Version) -> str:
        return _remembered(self._pictures, path, version, picture_of)


def _remembered[T](
    known: dict[Path, tuple[Version, T]], path: Path, version: Version, read: Callable[[Path], T]
) -> T:
    if (found := known.get(path)) is None or found[0] != version:
        if len(known) >= _MOST_REMEMBERED:
            known.clear()
        found = known[path] = version, read(path)
    return found[1]


class Observer(Protocol):
    def path_of(self, file: PlacedFile) -> Path:
        """Return where a result is on this machine."""

    def see(self, places: Mapping[Path, Results]) -> dict[Path, SeenFile]:
        """Return for each path whether its file is missing, rendered or retouched, and its jobs."""

    def is_edited(self, video: Path) -> bool:
        """Return whether a person has changed a video."""

    def maker_of(self, video: Path, results: Results) -> JobId | None:
        """Return the job that has made a video, if known."""

    def shows(
        self, video: Path, made_from: Mapping[Path, PlacedFile], frames: Mapping[Path, PlacedFile]
    ) -> bool:
        """Return whether a video was made from the files that are now at the paths of `frames`.

        `made_from` has the results of the job that has made the video, including the video.
        """


def present_version(path: Path) -> Version | None:
    """Return the state of a file; None if it is missing, or empty as after a failed copy."""
    drives.progress()
    version = version_of(path, follow_link=True)
    return version if version and version.size and stat.S_ISREG(version.mode) else None


def _records(ledger: Ledger | None, paths: Mapping[Path, object]) -> dict[Path, Place]:
    names: dict[Path, list[str]] = {}
    for path in paths if ledger else ():
        names.setdefault(path.parent, []).append(path.name)
    return {
        folder / name: place
        for folder, some in drives.each(names.items())
        for name, place in (ledger.places(folder, some) if ledger else {}).items()
    }


def _set_aside(path: Path, place: Place) -> str:
    """Return the name of the latest retouch that was renamed to free this path; "" if none is left.

    A renamed retouch counts only while its file is still there.
    """
    return next((one.name for one in reversed(place.set_aside) if backup_of(path, one)), "")


def _frame(results: Results) -> int | None:
    return next(iter(results.values())).frame


class DeliveredFiles:
    """Observes an output folder into which this node delivers results. Implements `Observer`."""

    def __init__(
        self, folder: Path, records: OutputFolders, read_files: ReadFiles, platform: str
    ) -> None:
        self._folder, self._records, self._platform = folder, records, platform
        self._read_files = read_files
        self._delivered = {
            folder / name: blobs for name, blobs in records.deliveries_in(folder).items()
        }
        self._contents: dict[Path, Blob | None] = {}

    def path_of(self, file: PlacedFile) -> Path:
        own = self._folder / delivered_path(file.path, self._platform)
        if own in self._delivered:
            return own
        spellings = output_folder.name_candidates(self._folder, file.path, self._platform)
        paths = (self._folder / name for name in spellings)
        return next((one for one in paths if one in self._delivered), own)

    def see(self, places: Mapping[Path, Results]) -> dict[Path, SeenFile]:
        records = _records(self._records.contents, places)
        return {
            path: self._see(path, results, records.get(path, Place()))
            for path, results in places.items()
        }

    def _see(self, path: Path, results: Results, place: Place) -> SeenFile:
        if (content := self._content(path)) is None:
            return SeenFile(_frame(results), FileState.MISSING)
        holders = {job for job, one in results.items() if one.blob == content}
        if not self._is_persons(path, content, is_result=bool(holders)):
            return SeenFile(_frame(results), FileState.RENDERED, holders, _set_aside(path, place))
        under = self._delivered.get(path, frozenset())
        holders |= {job for job, one in results.items() if one.blob in under}
        return SeenFile(_frame(results), FileState.RETOUCHED, holders)

    def _content(self, path: Path) -> Blob | None:
        if path not in self._contents:
            content = None
            if version := present_version(path):
                name = path.relative_to(self._folder).as_posix()
                content = output_folder.known_content(self._folder, name, self._records.contents)
                content = content or self._read_files.content(path, version)
            self._contents[path] = content
        return self._contents[path]

    def _is_persons(self, path: Path, content: Blob, *, is_result: bool) -> bool:
        """Return whether a person, and not the farm, has put this content at this path.

        A person may also copy one of the farm's frames over another. `is_result` says that some
        job has made this content for this very path.
        """
        if has_output_mark(str(path)):
            return False
        if is_result:
            return self._records.contents.is_retouch(content.sha)
        is_delivered = content in self._delivered.get(path, ())
        return not (is_delivered and self._records.contents.has_made(content.sha))

    def is_edited(self, video: Path) -> bool:
        content = self._content(video)
        return content is not None and self._is_persons(video, content, is_result=False)

    def maker_of(self, video: Path, results: Results) -> JobId | None:
        content = self._content(video)
        return next((job for job, one in results.items() if one.blob == content), None)

    def shows(
        self, video: Path, made_from: Mapping[Path, PlacedFile], frames: Mapping[Path, PlacedFile]
    ) -> bool:
        if (made := made_from.get(video)) is None:
            return False
        retouches = self._records.video_retouches(made.renderer, format_id(made.attempt or b""))
        if not made.is_final_video:
            retouches = {}
        shown = {
            path: retouches.get(one.path, one.blob)
            for path, one in made_from.items()
            if one.frame is not None
        }
        return shown.keys() == frames.keys() and all(
            self._content(path) in (None, blob) for path, blob in shown.items()
        )


def _is_unrecorded(file: Version, place: Place, last: PlacedFile) -> bool:
    """Return whether a worker that keeps no ledger may have saved a file after its last entry."""
    if not place.picture:
        return True
    # A frame that was kept from an earlier version is recorded without a job.
    is_of_other_job = place.job not in ("", format_id(last.renderer))
    return is_of_other_job and place.saved_ms < min(file.mtime_ns // 10**6, last.ended_ms)


def _is_late(file: Version, result: PlacedFile) -> bool:
    return file.mtime_ns // 10**6 > result.ended_ms + _MARK_MS


class SharedFiles:
    """Observes a shared folder, into which the workers save directly. Implements `Observer`.

    The ledger names the job of each file. Flamenco's workers record nothing, so such a file is
    attributed to the job that was the last to complete it.
    """

    def __init__(
        self, ledger: SharedLedger | None, read_files: ReadFiles, to_local: Callable[[str], str]
    ) -> None:
        self._ledger, self._read_files, self._to_local = ledger, read_files, to_local
        self._versions: dict[Path, Version | None] = {}

    def path_of(self, file: PlacedFile) -> Path:
        return Path(self._to_local(file.path))

    def see(self, places: Mapping[Path, Results]) -> dict[Path, SeenFile]:
        records = _records(self._ledger, places)
        return {
            path: self._see(path, results, records.get(path, Place()))
            for path, results in places.items()
        }

    def _see(self, path: Path, results: Results, place: Place) -> SeenFile:
        if (version := self._version(path)) is None:
            return SeenFile(_frame(results), FileState.MISSING)
        last = max(results.values(), key=lambda one: one.ended_ms)
        if _is_unrecorded(version, place, last):
            renderer, recorded = last.renderer, None
            is_retouched = _is_late(version, last) and not self._is_farms(path, version)
        else:
            recorded = parse_id(place.job)
            renderer = JobId(recorded) if recorded else last.renderer
            is_changed = version.state != place.state
            is_retouched = is_changed and self._read_files.picture(path, version) != place.picture
        holders = {job for job, one in results.items() if renderer in (job, one.renderer)}
        holders |= {renderer} if recorded else set()
        if is_retouched:
            return SeenFile(_frame(results), FileState.RETOUCHED, holders)
        return SeenFile(_frame(results), FileState.RENDERED, holders, _set_aside(path, place))

    def _version(self, path: Path) -> Version | None:
        if path not in self._versions:
            self._versions[path] = present_version(path)
        return self._versions[path]

    def _is_farms(self, path: Path, version: Version) -> bool:
        if has_output_mark(str(path)):
            return True
        ledger = self._ledger
        return ledger is not None and ledger.has_made(self._read_files.content(path, version).sha)

    def is_edited(self, video: Path) -> bool:
        version = self._version(video)
        is_recorded = self._ledger is not None and self._ledger.video_frames(video) is not None
        return is_recorded and version is not None and not self._is_farms(video, version)

    def maker_of(self, video: Path, results: Results) -> JobId | None:
        return max(results, key=lambda job: results[job].ended_ms, default=None)

    def shows(
        self, video: Path, made_from: Mapping[Path, PlacedFile], frames: Mapping[Path, PlacedFile]
    ) -> bool:
        recorded = self._ledger.video_frames(video) if self._ledger else None
        if (version := self._version(video)) is None:
            return False
        if recorded is None or recorded.video != version.state:
            is_result = video in made_from and not _is_late(version, made_from[video])
            return is_result and self._is_newer(version, made_from, frames)
        shown = {
            Path(os.path.normpath(video.parent / name)): state
            for name, state in recorded.frames.items()
        }
        numbers = {one.frame for path, one in frames.items() if path in shown}
        return numbers == {one.frame for one in frames.values()} and all(
            (now := self._version(path)) is None or now.state == state
            for path, state in shown.items()
        )

    def _is_newer(
        self,
        video: Version,
        made_from: Mapping[Path, PlacedFile],
        frames: Mapping[Path, PlacedFile],
    ) -> bool:
        """Return whether a video has the same frames as the folder, and no frame is newer.

        Only whole seconds are compared, because the fraction of a file's time is the farm's mark.
        """
        shown = {path for path, one in made_from.items() if one.frame is not None}
        versions = filter(None, map(self._version, frames))
        return shown == frames.keys() and all(
            one.mtime_ns // 10**9 <= video.mtime_ns // 10**9 for one in versions
        )
