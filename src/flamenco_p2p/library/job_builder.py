"""What a person asks `submit` for, and the Blender that reads the scene's settings."""

import asyncio
import json
import os
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from http import HTTPStatus
from pathlib import Path, PurePath
from typing import Any, Final, Self

from msgspec import UNSET

from flamenco_p2p import routes
from flamenco_p2p.bundled_files import bundled_file
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.jobs.new_job import (
    DEFAULT_JOB_TYPE,
    SCRIPT_JOB_TYPE,
    NewJob,
    default_output_root,
)
from flamenco_p2p.common.jobs.variants import ONE_FOLDER, Each
from flamenco_p2p.common.machine.blender_variables import COLOUR_VARIABLES
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.files.blend_file import as_on_disk, check_blend_file, require_utf8_path
from flamenco_p2p.library.lookup import TypedConditions
from flamenco_p2p.library.target import TargetNode, local_node_token
from flamenco_p2p.rules.frames.frame_ranges import listed_frames, parse_frames
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.submit import job_settings
from flamenco_p2p.submit.job_settings import IDLE_S, AskNode, OpenScene, is_path_of_other_system
from flamenco_p2p.system import drives
from flamenco_p2p.system.tools import user_and_host
from flamenco_p2p.wire.job_types import AvailableJobType
from flamenco_p2p.wire.submissions import ExpectedSubmission, Recipe, SceneQuestion, WantedWay
from flamenco_p2p.worker.programs import (
    BlenderProgram,
    BlenderRequirement,
    NoBlender,
    Programs,
)

LAST_FRAME: Final = 1_048_574  # for a later one, Blender renders this one
SCENE_OUTPUT: Final = "scene"  # as the output; a folder of this name is `./scene`

_ANNOUNCEMENT_LIMIT_S: Final = 1.0

_READING_LIMIT_S: Final = 5.0
"""The node's Blender may have a low priority, so on a busy machine another one is quicker."""

_LARGEST_BYTES: Final = 200 * 1024**2
"""A larger file may not open within that time, and two Blenders would then hold it."""


@dataclass(frozen=True, kw_only=True)
class JobRequest(NewJob):
    """The job that a person asks for. Its `settings` are texts, and `tag` may be a name."""

    file: Path | None
    typed_conditions: TypedConditions | None = None  # in addition to `conditions`
    output: str = ""  # the chosen output folder, absolute
    scene_output: bool = False  # save the frames where the scene says
    way: WantedWay = "auto"
    missing_ok: bool | None = None  # None: ask; if nobody can answer, only files may be missing
    whole_folders: tuple[str, ...] = ()  # absolute; copied with everything in them
    with_addons: bool | None = None  # None: as chosen earlier, else ask
    idle_s: float = IDLE_S  # how long Blender may be idle while it reads the file
    each: Each = field(default_factory=dict)
    draft: bool = False
    only: Sequence[Mapping[str, str]] | None = None  # the labels of the combinations to submit
    blenders: job_settings.KeptBlenders | None = None  # if it is one of many files
    blender_path: str = ""  # the artist's Blender, if it may be in no usual place
    only_frames: str = ""  # and `changed_frames`: see `SubmissionWanted`
    changed_frames: bool = False

    def recipe(self, values: Mapping[str, Any]) -> Recipe:
        """`values`: the settings with their types, and with absolute paths."""
        settings = {key: values[key] for key in self.settings if key in values}
        if "frames" in settings:  # with those that are skipped this time
            settings["frames"] = self.settings["frames"]
        if path := self.settings.get("render_output_path"):  # without a combination's folder
            settings["render_output_path"] = _absolute(path, self.file)
        return Recipe(
            name=self.name, settings=settings, overrides=self.overrides, each=dict(self.each),
            draft=self.draft, scene_output=self.scene_output, whole_folders=self.whole_folders,
        )  # fmt: skip

    @property
    def checked_way(self) -> WantedWay:
        """The way to check before its job exists: the files of a single image are copied."""
        return "peer" if self.way == "auto" and self.job_type == IMAGE_JOB_TYPE else self.way

    def with_shortcuts(
        self,
        *,
        frames: str | None = None,
        output: str | None = None,
        test: bool = False,
        still: bool = False,
        one_folder: bool = False,
        whole_shot_first: bool | None = None,
    ) -> Self:
        """Apply the options that stand for settings or a job type. Raises `Refused`. Blocks."""
        settings, folder = dict(self.settings), ""
        if frames is not None:
            settings["frames"] = frames
        if whole_shot_first is not None:
            settings["whole_shot_first"] = str(whole_shot_first)
        if test:
            settings["test_first"] = "true"
        if output is not None and not self.scene_output:
            settings["render_output_root"] = folder = absolute_output_folder(output, self.file)
        if still and (test or self.job_type not in (DEFAULT_JOB_TYPE, IMAGE_JOB_TYPE)):
            raise Refused(
                f"--still and {'--test' if test else '--type'} exclude each other.",
                remedy="Give one of them.",
            )
        job_type = IMAGE_JOB_TYPE if still else self.job_type
        if one_folder and (job_type != IMAGE_JOB_TYPE or self.scene_output):
            remedy = "Use it with --still and --each, and without --output scene."
            raise Refused("--one-folder is for a set of stills in a new folder.", remedy=remedy)
        settings |= {ONE_FOLDER: "true"} if one_folder else {}
        return replace(self, settings=settings, output=folder, job_type=job_type)

    def with_script(
        self, script: str | None, for_each: str | None, items: Sequence[str] | None
    ) -> Self:
        """Return the request that runs `script`: a file, else a text. Raises `Refused`. Blocks."""
        if script is None:
            if for_each or items is not None:
                raise Refused("Items are for a script.", remedy="Name it with --script.")
            return self
        is_other_type = self.job_type not in (DEFAULT_JOB_TYPE, SCRIPT_JOB_TYPE)
        if is_other_type or self.scene_output or "test_first" in self.settings:
            raise Refused(
                "--script excludes --type, --still, --test and --output scene.",
                remedy="Leave that option out.",
            )
        by_frame = "frame" if "frames" in self.settings else None
        if len({for_each, by_frame, None if items is None else "item"} - {None}) > 1:
            raise Refused(
                "--frames, --for-each and --item exclude each other.", remedy="Give one of them."
            )
        path = os.path.abspath(script)  # noqa: PTH100 -- symlinks stay
        if PurePath(script).parent == PurePath("examples") and not os.path.lexists(path):
            path = str(bundled_file(script))
        settings = {"script": path} if os.path.isfile(path) else {"script_text": script}  # noqa: PTH113 -- never raises
        if for_each:
            settings["for_each"] = for_each
        if items is not None:
            settings["item_list"] = json.dumps(items, ensure_ascii=False)
        return replace(self, job_type=SCRIPT_JOB_TYPE, settings={**self.settings, **settings})


