"""Scan a .blend with regard to a job's overrides, and share one scan among the jobs of a set."""

import asyncio
import os
from collections.abc import Collection, Coroutine, Iterable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Final

from msgspec import structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.scene_warnings import (
    GPU_DENOISING_KIND,
    GPU_DENOISING_OVERRIDE,
    is_solved,
)
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.rules.frames.overrides import input_paths, shown_names
from flamenco_p2p.submit.blend.paths import absolute
from flamenco_p2p.submit.blend.scan_messages import NeededFile, ScanResult
from flamenco_p2p.submit.blend.searches import new_files
from flamenco_p2p.submit.problems import changed
from flamenco_p2p.system import drives
from flamenco_p2p.wire.submissions import Problem

Scan = partial[Coroutine[Any, Any, ScanResult]]

_KEPT_S: Final = 300.0

# Recent scans are cached here by their arguments. The cache is global, because a command without a
# node has a new context for each job.
_scans: dict[str, ScanResult] = {}


def overrides_of(job: Mapping[str, Any]) -> dict[str, Any]:
    overrides = job.get("overrides")  # The manager validates the overrides later.
    return overrides if isinstance(overrides, dict) else {}


def overridden_paths(overrides: Mapping[str, Any], blendfile: Path) -> dict[str, tuple[str, bool]]:
    """Map each override that may name a file to its absolute path, and whether it surely is one."""
    return {
        name: (absolute(text, blendfile.as_posix()), is_sure)
        for name, (text, is_sure) in input_paths(overrides).items()
    }


def _is_missing_override(problem: Problem) -> bool:
    return (problem.kind, problem.used_by) == ("missing", "override")


def refuse_missing_overrides(found: Iterable[Problem]) -> None:
    """Raise `Refused` if a file that an override names is missing: every frame would fail."""
    if (one := next(filter(_is_missing_override, found), None)) is not None:
        raise Refused(one.sentence, remedy=one.remedy)


def is_combination(job: Mapping[str, Any]) -> bool:
    """Return whether a job is one of several in its set that render the same file."""
    match job:
        case {"set": {"labels": dict(labels)}}:
            return bool(labels.keys() - {"file"})
        case _:
            return False


async def scan_for_job(job: Mapping[str, Any], run: Scan, early: ScanResult | None) -> ScanResult:
    """Return the scan of a job's .blend, as a copy that the caller may change.

    `run` is `scan_blend` with its arguments. `early` is its result, if that is known already.
    """
    overrides = overrides_of(job)
    scan = await _once_for_set(job, run, early)
    if lacks_unseen(scan.problems) and (names := shown_names(overrides)):
        scan = await _once_for_set(job, partial(run, shown=names), None)
    return structs.replace(scan, files=[*scan.files], problems=unsolved_problems(scan, overrides))


def accepted_overrides(scan: ScanResult, *, denoises_on_gpu: bool) -> dict[str, bool]:
    """Return the overrides for the offers of a scan that this machine always accepts."""
    is_offered = any(one.kind == GPU_DENOISING_KIND for one in scan.problems)
    return {GPU_DENOISING_OVERRIDE: True} if is_offered and denoises_on_gpu else {}


def lacks_unseen(found: Iterable[Problem]) -> bool:
    """Return whether unused files are missing, which an override might bring into the picture."""
    return any(one.kind == "missing" and not one.blocks for one in found)


def unsolved_problems(scan: ScanResult, overridden: Collection[str]) -> list[Problem]:
    """Return the problems of a scan, except the problems that the named overrides solve."""
    own = f"scene “{scan.scene}”"
    left = (
        one
        for one in scan.problems
        if one.used_by != own or not is_solved(one.kind, overridden=overridden)
    )
    return [
        changed(one, warnings.MISSING_OVERRIDE) if _is_missing_override(one) else one
        for one in left
    ]


async def _once_for_set(job: Mapping[str, Any], run: Scan, early: ScanResult | None) -> ScanResult:
    if not isinstance(job.get("set"), dict):
        return early or await run()
    scan = _scans.get(_key(run))
    if scan is None or not await drives.run(run.args[0], _is_current, scan):
        keep_for_set(run, scan := early or await run())
    return scan


def keep_for_set(run: Scan, scan: ScanResult) -> None:
    """Cache a copy of a scan for a few minutes, for the following jobs of the same set."""
    if run.keywords["scene"] == "" and scan.scene:
        keep_for_set(partial(run, scene=scan.scene), scan)
    _scans[key := _key(run)] = structs.replace(scan, files=[*scan.files], problems=[*scan.problems])
    asyncio.get_running_loop().call_later(_KEPT_S, _scans.pop, key, None)


def _key(run: Scan) -> str:
    return repr((run.args[0], sorted(one for one in run.keywords.items() if one[1] != [])))


def _is_current(scan: ScanResult) -> bool:
    new = new_files((one.path for one in scan.files), scan.searches)
    return all(map(is_unchanged, scan.files)) and not any(new)


def is_unchanged(file: NeededFile) -> bool:
    drives.progress(file.path)
    try:
        now = NeededFile.of(os.fsdecode(file.path), file.place)
    except OSError:
        return False
    return structs.replace(now, edits=file.edits) == file
