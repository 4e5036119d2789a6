"""Submits one job, or several as a set: `plan` reads and checks all, `submit_set` sends them."""

import asyncio
import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple
from uuid import uuid4

import msgspec
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs import variants
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE
from flamenco_p2p.common.jobs.stored_variants import TEXT_NAME, BadChoice
from flamenco_p2p.common.protocol.scenes import Contents
from flamenco_p2p.common.text import count_noun, normalize_name
from flamenco_p2p.farm.jobs import Overrides
from flamenco_p2p.library import job_builder
from flamenco_p2p.library.job_builder import JobRequest
from flamenco_p2p.library.node_submission import run_preflight
from flamenco_p2p.library.scene_output import AllFramesExist
from flamenco_p2p.library.submission import Planned, Submitted, Submitter
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.frames.overrides import check_overrides, shown_names
from flamenco_p2p.submit.artist_blender import find_profile
from flamenco_p2p.submit.job_scan import overridden_paths, refuse_missing_overrides
from flamenco_p2p.submit.job_settings import OpenScene
from flamenco_p2p.wire.submissions import Preflight, PreflightWanted
from flamenco_p2p.worker.own_blenders import blenders_for


class SubmittedSet(NamedTuple):
    name: str
    jobs: list[Submitted]
    failed: list[tuple[str, FarmError]]  # the names of the jobs that were not submitted, and why
    current: Sequence[Submitted] = ()  # earlier jobs in which no frame has changed


def set_name(request: JobRequest) -> str:
    return normalize_name(request.name) or (request.file.stem if request.file else "")


async def submit_each(submitter: Submitter, request: JobRequest) -> SubmittedSet:
    """Submit a request's job, or its combinations. Raises `FarmError` if none is submitted."""
    planned = await plan(submitter, request)
    await _require_overridden_files(submitter, request, planned)
    done = await submit_set(submitter, set_name(request), planned)
    if done.failed and not (done.jobs or done.current):
        raise done.failed[0][1]
    return done


async def submit_set(
    submitter: Submitter, name: str, planned: Sequence[Planned], *, is_part: bool = False
) -> SubmittedSet:
    """Submit jobs; if one is refused, the others still go.

    A single job gets a set for its labels. Also if it `is_part`, as the others are up to date:
    `name` would go on meaning the earlier set alone.
    """
    done = SubmittedSet(name, [], [])
    if any(one.request.only_frames or one.request.changed_frames for one in planned):
        from flamenco_p2p.library.versions import compare_with_earlier

        versions = await compare_with_earlier(submitter, planned, will_submit=True)
        done, planned = SubmittedSet(name, [], versions.failed, versions.current), versions.due
        is_part |= bool(done.current)
    shared = {"id": str(uuid4()), "name": name, "size": len(planned)}
    is_set = is_part or len(planned) > 1 or any(one.labels for one in planned)
    ids: dict[str, str] = {}
    for at, one in enumerate(planned):
        if lost := [earlier for earlier in one.after if earlier not in ids]:
            done.failed.append((one.job["name"], Refused(f"It needs the results of {lost[0]}.")))
            continue
        one = one.waiting_for([ids[earlier] for earlier in one.after])
        member = {"set": shared | {"labels": dict(one.labels)}} if is_set else {}
        try:
            done.jobs.append(await submitter.send(replace(one, job=one.job | member)))
            ids[one.job["name"]] = done.jobs[-1].job.id
        except Refused as error:
            done.failed.append((one.job["name"], error))
        except FarmError as error:  # the others would wait for the farm in vain, too
            done.failed.extend((rest.job["name"], error) for rest in planned[at:])
            break
        except asyncio.CancelledError:
            if count := len(done.jobs):
                submitter.warn(f"The farm has {count} of the {len(planned)} jobs, and keeps them.")
            raise
    return done


async def plan(submitter: Submitter, request: JobRequest) -> list[Planned]:
    """Return the jobs of a request: one, or one for each combination. Raises `FarmError`."""
    is_combined = bool(request.each or request.draft)
    if (scene := await job_builder.checked_scene(request)) is None:
        if is_combined:
            raise Refused("Combinations and drafts need a .blend.", remedy="Name the file.")
        return await _plan_one(submitter, request, None)
    _refuse_fixed_axes(request)
    plan_jobs = _plan_combinations if is_combined else _plan_one
    need, data_dir = job_builder.blender_need(request, scene), submitter.target.data_dir
    programs = await blenders_for(
        need, data_dir, request.blender_path, submitter.show_step, submitter.inform
    )
    async with job_builder.scene_in_blender(request, scene, programs, submitter.target) as opened:
        planned, profile = await asyncio.gather(
            plan_jobs(submitter, request, opened),
            find_profile(opened.blender, scene.path, scene.saved_by),
        )
    profile = await submitter.with_consent(profile, wanted=request.with_addons)
    return [replace(one, blendfile=scene.path, profile=profile) for one in planned]


async def preflight_each_scene(
    node: TargetNode, wanted: PreflightWanted, planned: Sequence[Planned]
) -> Preflight:
    """Check a file as the submissions of its jobs would; as `wanted` if none is planned."""
    by_scene: dict[str, list[Planned]] = {}
    for one in planned:
        by_scene.setdefault(one.job["settings"].get("scene") or "", []).append(one)
    found = []
    for scene, jobs in by_scene.items():
        overridden = set.intersection(*({*one.request.overrides} for one in jobs))
        own = {"output": jobs[0].output_folder, "overridden": tuple(sorted(overridden))}
        found.append(await run_preflight(node, structs.replace(wanted, scene=scene, **own)))
    if not found:
        return await run_preflight(node, wanted)
    problems = dict.fromkeys(problem for one in found for problem in one.problems)
    blocking = {(one.kind, one.path) for one in problems if one.blocks}
    worst = (one for one in problems if one.blocks or (one.kind, one.path) not in blocking)
    return structs.replace(max(found, key=lambda one: one.size_bytes), problems=tuple(worst))


