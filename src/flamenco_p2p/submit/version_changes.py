"""Say in one line how a job differs from the previous version of its shot.

The two jobs are compared by their records. So the answer does not depend on the present files, and
can be cached.
"""

import asyncio
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.common.notices import changes as codes
from flamenco_p2p.common.text import join_names
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.store.local.digests import FileVersion
from flamenco_p2p.submit import inventories
from flamenco_p2p.submit.blend.inventory_messages import SceneChanges
from flamenco_p2p.submit.blend.searches import folders_read, path_key, read_names
from flamenco_p2p.submit.differing_settings import differing_keys, differing_settings
from flamenco_p2p.submit.earlier_versions import BESIDES_PICTURES, FILE_NAME, other_surroundings
from flamenco_p2p.submit.job_sources import JobSource, JobSources
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.system.disk import read_json, write_quickly

_MOST_NAMED: Final = 3
_NOTHING: Final = "nothing changed"
_COLOURS: Final = {
    "exposure": "the exposure",
    "gamma": "the gamma",
    "look": "the look",
    "view_transform": "the view transform",
    **dict.fromkeys(("curves", "use_curve_mapping"), "the colour curves"),
    **dict.fromkeys(
        ("use_white_balance", "white_balance_temperature", "white_balance_tint"),
        "the white balance",
    ),
}


async def changes_in(comparison: Comparison, source: JobSource) -> str:
    """Describe a job's changes since the previous version, as in "Cube changed".

    Returns "" for a first version. Raises `FarmError`.
    """
    sources = comparison.sources
    if (before := await _version_before(comparison, source)) is None:
        return ""
    kept = sources.folder / inventories.FOLDER / f"{before.job_id}.{source.job_id}"
    if (causes := await asyncio.to_thread(read_json, kept, list[str])) is None:
        causes = await _causes(sources, before, source)
        await asyncio.to_thread(_keep, kept, causes)
    return join_names(causes, _MOST_NAMED) or _NOTHING


async def _version_before(comparison: Comparison, source: JobSource) -> JobSource | None:
    """Return the last completed earlier job of the same shot, scene, camera, layer and variant."""
    found = await comparison.versions_of(source)
    earlier = [one for one in found if one.scanned_ms < source.scanned_ms]
    series = await _series(comparison, source)
    for one in sorted(earlier, key=lambda one: -one.scanned_ms):
        is_completed = await comparison.status(one.job_id) == "completed"
        if is_completed and await _series(comparison, one) == series:
            return one
    return None


async def _series(comparison: Comparison, source: JobSource) -> tuple[object, ...]:
    job, shot = source.job, await comparison.shot(source.job_id)
    return shot, job.get("type"), job["settings"].get("scene"), source.recipe.labels


async def _causes(sources: JobSources, old: JobSource, new: JobSource) -> list[str]:
    files, in_scene = _changed_files(old, new), list[str]()
    blends = {file.path for file, _ in new.blends.values()}
    if blends & files and (scene := await inventories.between(sources, old, new)):
        in_scene = [f"{one} changed" for one in _parts(scene, old, new)]
        files -= blends
    in_files = [f"{_name(path)} changed" for path in sorted(files)]
    is_explained = bool(in_scene or blends & files)
    in_files += (f"{name} is new" for name in _only_in(new, old, is_scene_changed=is_explained))
    in_files += (f"{name} is gone" for name in _only_in(old, new, is_scene_changed=is_explained))
    in_request = _changes_of_request(old, new, is_scene_changed=is_explained)
    return [*dict.fromkeys((*in_scene, *in_files, *in_request))]


def _parts(changes: SceneChanges, old: JobSource, new: JobSource) -> list[str]:
    """Name what changed in a scene. A changed colour setting is named instead of the scene."""
    colours = [_COLOURS[key] for key in differing_keys(_view(old), _view(new)) if key in _COLOURS]
    label = codes.label(f"SC{new.job['settings'].get('scene')}")
    named = (one for one in changes.named if not (colours and one == f"the {label}"))
    return [*colours, *named, *changes.besides]


def _view(source: JobSource) -> dict[str, object]:
    """Return a job's colour settings. Another job type may use `view_settings` for other data."""
    try:
        return msgspec.json.decode(str(source.job["settings"].get("view_settings")), type=dict)
    except msgspec.MsgspecError:
        return {}


def _changed_files(old: JobSource, new: JobSource) -> set[bytes]:
    """Return the paths of the files that both jobs use, and whose content differs."""
    before = {file.path: (file, sha) for file, sha in old.files}
    if "" in old.blends and "" in new.blends:  # The .blend may have another name now.
        before[new.blends[""][0].path] = old.blends[""]

    def differs(file: FileVersion, sha: str) -> bool:
        earlier, earlier_sha = before[file.path]
        return sha != earlier_sha if sha and earlier_sha else file != earlier

    return {file.path for file, sha in new.files if file.path in before and differs(file, sha)}


def _only_in(one: JobSource, other: JobSource, *, is_scene_changed: bool) -> Iterator[str]:
    """Yield the names of the files that one job has, and that the other one lacked.

    A changed scene explains other files by itself, except those that the other job has looked for.
    """
    known = {file.path for file, _ in other.files}
    looked_for = read_names((), other.searches)
    for path in sorted({file.path for file, _ in one.files} - known):
        folder, name = os.path.split(os.fsdecode(path))
        was_missed = folders_read(looked_for, {path_key(folder): [name]})
        if (was_missed or not is_scene_changed) and not one.is_its_blend(os.fsdecode(path)):
            yield _name(path)


def _changes_of_request(old: JobSource, new: JobSource, *, is_scene_changed: bool) -> Iterator[str]:
    """Yield phrases for changed frames, overrides, settings and add-ons.

    Most settings are read from the scene, so they are named only if the scene is unchanged.
    """
    if old.frames != new.frames and new.frames:
        yield f"frames {join_names(format_frames(new.frames).split(','))}"
    settings = (
        set() if is_scene_changed else differing_settings(old, new) - BESIDES_PICTURES - FILE_NAME
    )
    for key in (*differing_keys(old.overrides, new.overrides), *sorted(settings)):
        yield f"{key} changed"
    yield from other_surroundings(old, new)
    if old.script and new.script and old.script != new.script:
        yield "the job type changed"


def _name(path: bytes) -> str:
    return os.fsencode(Path(os.fsdecode(path)).name).decode(errors="replace")


def _keep(path: Path, causes: list[str]) -> None:
    with suppress(OSError):  # If saving fails, the jobs are simply compared again.
        path.parent.mkdir(parents=True, exist_ok=True)
        write_quickly(path, msgspec.json.encode(causes))