@dataclass(frozen=True, slots=True)
class Scene:
    path: Path
    saved_by: tuple[int, int]


async def checked_scene(request: JobRequest) -> Scene | None:
    return await drives.run(request.file or "", check_request, request)


def check_request(request: JobRequest) -> Scene | None:
    """Check a request before it is sent to a node. Raises `Refused`. Blocks."""
    if request.overrides and request.file is None:
        raise Refused("Overrides need a .blend.", remedy="Name the file, or give settings instead.")
    frames = request.settings.get("frames")
    if frames is not None and parse_frames(frames)[-1] > LAST_FRAME:
        raise Refused(f"Blender's last frame is {LAST_FRAME}.", remedy="Check the frames.")
    listed_frames(request.only_frames)
    if request.scene_output and request.file is None:
        raise Refused("Without a .blend, there is no scene.", remedy="Name a folder.")
    if request.file is None:
        return None
    path, saved_by = check_blend_file(request.file)
    return Scene(as_on_disk(path), saved_by)


@asynccontextmanager
async def scene_in_blender(
    request: JobRequest, scene: Scene, programs: Programs, node: TargetNode | None = None
) -> AsyncIterator[OpenScene]:
    """Provide `opened_scene` in the Blender that the job needs. Raises `Refused`.

    `node`: the one to which the submission is announced.
    """
    blender = require_blender(request, scene, programs)
    ask_node = None
    if node is not None and not request.paused:
        # Settings of other job types may read this program's environment, as Blender does for OCIO.
        is_shipped = request.job_type in (DEFAULT_JOB_TYPE, IMAGE_JOB_TYPE)
        reader = blender.argv if is_shipped and not any(map(os.getenv, COLOUR_VARIABLES)) else ()
        ask_node = await announce_submission(  # the node keeps the early scan of only one file
            node, scene.path, request.way, reader,
            only_blender=bool(request.blenders), changed_frames=request.changed_frames,
        )  # fmt: skip
    opened = request.blenders.opened_scene if request.blenders else job_settings.opened_scene
    async with opened(blender.argv, scene.path, ask_node) as open_scene:
        yield open_scene


