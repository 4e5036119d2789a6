"""Recognize the paths in a scene that lead to results of other jobs, which the new job waits for.

A job can wait frame by frame only if each of its frames reads just the file with its own number.
Any use of a sequence that is not recognized here is assumed to read other frames, too.
"""

import os
import re
from collections.abc import Callable, Container, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.common.notices import warnings
from flamenco_p2p.rules.files.awaited_results import AwaitedFiles, AwaitedJob
from flamenco_p2p.rules.files.checkout_layout import CheckoutLayout
from flamenco_p2p.rules.files.file_names import frame_name_pattern, split_number, tile_name_pattern
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.data_blocks import (
    Blend,
    DataBlock,
    FileReference,
    ReferenceKind,
    TextSlot,
    array_items,
    text_in,
)
from flamenco_p2p.submit.blend.file_finder import names_of_views
from flamenco_p2p.submit.blend.scan_messages import ANY_JOB
from flamenco_p2p.wire.submissions import Problem

_IMAGE, _META, _SCENE, _SPEED = 0, 1, 2, 29  # These are Blender's types of strips.
_IMAGE_SOURCE_SEQUENCE: Final = 2
_REVERSED: Final = 1 << 7
_RETIMING: Final = (b"startstill", b"endstill", b"retiming_handle_num")
_TIMING_PROPERTY: Final = re.compile(r"(frame|cyclic|strobe)\w*$")


class _Found(NamedTuple):
    job: AwaitedJob
    folder: str  # This path is absolute.
    names: str  # This regular expression matches the files' paths below `folder`.
    first: str  # Messages show this file name as an example.
    used_by: str


