"""Rules for kept frames, which a job takes from an earlier version: their paths and the notice."""

import hashlib
import posixpath
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any, Final

from msgspec import structs

from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.common.formats.prefixes import shared_length
from flamenco_p2p.common.formats.windows_names import without_stand_ins
from flamenco_p2p.common.frames.output_files import format_of_frames, output_files
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.text import count_noun, join_names, truncate
from flamenco_p2p.farm.jobs import FIRST_EPOCH, BlenderNeed, ChosenBlender, Job
from flamenco_p2p.farm.kept import KeptFrames, Origin
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.files.transfer_mode import (
    OUTPUT_PATH_SETTING,
    OUTPUT_ROOT_SETTING,
    with_forward_slashes,
)
from flamenco_p2p.rules.jobs.blender_needs import version_fits

# This folder of a job's checkout has the earlier pictures with which new renders are compared.
COMPARED_FOLDER: Final = "kept-frames"
_SAME_FILES: Final = ("has_previews", "no_extension")

Settings = Mapping[str, Any]


def with_task_for_each_frame(settings: Settings) -> dict[str, Any]:
    """Return settings that give each frame its own task. The farm batches short frames anyway."""
    return {**settings, **({"chunk_size": 1} if "chunk_size" in settings else {})}


def place_to_compare(result: str) -> str:
    """Return the path in the checkout of the earlier picture with which a result is compared."""
    digest = hashlib.sha256(without_stand_ins(result).encode(errors="replace")).hexdigest()
    return f"{COMPARED_FOLDER}/{digest[:16]}{posixpath.splitext(result)[1]}"


def name_to_compare(name: str) -> str:
    """Return the name for the earlier picture that lies beside a new file, for their comparison."""
    return f".kept.{name}"


def has_same_files(old: Settings, new: Settings) -> bool:
    """Return whether two jobs save the same views and passes for each frame, in the same format."""

    def files(settings: Settings) -> list[object]:
        views, passes = _expected(settings, 1)
        formats = (settings.get(key) or None for key in _SAME_FILES)
        return [len(views), _distinguishing_parts(passes), format_of_frames(settings), *formats]

    return OUTPUT_PATH_SETTING in old.keys() & new.keys() and files(old) == files(new)


def _distinguishing_parts(paths: Sequence[str]) -> list[str]:
    """Return paths without their common start and end, which leaves what identifies each pass."""
    start = shared_length(paths)
    backwards = [path[start:][::-1] for path in paths]
    end = shared_length(backwards)
    return [path[end:][::-1] for path in backwards]


def new_paths(paths: Iterable[str], origin: Origin, old: Settings, new: Settings) -> list[str]:
    """Translate the paths of an earlier job's files for a frame into the paths of the new job.

    All paths are absolute. Passes follow the frames' folder, unless the job names their places.
    Passes that are saved outside that folder have the same path in every job. Raises `ValueError`
    if a path is uncertain.
    """
    stems = dict(zip(_stems(old, origin.earlier_frame), _stems(new, origin.frame), strict=True))
    has_places = old.get("node_folders") and old["node_folders"] == new.get("node_folders")
    before, after = (_folder(job, is_root=bool(has_places)) for job in (old, new))
    starts = stems | {before: after}

    def moved(path: str) -> str:
        start = max(filter(path.startswith, starts), key=len, default="")
        rest = path.removeprefix(start)
        return starts.get(start, "") + (rest if start in stems else _renumbered(rest, origin))

    return [moved(with_forward_slashes(path)) for path in paths]


def is_picture_of(path: str, frame: int, settings: Settings) -> bool:
    """Return whether a path is a frame's own picture or one of its stereo views, not a pass."""
    views, _ = _expected(settings, frame)
    return with_forward_slashes(path).startswith(tuple(map(_stem, views)))


def _stems(settings: Settings, frame: int) -> list[str]:
    return [_stem(one) for some in _expected(settings, frame) for one in some]


def _renumbered(path: str, origin: Origin) -> str:
    """Return a path with another frame's number in its name. Raises `ValueError` if uncertain."""
    if origin.frame == origin.earlier_frame:
        return path
    numbers = [*re.finditer(rf"(?<!\d)0*{origin.earlier_frame}(?!\d)(?=[^/]*$)", path)]
    if len(numbers) != 1:
        raise ValueError("the name does not show where the frame's number is")
    (number,) = numbers
    width = len(number[0])
    if len(str(origin.frame)) < width and not number[0].startswith("0"):
        raise ValueError("the name does not show whether numbers are padded")
    return f"{path[: number.start()]}{origin.frame:0{width}}{path[number.end() :]}"


def _expected(settings: Settings, frame: int) -> tuple[list[str], list[str]]:
    files = output_files({**settings, "image_file_extension": ""}, [frame])
    return [*files.frames], files.passes


def _folder(settings: Settings, *, is_root: bool) -> str:
    frames = posixpath.dirname(with_forward_slashes(settings[OUTPUT_PATH_SETTING]))
    root = with_forward_slashes(settings.get(OUTPUT_ROOT_SETTING, frames))
    return (root if is_root else frames).rstrip("/") + "/"


def _stem(path: str) -> str:
    """Return a path without its image extension: the start that views and previews share."""
    return with_forward_slashes(path.rpartition(".")[0] if is_image(path) else path)


def same_blender(earlier: Job, workers: Collection[Worker]) -> ChosenBlender | None:
    """Return the Blender version that has rendered a job, if some machine still has it."""
    need, blenders = earlier.spec.blender, (one for worker in workers for one in worker.blenders)
    is_there = any(version_fits(earlier.spec.blender_of_frames, one) for one in blenders)
    return need.chosen if need and is_there else None


def like_earlier(
    need: BlenderNeed | None, earlier: Job, workers: Collection[Worker]
) -> BlenderNeed | None:
    """Pin a new job's `need` to the Blender version that has rendered its kept frames.

    The need stays unchanged if that version does not suit the job, or no machine has it.
    """
    if need is None or (chosen := same_blender(earlier, workers)) is None:
        return need
    is_own_series = (chosen.major, chosen.minor) == (need.major, need.minor)
    if is_own_series or earlier.with_choice(None).spec.blender == need:
        return structs.replace(need, chosen=structs.replace(chosen, epoch=FIRST_EPOCH))
    return need


def kept_notice(kept: KeptFrames) -> Notice:
    versions = [f"{truncate(one.frames)} from “{one.name}”" for one in kept.versions]
    return Notice(codes.KEPT, {
        "frames": count_noun(kept.count, "frame"),
        "source": f"{len(versions)} versions" if versions[1:] else kept.versions[0].name,
        "versions": join_names(versions),
        "why": "that it had pictures for" if kept.proved else "on request",
        "check": f" Rendered as a check: {truncate(kept.checked)}." if kept.checked else "",
    })  # fmt: skip
