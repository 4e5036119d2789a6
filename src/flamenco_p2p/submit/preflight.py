"""Check a .blend, its files and its output folder in advance. The submission checks them again."""

import asyncio
import math
import os
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.common.errors import Refused, TemporarilyUnavailable
from flamenco_p2p.common.machine.own_folders import delete_tree
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.farm.devices import CYCLES
from flamenco_p2p.files.blend_file import check_blend_file
from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.rules.files.transfer_mode import (
    IMAGE_REASON,
    TransferChoice,
    choose_transfer_mode,
    is_inside,
)
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.paths import project_of
from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.blend.scan_messages import ScanResult
from flamenco_p2p.submit.blend.searches import read_names
from flamenco_p2p.submit.context import SubmissionContext
from flamenco_p2p.submit.file_upload import Progress
from flamenco_p2p.submit.job_scan import (
    accepted_overrides,
    keep_for_set,
    lacks_unseen,
    unsolved_problems,
)
from flamenco_p2p.submit.job_settings import is_path_of_other_system
from flamenco_p2p.submit.profile_files import (
    brings_addons,
    is_solved_by_addons,
    profile_files,
    profile_problems,
    with_project_colours,
)
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import flush_open, unused_path
from flamenco_p2p.system.errors import file_error_text, is_disk_full
from flamenco_p2p.wire import submissions as wire

_TEST_DATA: Final = bytes(64 * 1024)


async def preflight(request: wire.PreflightWanted, context: SubmissionContext) -> wire.Preflight:
    """Return what submitting a .blend would involve. Raises `Refused` if it is not a .blend."""
    path, saved_by = await checked_blend(request.blendfile)
    shared = tuple(context.shared_folders())
    choice = choose_mode(path, shared, request)
    run = partial(
        scan_blend,
        path,
        context.folder,
        shared=shared if choice.mode == "shared" else None,
        scene=request.scene if request.renders else None,
        whole_folders=absolute_whole_folders(request),
        awaited=await context.awaited_jobs(request.after if choice.mode == "peer" else ()),
        overridden=[*request.override_paths],
        texture_cache=request.profile.texture_cache,
    )
    scan, reads = await run(), {}
    if request.in_set:
        keep_for_set(run, scan)
        reads = await asyncio.to_thread(read_names, (one.path for one in scan.files), scan.searches)
    if request.shown and lacks_unseen(scan.problems):
        scan = await run(shown=request.shown)
    copies_files = choice.mode == "peer"
    async with temporary_folder(context.folder) as folder:
        await complete_scan(
            scan, path, request.output, request.profile, folder, copies_files=copies_files,
            paths_differ=context.shared_paths_differ(), shared=shared,
        )  # fmt: skip
    if copies_files:
        try:
            await context.file_upload(Progress()).make_room(scan.files)
        except TemporarilyUnavailable as error:
            scan.problems.append(
                problems.problem(
                    warnings.NO_ROOM, used_by="", why=error.problem, remedy=error.remedy
                )
            )
    accepted = accepted_overrides(scan, denoises_on_gpu=context.denoises_on_gpu())
    return wire.Preflight(
        way=choice.mode,
        why=choice.reason,
        saved_by=f"{saved_by[0]}.{saved_by[1]}",
        files=len(scan.files),
        size_bytes=scan.size_bytes,
        problems=tuple(unsolved_problems(scan, [*request.overridden, *accepted])),
        libraries=scan.libraries,
        reads=reads,
    )


async def checked_blend(blendfile: str) -> tuple[Path, tuple[int, int]]:
    """Return a request's .blend, and the version of Blender that saved it. Raises `Refused`."""
    return await drives.run(blendfile, check_blend_file, _absolute_path(blendfile))


def _absolute_path(blendfile: str) -> Path:
    path = Path(blendfile)
    if not path.is_absolute():
        raise Refused(f"“{blendfile}” is not an absolute path.", remedy="Include its folder.")
    return path


def absolute_whole_folders(request: wire.PreflightWanted | wire.SubmissionWanted) -> Sequence[str]:
    return [_absolute_path(folder).as_posix() for folder in request.whole_folders]


def choose_mode(
    blendfile: Path, shared: Sequence[str], request: wire.PreflightWanted | wire.SubmissionWanted
) -> TransferChoice:
    if request.way == "auto" and brings_addons(request.profile):
        return TransferChoice("peer", "The job's files are copied, as add-ons come with them.")
    if request.way == "auto" and isinstance(request, wire.SubmissionWanted) and _is_image(request):
        return TransferChoice("peer", IMAGE_REASON)
    return choose_transfer_mode(blendfile.as_posix(), shared, request.way)