class AwaitedPaths:
    """Collects the paths in a scene that lead to results of awaited jobs.

    `found_by_name` has pairs of a folder and an awaited file, for which `CheckoutLayout` must
    reserve a path. `other_frames` has the ids of the jobs from which a frame may read more than the
    file with its own number. It also has `ANY_JOB` if any sequence at all is read in that way.
    """

    def __init__(self, jobs: Sequence[AwaitedJob]) -> None:
        self._jobs = jobs
        self._found: dict[_Found, bool] = {}  # A value is true if frames must wait for the files.
        self.found_by_name: list[tuple[str, str]] = []
        self.other_frames: set[str] = set()

    def check_frames(
        self, named: FileReference, target: str, same_frames: Callable[[], Container[object]]
    ) -> None:
        """Note in `other_frames` if frame N may read any file at this path other than file N.

        `same_frames` returns the result of `same_frame_paths`.
        """
        is_listed = named.kind is ReferenceKind.LISTED
        folder = target if is_listed else target.rpartition("/")[0]
        is_sequence = named.kind is ReferenceKind.FRAMES or len(named.names) > 1
        if named.sure and named.needed and not (is_sequence and named.slot in same_frames()):
            self.other_frames.update(job.id for job in self._jobs if job.saves_into(folder))
            self.other_frames.update([ANY_JOB] * is_sequence)

    def add(self, named: FileReference, target: str, used_by: str, *, shown: bool) -> bool:
        """Note a path in a .blend; return whether an awaited job has yet to make its files."""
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
        # The paths of results are valid Unicode, so a path with undecodable bytes cannot match.
        is_text = not re.search("[\ud800-\udfff]", folder + pattern)
        jobs = [job for job in self._jobs if is_text and job.saves_into(folder)]
        for job in jobs:
            found = _Found(job, folder, pattern, names[0], used_by)
            self._found[found] = (needed and not job.is_delivered) or self._found.get(found, False)
        self.found_by_name += [(folder, f"{folder}/{name}") for name in names if jobs]
        return not all(job.is_delivered for job in jobs)

    def files(self, layout: CheckoutLayout) -> Iterator[AwaitedFiles]:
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

        If the scene `lacks_files`, also yield a note for each awaited job of which it reads
        nothing: that job may save to another folder than the artist thinks.
        """
        read = {one.job for one in self._found}
        for job in self._jobs if lacks_files else ():
            if job not in read:
                yield problems.problem(
                    warnings.SAVES_ELSEWHERE, "/".join((job.path, *job.folders[:1])), job=job.name
                )
        for one, needed in self._found.items():
            if needed:
                yield problems.problem(
                    warnings.AWAITED, f"{one.folder}/{one.first}", one.used_by, job=one.job.name
                )


def same_frame_paths(blend: Blend, visible: Iterable[int]) -> set[TextSlot]:
    """Return the paths of the sequences from which each frame reads only its own file.

    `visible` has the addresses of the data-blocks that affect the picture.
    """
    blocks = [blend.data_blocks[address] for address in visible]
    scenes = [one for one in blocks if one.kind == b"SC"]
    if not scenes or any(_changes_time(blend, scene) for scene in scenes):
        return set()
    first = min(scene.head[(b"r", b"sfra")] for scene in scenes)
    last = max(scene.head[(b"r", b"efra")] for scene in scenes)
    strips = {slot for scene in scenes for slot in _strips(blend, scene)}
    return strips | _images(blend, blocks, first, last)


def _changes_time(blend: Blend, scene: DataBlock) -> bool:
    return (
        scene.is_linked
        or scene.head[(b"r", b"framapto")] != scene.head[(b"r", b"images")]
        or _animates_timing(blend, scene)
        or any(
            strip[b"type"] in (_SCENE, _SPEED) or (strip[b"type"] == _META and _is_retimed(strip))
            for strip in blend.pieces_of(scene, b"Sequence")
        )
    )


def _is_retimed(strip: BlendFileBlock) -> bool:
    return bool(
        strip[b"flag"] & _REVERSED
        or strip[b"strobe"] > 1
        or strip[b"speed_factor"] not in (0, 1)
        or min(strip[b"startofs"], strip[b"endofs"]) < 0  # A negative offset holds a still picture.
        or any(strip[field] for field in _RETIMING)
    )


def _strips(blend: Blend, scene: DataBlock) -> Iterator[TextSlot]:
    for strip in blend.pieces_of(scene, b"Sequence"):
        data = blend.follow(strip, b"strip")
        if data is None or strip[b"type"] != _IMAGE or _is_retimed(strip):
            continue
        elements = blend.follow(data, b"stripdata")
        items = () if elements is None else array_items(elements)
        numbers = (split_number(text_in(one, b"name")).number for one in items)
        start = strip[b"start"] - strip[b"anim_startofs"]
        if all(one.isdecimal() and int(one) == start + at for at, one in enumerate(numbers)):
            yield blend.slot(data, b"dir")


def _images(blend: Blend, blocks: Sequence[DataBlock], first: int, last: int) -> set[TextSlot]:
    heads = (one.head for one in blocks if one.head.code == b"IM")
    images = {head.addr_old for head in heads if head[b"source"] == _IMAGE_SOURCE_SEQUENCE}
    for owner in blocks:
        for piece, targets in blend.links(owner):
            if targets & images and (
                not _follows_frames(blend, owner, piece, first, last)
                or _animates_timing(blend, owner)
            ):
                images -= targets
    return {blend.slot(blend.data_blocks[one].head, b"name") for one in images}


def _follows_frames(
    blend: Blend, owner: DataBlock, node: BlendFileBlock, first: int, last: int
) -> bool:
    """Return whether a node shows file N of its sequence in frame N, from `first` to `last`."""
    address = node[b"storage"] if blend.structure(node) == b"bNode" else None
    # In Blender 5 an address is unique only within a data-block, so only `owner` is searched.
    user = next((one for one in owner.pieces if one.addr_old == address), None)
    if user is None:
        return False
    inside = () if blend.structure(user) == b"ImageUser" else (b"iuser",)
    if inside and not user.has_field(b"iuser"):
        return False
    start, count, offset = (user[(*inside, one)] for one in (b"sfra", b"frames", b"offset"))
    return bool(offset == start - 1 and start <= first and last < start + count)


def _animates_timing(blend: Blend, owner: DataBlock) -> bool:
    return any(map(_TIMING_PROPERTY.search, blend.animated_paths(owner)))