def shown_in(requests: Iterable[JobRequest]) -> tuple[str, ...]:
    """Return `PreflightWanted.shown` for the jobs of one file."""
    return tuple(sorted({name for one in requests for name in shown_names(one.overrides)}))


def override_paths_in(requests: Iterable[JobRequest], file: Path) -> tuple[tuple[str, bool], ...]:
    """Return `PreflightWanted.override_paths` for the jobs of one file."""
    found = (overridden_paths(one.overrides, file).values() for one in requests)
    return tuple(sorted({path for paths in found for path in paths}))


def _refuse_fixed_axes(request: JobRequest) -> None:
    """One value for all jobs would make them render the same."""
    fixed = {*request.overrides, *request.settings.keys() & {"scene", "cameras"}}
    for axis in request.each:
        if fixed & {axis, f"{axis}s", f"scene.{axis}"}:
            raise Refused(
                f"{axis} is given twice: for each job, and for all of them.",
                remedy="Give only one of them.",
            )


async def _plan_one(
    submitter: Submitter, request: JobRequest, scene: OpenScene | None
) -> list[Planned]:
    return [Planned(request, await submitter.build_job(request, scene))]


def _combinations(contents: Contents, request: JobRequest) -> list[variants.Combination]:
    """Return all if possible, as their folders must differ; else those that are wanted."""
    with suppress(BadChoice):
        return variants.combinations(contents, request.each, draft=request.draft)
    each = variants.narrowed(request.each, request.only) if request.only else request.each
    try:
        return variants.combinations(contents, each, draft=request.draft)
    except BadChoice as error:
        raise Refused(error.problem, remedy=error.remedy) from None


async def _plan_combinations(
    submitter: Submitter, request: JobRequest, scene: OpenScene
) -> list[Planned]:
    contents = await scene.contents(request.idle_s, submitter.show_reading)
    in_file = dict(contents)
    contents["scene"] = request.settings.get("scene") or contents["scene"]
    found = _combinations(contents, request)
    if request.only and not (found := [one for one in found if one.labels in request.only]):
        raise Refused(
            f"The file no longer has {', '.join(request.only[0].values())}.",
            remedy="Submit it anew, with the combinations that it has now.",
        )
    name = set_name(request)
    if request.each and not request.only:
        submitter.show_count(f"{name} has {count_noun(len(found), 'combination')}.")
    if request.overrides.get("render.use_compositing", True):
        for warning in dict.fromkeys(one.warning for one in found if one.warning):
            submitter.warn(f"{warning} The override render.use_compositing=false turns it off.")
    chosen = {one.labels.get("scene") for one in found}
    bare = [key for key, one in contents["scenes"].items() if key in chosen and not one["cameras"]]
    await _require_cameras(submitter, request, bare)
    planned, now = [], clock.local_now()
    for one in found:
        try:
            own = replace(request, overrides=check_overrides(_overrides(one) | request.overrides))
            job = await submitter.build_job(own, scene, replace(one, submitted=now))
            recipe = request.recipe(job["settings"])
            recipe = structs.replace(recipe, labels=one.labels, contents=in_file)
            planned.append(Planned(own, job, one.labels, recipe=recipe))
        except AllFramesExist:
            if one is found[-1] and not planned:
                raise
            submitter.inform(f"{one.job_name(name)} is skipped: its frames are there already.")
        except Refused as error:
            problem = f"“{one.job_name(name)}”: {error.problem}"
            raise Refused(problem, remedy=error.remedy) from None
    return planned


async def _require_cameras(submitter: Submitter, request: JobRequest, scenes: list[str]) -> None:
    """Only a scan knows whether a scene needs a camera: it may consist of strips."""
    for scene in () if request.missing_ok or request.job_type == SCRIPT_JOB_TYPE else scenes:
        path = await asyncio.to_thread(os.path.abspath, str(request.file))
        wanted = PreflightWanted(blendfile=path, scene=scene)
        for one in (await run_preflight(await submitter.node(), wanted)).problems:
            if one.kind == "camera" and one.blocks:
                raise Refused(one.sentence, remedy="Give it one, or name only the other scenes.")


async def _require_overridden_files(
    submitter: Submitter, request: JobRequest, planned: Sequence[Planned]
) -> None:
    """A mistyped name would else be found when a part of the set is submitted already."""
    if len(planned) < 2 or (file := planned[0].blendfile) is None:
        return
    paths = override_paths_in((one.request for one in planned), file)
    if paths and not await submitter.awaited_jobs(request):  # these may make the files
        wanted = PreflightWanted(blendfile=str(file), override_paths=paths)
        refuse_missing_overrides((await run_preflight(await submitter.node(), wanted)).problems)


def _overrides(combination: variants.Combination) -> Overrides:
    try:
        return msgspec.convert(combination.overrides, Overrides)
    except msgspec.ValidationError:
        raise Refused(
            "The variant has a value that is no text, number, list of numbers, true or false.",
            remedy=f"Correct the text “{TEXT_NAME}” in Blender.",
        ) from None
