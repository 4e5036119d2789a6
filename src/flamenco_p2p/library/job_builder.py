"""Builds a job from the options of `submit` and the settings that Blender reads in the scene."""

from __future__ import annotations

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.config import load_config, os_name
from flamenco_p2p.farm.errors import FarmError, Refused
from flamenco_p2p.farm.jobs import Overrides
from flamenco_p2p.farm.text import normalize_name
from flamenco_p2p.features.software.copy_folder import CopyFolder
from flamenco_p2p.files.blend_file import as_on_disk, check_blend_file, require_utf8_path
from flamenco_p2p.library.own_node import expect_submission
from flamenco_p2p.library.scene_output import existing_frames, skipped_text, without_frames
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.rules.frames.overrides import check_against_settings
from flamenco_p2p.submit.artist_blender import find_profile
from flamenco_p2p.submit.job_settings import (
    IDLE_S,
    AskNode,
    OpenScene,
    is_path_of_other_system,
    opened_scene,
    parse_setting,
)
from flamenco_p2p.submit.new_job import default_output_root
from flamenco_p2p.system.disk import real_path
from flamenco_p2p.system.tools import user_and_host, user_name
from flamenco_p2p.wire.jobs.submissions import BlenderProfile, SceneQuestion, WantedWay
from flamenco_p2p.wire.older_nodes import if_new
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    BlenderRequirement,
    NoBlender,
    Programs,
    find_blenders,
)

if TYPE_CHECKING:
    from flamenco_p2p.client.farm_client import FarmClient

DEFAULT_JOB_TYPE: Final = "simple-blender-render"
LAST_FRAME: Final = 1_048_574  # for a later one, Blender renders this one


@dataclass(frozen=True, slots=True, kw_only=True)
class JobRequest:
    """The job that a person asks for. `settings`: texts by key, as typed.

    `tag`: the id of the tag that workers need; "" for all workers. `idle_s`: how long Blender may
    be idle while it reads the file. `allow_cpu`: machines without a suitable graphics card may
    render a scene that is set to GPU. `scene_output`: save the frames where the scene says.
    """

    file: Path | None
    job_type: str
    name: str = ""
    settings: Mapping[str, str] = field(default_factory=dict)
    priority: int = 50
    paused: bool = False
    comment: str = ""
    tag: str = ""
    same_blender_only: bool = False
    allow_cpu: bool = False
    scene_output: bool = False
    overrides: Overrides = field(default_factory=dict)
    idle_s: float = IDLE_S


@dataclass(frozen=True, slots=True)
class Scene:
    """The .blend to render: its absolute path, and the version of Blender that saved it."""

    path: Path
    saved_by: tuple[int, int]


def check_request(request: JobRequest) -> Scene | None:
    """Check a request before it is sent to a node. Raises `Refused`. Blocks."""
    if request.overrides and request.file is None:
        raise Refused("Overrides need a .blend.", remedy="Name the file, or give settings instead.")
    frames = request.settings.get("frames")
    if frames is not None and parse_frames(frames)[-1] > LAST_FRAME:
        raise Refused(f"Blender's last frame is {LAST_FRAME}.", remedy="Check the frames.")
    if request.scene_output and request.file is None:
        raise Refused("Without a .blend, there is no scene.", remedy="Name a folder.")
    if request.file is None:
        return None
    path, saved_by = check_blend_file(request.file)
    return Scene(as_on_disk(path), saved_by)


def image_job_type(chosen: str, *, test: bool) -> str:
    """Return the job type for one image on all machines. Raises `Refused`."""
    if test or chosen not in (DEFAULT_JOB_TYPE, IMAGE_JOB_TYPE):
        raise Refused(
            f"--still and {'--test' if test else '--type'} exclude each other.",
            remedy="Give one of them.",
        )
    return IMAGE_JOB_TYPE


async def find_job_type(farm: FarmClient, name: str) -> dict[str, Any]:
    """Return the job type with this name. Raises `Refused`, naming all job types."""
    try:
        return await farm.job_type(name)
    except FarmSaid as error:
        if error.answered != 404:
            raise
        known = ", ".join(job_type["name"] for job_type in await farm.job_types())
        raise Refused(
            f"The farm has no job type “{name}”.",
            remedy=f"It has: {known or 'none'}.{if_new(await farm.update_advice())}",
        ) from None