def blender_need(request: JobRequest, scene: Scene) -> BlenderRequirement:
    return BlenderRequirement(scene.saved_by, newer_allowed=not request.same_blender_only)


def require_blender(request: JobRequest, scene: Scene, programs: Programs) -> BlenderProgram:
    """Return the Blender that reads a scene's settings. Raises `Refused`."""
    blender = programs.choose_blender(blender_need(request, scene))
    if isinstance(blender, NoBlender):
        raise Refused(
            f"The scene's settings cannot be read on this machine. {blender.reason}",
            remedy="Or submit the scene on a machine that can open it, or from Blender's add-on.",
        )
    return blender


def base_job(
    request: JobRequest, scene: OpenScene | None, job_type: AvailableJobType
) -> dict[str, Any]:
    """Return the job with all fields that do not need Blender. Raises `Refused`. Blocks."""
    path = scene.blendfile if scene else None
    return replace(
        request,
        name=normalize_name(request.name) or (path.stem if path else job_type.name),
        job_type=job_type.name,
        etag=job_type.etag,
        settings=typed_settings(request, path, job_type),
        metadata={"project": path.parent.name, **request.metadata} if path else request.metadata,
        saved_by=scene.saved_by if scene else None,
    ).body(user_and_host())


def typed_settings(
    request: JobRequest, scene: Path | None, job_type: AvailableJobType
) -> dict[str, Any]:
    """Parse the settings that were typed, and add the output folder. Raises `Refused`."""
    defaults = {setting.key: setting.default for setting in job_type.settings}
    # With a scene, the script in Blender fills in the defaults.
    given = {key: one for key, one in defaults.items() if one not in (None, UNSET) and not scene}
    given |= {
        key: job_settings.parse_setting(job_type, key, text)
        for key, text in request.settings.items()
    }
    if scene is None and "blendfile" in defaults and not given.get("blendfile"):
        raise Refused(
            f"A job of the type “{job_type.name}” needs a .blend.",
            remedy="Give its path: flamenco-p2p submit FILE.blend.",
        )
    for key in ("render_output_root", "render_output_path"):
        # Variables and the paths of other systems are for the farm to translate.
        path = given.get(key)
        if path and (scene or not (path.startswith("{") or is_path_of_other_system(path))):
            given[key] = _absolute(path, request.file)
    if not given.get("render_output_root") and scene and "render_output_root" in defaults:
        given["render_output_root"] = default_output_root(scene)
    return given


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


def output_folder(settings: Mapping[str, Any]) -> str | None:
    """Return the folder for a job's frames, or for its scene's video, if its settings name one."""
    if folder := settings.get("video_folder"):
        return str(folder)
    path = settings.get("render_output_path")
    return str(Path(path).parent) if isinstance(path, str) and path else None


async def announce_submission(
    target: TargetNode,
    blendfile: Path,
    way: WantedWay,
    blender: Sequence[str] = (),
    *,
    only_blender: bool = False,
    changed_frames: bool = False,
) -> AskNode | None:
    """Announce a submission, if a node runs on this machine.

    Returns how to ask the node about the scene, if the Blender with this command waits there.
    """
    if (token := await asyncio.to_thread(local_node_token, target)) is not None:
        with suppress(FarmError, OSError, UnicodeError):  # the submission itself reports problems
            size = (await drives.run(blendfile, blendfile.stat)).st_size
            blender = tuple(blender) if size <= _LARGEST_BYTES else ()
            expected = ExpectedSubmission(
                blendfile=str(blendfile), way=way, blender=blender, only_blender=only_blender,
                changed_frames=changed_frames,
            )  # fmt: skip
            async with asyncio.timeout(_ANNOUNCEMENT_LIMIT_S), target.connect() as farm:
                reply = await farm.send(routes.EXPECT_SUBMISSION, body=expected, token=token)
            if reply.answer.status == HTTPStatus.ACCEPTED:
                return partial(_ask, target, token, blender)
    return None


async def _ask(
    target: TargetNode, token: str, blender: tuple[str, ...], request: dict[str, Any]
) -> bytes:
    with suppress(FarmError, OSError, TimeoutError, UnicodeError):
        folder = str(await asyncio.to_thread(Path.cwd))
        question = SceneQuestion(blender=blender, folder=folder, request=request)
        async with asyncio.timeout(_READING_LIMIT_S), target.connect() as farm:
            reply = await farm.call(routes.ASK_ABOUT_SCENE, body=question, token=token)
            return reply.answer.encode()
    return b""
