"""Compute the keys (digests of the evaluated scene) of the frames of a shot's new version.

Missing keys of earlier versions are computed, too, as long as that saves render time.
"""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from operator import attrgetter
from statistics import fmean
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.common.frames import keys as rules
from flamenco_p2p.common.frames.output_files import renders_video
from flamenco_p2p.common.protocol.keys import KeySet
from flamenco_p2p.common.protocol.shot_keys import PixelFormat
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.kept import FinishedFrame, Origin
from flamenco_p2p.submit.keys.key_blender import KeyBlender, ShotFiles
from flamenco_p2p.submit.keys.stored_keys import StoredKeys, read_keys, save_keys
from flamenco_p2p.submit.keys.versions import Version, files_of
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.system.resources import memory

_FAILED: Final = "a missing or failing Blender on the submitting machine"


@dataclass(eq=False)
class KeySearch:
    """Looks for frames of a new version whose keys match frames of earlier versions.

    After `run`, `keys` has the new version's keys, and `pixels` the format of its frames. If there
    are no keys, `obstacle` says why. `needs_earlier_frames` is true if the reason is that frames
    depend on the frames before them, which comparing files does not notice.
    """

    _blender: KeyBlender
    _comparison: Comparison
    _new: ShotFiles
    _versions: Sequence[Version]
    keys: dict[int, KeySet] = field(default_factory=dict)
    maker: str = ""
    obstacle: str = ""
    needs_earlier_frames: bool = False
    pixels: PixelFormat | None = None
    _can_finish_again: bool = False
    _stamps: dict[int, dict[str, str]] = field(default_factory=dict)
    # This maps the id of each earlier job to the keys that this machine has made for it.
    _made: dict[str, StoredKeys] = field(default_factory=dict)
    _given_up: set[str] = field(default_factory=set)  # No more keys can be made for these jobs.

    async def run(self) -> None:
        """Make keys until all frames are matched or the time is used up. Raises `FarmError`."""
        if not self._versions:
            return
        for job_id in (one.source.job_id for one in self._versions):
            self._made[job_id] = await asyncio.to_thread(
                read_keys, self._comparison.sources, job_id
            )
        last, *older = self._versions
        count, frame_s = len(self._new.source.frames), self.frame_s()
        left_s = _countdown(lambda: rules.time_for_keys_s(count, len(self._found()), frame_s))
        await self._begin_side_by_side(last, left_s())
        while not self.obstacle and (limit_s := left_s() / 2) > 0:
            has_new = await self._add_new_keys(limit_s)
            if not (await self._add_keys_of(last, limit_s) or has_new):
                break
        found = len(self._found())
        left_s = _countdown(
            lambda: rules.time_for_older_keys_s(count - found, len(self._found()) - found, frame_s)
        )
        for version in older:
            while (limit_s := left_s()) > 0:
                if not await self._add_keys_of(version, limit_s):
                    break

    def origins(self) -> list[Origin]:
        """Return the earlier job and frame for each new frame whose picture exists already."""
        return [
            Origin(frame, *picture, {} if picture.frame == frame else self._stamps[frame])
            for frame, picture in sorted((self.for_video() | self._same_files()).items())
        ]

    def for_video(self) -> dict[int, rules.Picture]:
        """Return the frames of a video whose pictures exist only with other channels or depth."""
        if not renders_video(self._new.source.job["settings"]):
            return {}
        found, same = self._pictures(attrgetter("of_look")), self._same_files()
        return {frame: picture for frame, picture in found.items() if frame not in same}

    def raw_passes(self) -> dict[int, tuple[str, FinishedFrame]]:
        """Map each frame that can be made from stored raw passes to their job and earlier frame."""
        return self._same_renders(lambda one: one.has_raw_passes)

    def lacking_raw_passes(self) -> set[int]:
        """Return the frames that raw passes could supply without a render, had they been saved."""
        return self._same_renders(lambda _: True).keys() - self._found()

    def _same_renders(
        self, counts: Callable[[FinishedFrame], bool]
    ) -> dict[int, tuple[str, FinishedFrame]]:
        versions = self._versions if self._can_finish_again else ()
        finished = {
            version.source.job_id: {
                one.frame: one for one in version.finished.frames if counts(one)
            }
            for version in versions
        }
        earlier = {
            version.source.job_id: {
                frame: keys.of_render
                for frame, keys in self._keys_of(version).items()
                if frame in finished[version.source.job_id]
            }
            for version in versions
        }
        own = {frame: keys.of_render for frame, keys in self.keys.items()}
        found = rules.known_pictures(own, earlier, may_move=own)
        return {frame: (job, finished[job][old]) for frame, (job, old) in found.items()}

    def compared_frames(self, job_id: str) -> dict[int, bool]:
        """Map each frame that has a key in both versions to whether the two keys are equal."""
        return {
            frame: keys.of_file == self.keys[frame].of_file
            for version in self._versions
            if version.source.job_id == job_id
            for frame, keys in self._keys_of(version).items()
            if frame in self.keys
        }

    async def files_of(self, job_id: str) -> list[ShotFiles]:
        """Return where an earlier version's files may still be. Raises `FarmError`."""
        (source,) = (one.source for one in self._versions if one.source.job_id == job_id)
        return await files_of(self._comparison, source, has_store=self._blender.opens_stored_files)

    def frame_s(self) -> float:
        """Return the mean render time of a frame in the last version that has rendered any."""
        for version in self._versions:
            rendered = (one for one in version.finished.frames if not one.is_finished_again)
            if times := [one.took_ms for one in rendered if one.took_ms]:
                return fmean(times) / 1000
        return 0.0

    def _found(self) -> set[int]:
        """Return the frames that need no render."""
        return {*self._same_files(), *self.for_video(), *self.raw_passes()}

    def _same_files(self) -> dict[int, rules.Picture]:
        return self._pictures(attrgetter("of_file"))

    def _pictures(self, key: Callable[[KeySet], str]) -> dict[int, rules.Picture]:
        def chosen(keys: Mapping[int, KeySet]) -> dict[int, str]:
            return {frame: key(one) for frame, one in keys.items()}

        versions = (one for one in self._versions if one.has_pictures)
        earlier = {one.source.job_id: chosen(self._keys_of(one)) for one in versions}
        return rules.known_pictures(chosen(self.keys), earlier, self._stamps)

    def _keys_of(self, version: Version) -> dict[int, KeySet]:
        """Return an earlier version's keys that can be compared with the new keys.

        Keys that workers have recorded win, as they describe the file that was really opened.
        """
        own = (one.key for one in version.finished.frames if one.key)
        recorded = {one.frame: one.keys for one in own if one.maker == self.maker}
        made = self._made[version.source.job_id].of_maker(self.maker)
        usable = {frame: key for frame, key in made.items() if frame in version.as_submitted}
        return {**usable, **rules.comparable_keys(recorded, self.keys.values())}

    async def _add_new_keys(self, limit_s: float) -> bool:
        """Make more keys of the new version; return False if no key was missing."""
        if not (frames := self._new.source.frames - self.keys.keys()):
            return False
        answer = await self._blender.ask(self._new, rules.spread_order(frames), limit_s)
        if answer is None or answer["obstacle"]:
            self.keys, self.obstacle = {}, answer["obstacle"] if answer else _FAILED
            self.needs_earlier_frames = answer is not None and answer["needs_earlier_frames"]
            return True
        self.maker, self.pixels = answer["maker"], answer["pixels"]
        self._can_finish_again = answer["can_finish_again"]
        self.keys |= answer["keys"]
        self._stamps |= answer["stamps"]
        return True

    async def _begin_side_by_side(self, last: Version, limit_s: float) -> None:
        """Make keys of the new and the last version in parallel, if memory allows.

        This saves time because Blender evaluates a scene mostly on one core.
        """
        finished = last.finished.frames
        known = {*self._made[last.source.job_id].keys, *(one.frame for one in finished if one.key)}
        peak_bytes = max(one.peak_bytes for one in finished)
        available = (await asyncio.to_thread(memory)).available
        if (frames := last.as_submitted - known) and rules.has_room_for_two(peak_bytes, available):
            with single_error():
                async with asyncio.TaskGroup() as group:
                    group.create_task(self._add_new_keys(limit_s))
                    group.create_task(self._make_keys_of(last, frames, limit_s))

    async def _add_keys_of(self, version: Version, limit_s: float) -> bool:
        """Make an earlier version's missing keys if they can help; return whether any were made."""
        job_id, frames = version.source.job_id, version.as_submitted - self._keys_of(version).keys()
        if not frames or job_id in self._given_up or len(self._found()) == len(self.keys):
            return False
        return await self._make_keys_of(version, frames, limit_s)

    async def _make_keys_of(self, version: Version, frames: set[int], limit_s: float) -> bool:
        job_id = version.source.job_id
        for files in await self.files_of(job_id):
            answer = await self._blender.ask(files, rules.spread_order(frames), limit_s)
            if answer and answer["keys"] and await self.is_unchanged(files):
                keys = self._made[job_id].of_maker(answer["maker"]) | answer["keys"]
                stored = self._made[job_id] = StoredKeys(answer["maker"], keys)
                await asyncio.to_thread(save_keys, self._comparison.sources, job_id, stored)
                return True
        self._given_up.add(job_id)
        return False

    async def is_unchanged(self, files: ShotFiles) -> bool:
        """Return whether a version's files are still as that version has rendered them.

        The artist may save while Blender reads from their folder.
        """
        if files.manifest is not None:
            return True
        return files in await files_of(self._comparison, files.source, has_store=False)


def _countdown(allowed_s: Callable[[], float]) -> Callable[[], float]:
    """Start a countdown, and return a function for the seconds left. `allowed_s()` may grow."""
    began_s = clock.steady_s()
    return lambda: allowed_s() - (clock.steady_s() - began_s)