@asynccontextmanager
async def scene_in_blender(
    request: JobRequest,
    scene: Scene,
    programs: Programs,
    node: TargetNode | None = None,
    way: WantedWay = "auto",
) -> AsyncIterator[OpenScene]:
    """Provide `opened_scene` in the Blender that the job needs. Raises `Refused`.

    `node`: the one to which the submission is announced.
    """
    blender = require_blender(request, scene, programs)
    ask_node = None
    if node is not None and not request.paused:
        # Settings of other job types may read this program's environment.
        is_shipped = request.job_type in (DEFAULT_JOB_TYPE, IMAGE_JOB_TYPE)
        reader = blender.argv if is_shipped else ()
        ask_node = await asyncio.to_thread(announce_submission, node, scene.path, way, reader)
    async with opened_scene(blender.argv, scene.path, ask_node) as open_scene:
        yield open_scene


def require_blender(request: JobRequest, scene: Scene, programs: Programs) -> BlenderProgram:
    """Return the Blender that reads a scene's settings. Raises `Refused`."""
    blender = _choose_blender(request, scene, programs)
    if isinstance(blender, NoBlender):
        raise Refused(f"The scene's settings cannot be read on this machine. {blender.reason}")
    return blender


def _choose_blender(
    request: JobRequest, scene: Scene, programs: Programs
) -> BlenderProgram | NoBlender:
    return programs.choose_blender(
        BlenderRequirement(scene.saved_by, newer_allowed=not request.same_blender_only)
    )


async def scene_profile(
    request: JobRequest, scene: Scene | None, programs: Programs
) -> BlenderProfile:
    """Return what a scene needs of this person's Blender."""
    if scene is None:
        return BlenderProfile()
    blender = _choose_blender(request, scene, programs)
    return await find_profile(() if isinstance(blender, NoBlender) else blender.argv, scene.path)


async def build_scene_job(
    request: JobRequest,
    scene: Scene,
    job_type: Mapping[str, Any],
    open_scene: OpenScene,
    on_reading: Callable[[float], None],
    on_skipped: Callable[[str], None],
) -> dict[str, Any]:
    """Return the job for a scene that Blender is opening, as the API takes it. Raises `Refused`.

    `on_reading` is called while Blender reads the scene, with the number of seconds so far.
    `on_skipped` is called with a sentence about the frames that are left out because they exist.
    """
    job = await asyncio.to_thread(base_job, request, scene, job_type)
    evaluated = await open_scene.evaluate(
        job_type=job_type,
        given=job["settings"],
        job_name=job["name"],
        overrides=request.overrides,
        scene_output=request.scene_output,
        idle_s=request.idle_s,
        on_wait=on_reading,
    )
    job["metadata"]["project"] = scene.path.parent.name
    version = ".".join(map(str, scene.saved_by))
    job["blender"] = {"version": version, "newer_allowed": not request.same_blender_only}
    if request.overrides:
        job["overrides"] = request.overrides
        # The file may be set to another device.
        job["device"] = {"gpu": evaluated.scene.gpu} | job.get("device", {})
    settings = evaluated.values
    check_against_settings(request.overrides, settings, scene_output=request.scene_output)
    if request.scene_output and not evaluated.scene.overwrite:
        existing = await asyncio.to_thread(existing_frames, settings)
        settings = without_frames(settings, existing)
        if existing:
            on_skipped(await asyncio.to_thread(skipped_text, existing))
    return {**job, "settings": settings}