def _is_image(request: wire.SubmissionWanted) -> bool:
    job = msgspec.json.decode(request.job)
    return isinstance(job, dict) and job.get("type") == IMAGE_JOB_TYPE


async def complete_scan(
    scan: ScanResult, blendfile: Path, output: str, profile: wire.BlenderProfile, folder: Path, *,
    copies_files: bool, paths_differ: bool, shared: Sequence[str] = (),
) -> None:  # fmt: skip
    """Add to a scan the output folder's problems, and the artist's add-ons and colour settings."""
    if output and (problem := await drives.run(output, output_folder_problem, output)):
        # The problem blocks the job only if this machine itself must write the results there.
        scan.problems.append(msgspec.structs.replace(problem, blocks=copies_files))
    if not copies_files:
        scan.problems += profile_problems(profile, copies_files=False)
        if cache := _unshared_cache(scan, blendfile, profile, shared, paths_differ=paths_differ):
            blocks = CYCLES in scan.device.features
            scan.problems.append(problems.problem(warnings.TEXTURE_CACHE, cache, blocks=blocks))
        if paths_differ:  # Absolute paths are rewritten only in copies, never in a shared folder.
            unedited = (os.fsdecode(file.path) for file in scan.files if file.edits)
            scan.problems += (
                problems.problem(warnings.ABSOLUTE_PATHS, one, "scene") for one in unedited
            )
        return
    profile = await drives.run(blendfile, with_project_colours, profile, blendfile)
    found = await drives.run(blendfile, profile_files, profile, folder, step_s=math.inf)
    scan.files += found.files
    scan.problems = [one for one in scan.problems if not is_solved_by_addons(one, profile)]
    scan.problems += found.problems
    scan.device = msgspec.structs.replace(scan.device, platform=found.platform)


def _unshared_cache(
    scan: ScanResult, blendfile: Path, profile: wire.BlenderProfile, shared: Sequence[str], *,
    paths_differ: bool,
) -> str:  # fmt: skip
    """Return the folder of needed cached textures that other machines cannot find, or ""."""
    cache, chosen = os.fsdecode(scan.chosen_cache), profile.texture_cache
    if not (Path(chosen).anchor or chosen.startswith("//")):
        return ""  # It lies beside the images.
    folders = (*shared, project_of(blendfile.as_posix()))
    return cache if paths_differ or not any(is_inside(cache, one) for one in folders) else ""


def output_folder_problem(folder: str) -> wire.Problem | None:
    """Return why files cannot be saved in a folder, which need not exist yet. Blocks."""
    if is_path_of_other_system(folder):
        return problems.problem(warnings.UNWRITABLE, folder, why="it is a path of Windows")
    if sys.platform == "win32" and '"' in folder:
        why = "it contains a quotation mark (in a terminal, leave out a backslash before one)"
        return problems.problem(warnings.UNWRITABLE, folder, why=why)
    path = Path(os.path.abspath(folder))  # noqa: PTH100 -- symlinks stay as the artist knows them
    try:
        parents = (one for one in (path, *path.parents) if os.path.lexists(one))
        if (existing := next(parents, None)) is None:
            return problems.problem(
                warnings.UNWRITABLE, folder, why=f"“{path.anchor}” is not connected"
            )
        if not existing.is_dir():
            return problems.problem(
                warnings.UNWRITABLE, folder, why=f"“{existing}” is not a folder"
            )
        _test_write(existing, path.relative_to(existing))
    except (OSError, ValueError) as error:  # `ValueError` means invalid characters in the name.
        why = "the disk is full" if is_disk_full(error) else file_error_text(error)
        return problems.problem(warnings.UNWRITABLE, folder, why=why)
    return None


def _test_write(folder: Path, subfolder: Path) -> None:
    """Write a file in new subfolders of a folder, and delete them again."""
    test_folder = unused_path(folder, ".fp2p")
    test_folder.mkdir()
    try:
        (test_folder / subfolder).mkdir(parents=True, exist_ok=True)
        with (test_folder / subfolder / "0").open("wb", buffering=0) as file:
            file.write(_TEST_DATA)
            flush_open(file.fileno())
    finally:
        # The folder is deleted without the usual hidden file that marks it as this program's, as
        # this function has just made it.
        delete_tree(test_folder, ignore_errors=True, has_other_record=True)
