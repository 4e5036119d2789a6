"""Let Blender compare miniatures, which are small and quick renders, of a new and an old version.

One Blender on this machine renders both, so differences between the farm's machines do not matter.
"""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.common.frames.keys import Picture
from flamenco_p2p.common.protocol.shot_keys import MiniatureRequest
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.rules.frames.checks import miniature_order
from flamenco_p2p.submit.keys.key_blender import KeyBlender, ShotFiles
from flamenco_p2p.submit.keys.search import KeySearch


class _Group(NamedTuple):
    """Identifies frames that are compared together, so that each version is opened only once."""

    job_id: str
    is_raw: bool


@dataclass(eq=False)
class Miniatures:
    """Compares miniatures of the frames that a new version reuses with those of the originals.

    After `run`, `confirmed` has the frames that look the same. `differing` is a frame that does
    not, or None.
    """

    _blender: KeyBlender
    _search: KeySearch
    _new: ShotFiles
    _folder: Path  # Temporary files go here.
    confirmed: set[int] = field(default_factory=set)
    differing: int | None = None

    async def run(
        self, kept: Mapping[int, Picture], finished_again: Mapping[int, Picture], limit_s: float
    ) -> None:
        """Compare frames until `limit_s` is used up or a frame differs. Raises `FarmError`."""
        groups: dict[_Group, dict[int, int]] = defaultdict(dict)
        for is_raw, pictures in ((False, kept), (True, finished_again)):
            for frame, (job_id, earlier) in pictures.items():
                groups[_Group(job_id, is_raw)][frame] = earlier
        end_s, left = clock.steady_s() + limit_s, len(kept) + len(finished_again)
        for group, frames in sorted(groups.items(), key=lambda one: len(one[1])):
            # Each group gets its share of the remaining time, and each version half of that share.
            share_s = (end_s - clock.steady_s()) * len(frames) / left
            left -= len(frames)
            rendering_s = share_s / 2 - self._blender.opening_s
            if self.differing is None and rendering_s > 0:
                await self._compare(group, frames, rendering_s)

    async def _compare(self, group: _Group, frames: Mapping[int, int], limit_s: float) -> None:
        """Render and compare the miniatures of one group, with `limit_s` for each version.

        `frames` maps each new frame number to the number of its earlier picture.
        """
        old = next(iter(await self._search.files_of(group.job_id)), None)
        if old is None:
            return
        order, is_raw = miniature_order(frames), group.is_raw
        async with (
            temporary_folder(self._folder) as of_new,
            temporary_folder(self._folder) as of_old,
        ):
            wanted = MiniatureRequest(folder=str(of_new), is_raw=is_raw, of_later="", sources=())
            new = await self._blender.ask(self._new, order, limit_s, miniatures=wanted)
            if not (sources := [(one, frames[one]) for one in new["miniatures"]] if new else []):
                return
            wanted = MiniatureRequest(
                folder=str(of_old), is_raw=is_raw, of_later=str(of_new), sources=sources
            )
            earlier = [*dict.fromkeys(source for _, source in sources)]
            answer = await self._blender.ask(old, earlier, limit_s, miniatures=wanted)
        if answer and await self._search.is_unchanged(old):
            self.confirmed.update(answer["confirmed"])
            self.differing = answer["differing"]