def base_job(
    request: JobRequest, scene: Scene | None, job_type: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the job with all fields that do not need Blender. Raises `Refused`. Blocks."""
    user = user_name()
    job: dict[str, Any] = {
        "name": normalize_name(request.name)
        or (job_type["name"] if scene is None else scene.path.stem),
        "type": job_type["name"],
        "type_etag": job_type.get("etag", ""),
        "priority": request.priority,
        "submitter_platform": os_name(),
        "submitter": user_and_host(),
        "comment": request.comment,
        "time_zone": local_time_zone(),
        "metadata": {"user.name": user},
        "settings": _typed_settings(request, scene, job_type),
    }
    if request.tag:
        job["worker_tag"] = request.tag
    if request.allow_cpu:
        job["device"] = {"cpu_allowed": True}
    if request.paused:
        job["initial_status"] = "paused"
    return job


def _typed_settings(
    request: JobRequest, scene: Scene | None, job_type: Mapping[str, Any]
) -> dict[str, Any]:
    """Convert the typed settings, and add the output folder. Raises `Refused`."""
    keys = {setting["key"] for setting in job_type.get("settings") or ()}
    # With a scene, the script in Blender fills in the defaults.
    given: dict[str, Any] = {} if scene is not None else _default_settings(job_type)
    given |= {key: parse_setting(job_type, key, text) for key, text in request.settings.items()}
    if scene is None and "blendfile" in keys and not given.get("blendfile"):
        raise Refused(
            f"A job of the type “{job_type['name']}” needs a .blend.",
            remedy="Give its path: flamenco-p2p submit FILE.blend.",
        )
    for key in ("render_output_root", "render_output_path"):
        # Variables and the paths of other systems are for the farm to translate.
        if (path := given.get(key)) and (scene or not _is_for_the_farm(path)):
            given[key] = _absolute(path, request.file)
    if not given.get("render_output_root") and scene is not None and "render_output_root" in keys:
        given["render_output_root"] = default_output_root(scene.path)
    return given


def _is_for_the_farm(path: str) -> bool:
    return path.startswith("{") or is_path_of_other_system(path)


def _default_settings(job_type: Mapping[str, Any]) -> dict[str, Any]:
    settings = job_type.get("settings") or ()
    return {one["key"]: one["default"] for one in settings if one.get("default") is not None}


def absolute_output_folder(text: str, file: Path | None) -> str:
    """Return the absolute path of a folder; `//` stands for the folder of the file.

    `text`: as it was typed, since a `Path` of Windows makes a share or a root of the two slashes.
    """
    if is_path_of_other_system(text):
        raise Refused(
            f"“{text}” is a path of Windows.", remedy="Give the folder as this machine sees it."
        )
    folder = _absolute(text, file)
    require_utf8_path(Path(folder))
    return folder


def _absolute(text: str, file: Path | None) -> str:
    if file is not None and text.startswith("//"):
        text = str(file.parent / text.lstrip("/\\"))
    return os.path.abspath(text)  # noqa: PTH100 -- symlinks stay as the artist knows them


async def own_blenders(target: TargetNode) -> Programs:
    """Return the Blenders of this machine."""
    settings = await asyncio.to_thread(load_config, target.data_dir, {}, {})
    copies = await asyncio.to_thread(CopyFolder(target.data_dir).blenders)
    return await find_blenders(settings.config.blenders, copies)


def output_folder(settings: Mapping[str, Any]) -> str | None:
    """Return the folder for a job's frames, or for its scene's video, if its settings name one."""
    if folder := settings.get("video_folder"):
        return str(folder)
    path = settings.get("render_output_path")
    return str(Path(path).parent) if isinstance(path, str) and path else None


def local_time_zone() -> str:
    """Return the IANA name of this machine's time zone; empty if it has none."""
    if name := os.environ.get("TZ", "").lstrip(":"):
        return name if "/" in name and not name.startswith("/") else ""
    path = str(real_path("/etc/localtime"))
    return path.partition("/zoneinfo/")[2]


# --- Tells this machine's node that a scene will be submitted soon, so that it starts Blender.
# That Blender may also read the scene's settings, which saves the start of another one.

_READING_LIMIT_S: Final = 5.0
"""The node's Blender may have a low priority, so on a busy machine another one is quicker."""

_LARGEST_BYTES: Final = 200 * 1024**2
"""A larger file may not open within that time, and two Blenders would then hold it."""


def announce_submission(
    target: TargetNode, blendfile: Path, way: WantedWay, blender: Sequence[str] = ()
) -> AskNode | None:
    """Announce a submission, if a node runs on this machine. Blocks briefly.

    Returns how to ask the node about the scene, if the Blender with this command waits there.
    """
    if (token := local_node_token(target)) is not None:
        with suppress(OSError):  # the submission itself reports problems
            blender = tuple(blender) if blendfile.stat().st_size <= _LARGEST_BYTES else ()
            if expect_submission(target.data_dir, blendfile, way=way, blender=blender):
                return partial(_ask, target, token, blender)
    return None


async def _ask(
    target: TargetNode, token: str, blender: tuple[str, ...], request: dict[str, Any]
) -> bytes:
    with suppress(FarmError, OSError, TimeoutError, UnicodeError):
        folder = str(await asyncio.to_thread(Path.cwd))
        question = SceneQuestion(blender=blender, folder=folder, request=request)
        async with asyncio.timeout(_READING_LIMIT_S), target.connect() as farm:
            return (await farm.ask_about_scene(token, question)).answer.encode()
    return b""
