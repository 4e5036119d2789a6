"""Recognize the paths in a scene that lead to results of the jobs that its job waits for."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Container, Iterator, Sequence
from typing import NamedTuple

from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, AwaitedJob
from flamenco_p2p.rules.files.checkout_layout import CheckoutLayout
from flamenco_p2p.rules.files.file_sequences import frame_name_pattern, tile_name_pattern
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.findings import FileReference, ReferenceKind
from flamenco_p2p.submit.blend.missing_files import names_of_views
from flamenco_p2p.submit.blend.scan_messages import ANY_JOB
from flamenco_p2p.wire.jobs.submissions import Problem


class _Found(NamedTuple):
    """`folder`: absolute. `names`: a pattern for paths in it. `first`: one of them, for people."""

    job: AwaitedJob
    folder: str
    names: str
    first: str
    used_by: str


class AwaitedPaths:
    """`found_by_name`: files that need a place, each with its folder; see `CheckoutLayout`.

    `other_frames`: the jobs of which a frame may read other frames than its own; with `ANY_JOB` if
    it reads any sequence in that way.
    """

    def __init__(self, jobs: Sequence[AwaitedJob]) -> None:
        self._jobs = jobs
        self._found: dict[_Found, bool] = {}  # whether frames need them
        self.found_by_name: list[tuple[str, str]] = []
        self.other_frames: set[str] = set()

    def check_frames(
        self, named: FileReference, target: str, same_frames: Callable[[], Container[object]]
    ) -> None:
        """Note which frames the scene reads of a path in the picture; see `same_frame_paths`."""
        is_listed = named.kind is ReferenceKind.LISTED
        folder = target if is_listed else target.rpartition("/")[0]
        is_sequence = named.kind is ReferenceKind.FRAMES or len(named.names) > 1
        if named.sure and named.needed and not (is_sequence and named.slot in same_frames()):
            self.other_frames.update(job.id for job in self._jobs if job.saves_into(folder))
            self.other_frames.update([ANY_JOB] * is_sequence)

    def add(self, named: FileReference, target: str, used_by: str, *, shown: bool) -> bool:
        """Note a path in a .blend; return whether one of the jobs has yet to make its files."""
        if not (self._jobs and named.sure):
            return False
        folder, _, name = target.rpartition("/")
        names = [name]
        match named.kind:
            case ReferenceKind.FILE:
                pattern = re.escape(name)
            case ReferenceKind.FRAMES:
                pattern = frame_name_pattern(name).pattern
            case ReferenceKind.TILES:
                pattern = tile_name_pattern(name).pattern
            case ReferenceKind.LISTED if named.names:
                folder, names = target, [*(one for one, _ in named.names), *names_of_views(named)]
                pattern = "|".join(sorted({frame_name_pattern(one).pattern for one in names}))
            case _:
                return False
        return self._add(folder, names, pattern, used_by, needed=shown and named.needed)

    def add_setting(self, path: str) -> bool:
        """Note a path in the job's settings: a file, a folder, or names with `*` or `#`."""
        folder, _, name = path.rpartition("/")
        if not os.path.splitext(name)[1] and not re.search("[*#]", name):  # noqa: PTH122
            return self._add(path, ["*"], ".*", "job", needed=True)
        pattern = re.sub(r"(\\#)+", "[0-9]+", re.escape(name)).replace(r"\*", "[^/]*")
        pattern += r"(\.\w+)?"  # Blender adds the extension
        return self._add(folder, [name], pattern, "job", needed=True)

    def _add(
        self, folder: str, names: Sequence[str], pattern: str, used_by: str, *, needed: bool
    ) -> bool:
        is_text = not re.search("[\ud800-\udfff]", folder + pattern)  # as the paths of results are
        jobs = [job for job in self._jobs if is_text and job.saves_into(folder)]
        for job in jobs:
            found = _Found(job, folder, pattern, names[0], used_by)
            self._found[found] = (needed and not job.is_delivered) or self._found.get(found, False)
        self.found_by_name += [(folder, f"{folder}/{name}") for name in names if jobs]
        return not all(job.is_delivered for job in jobs)

    def files(self, layout: CheckoutLayout) -> Iterator[AwaitedFiles]:
        """Yield what the checkout lists."""
        for one, needed in self._found.items():
            yield AwaitedFiles(
                job_id=one.job.id, job_name=one.job.name, names=one.names,
                folder=one.job.among_results(one.folder) or "",
                place=layout.folder_path(one.folder),
                needed=f"“{one.folder}/{one.first}”" if needed else "",
                only_newer=one.job.is_delivered,
            )  # fmt: skip

    def notes(self, *, lacks_files: bool) -> Iterator[Problem]:
        """Yield a note for each path that frames need, and that a job has yet to deliver.

        `lacks_files`: the scene does, so a job of which it reads nothing may save elsewhere.
        """
        read = {one.job for one in self._found}
        for job in self._jobs if lacks_files else ():
            if job not in read:
                yield problems.saves_elsewhere("/".join((job.path, *job.folders[:1])), job.name)
        for one, needed in self._found.items():
            if needed:
                yield problems.awaited(f"{one.folder}/{one.first}", one.used_by, one.job.name)
