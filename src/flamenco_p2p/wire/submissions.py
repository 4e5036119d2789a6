"""Submissions of a .blend with its files, by a program on the artist's machine to its node."""

from typing import Annotated, Any, Final, Literal

from msgspec import UNSET, Meta, Raw, Struct, UnsetType

from flamenco_p2p.common.notices import Notice

FOLDER: Final = "blender-profile"
"""In a job's checkout."""

DESCRIPTION: Final = "profile.json"
COLOURS: Final = "colours/config.ocio"
ADDONS: Final = "addons"

PreferenceValue = bool | int | float | str

WantedWay = Literal["auto", "shared", "peer"]
State = Literal["looking", "storing", "submitting", "done", "failed", "aborted"]


class UsedAddon(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """An add-on, extension or start-up script that a scene uses.

    `module`: its name in Blender. `path`: its folder or only file on the artist's machine.
    `reason`: for what the scene uses it. `preferences`: those that are not at their default and are
    numbers, choices or switches; texts are left out, as they may be private. `copy`: the artist
    allows that the farm copies it. `engines`: the render engines that it has registered.
    """

    module: str
    title: str = ""
    path: str = ""
    reason: str = ""
    preferences: dict[str, PreferenceValue] = {}
    copy: bool = False
    engines: tuple[str, ...] = ()


class BlenderProfile(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What the job's Blender gets from the artist's one.

    `colours`: the OCIO configuration: a path on the artist's machine or in the job's files, or the
    name of one that is built into Blender; "" for Blender's usual one. `colour_context`: the names
    and values of the artist's environment variables that the configuration mentions.
    `texture_cache`: the folder for Cycles' texture cache, as Blender's preferences have it.
    """

    colours: str = ""
    colour_context: tuple[tuple[str, str], ...] = ()
    addons: tuple[UsedAddon, ...] = ()
    texture_cache: str = ""


class PreflightWanted(Struct, frozen=True, kw_only=True):
    """A .blend to check before it is submitted. `blendfile`: its absolute path.

    `scene`: the scene to render; "": the one with which the file opens. `output`: the output
    folder. `profile`: what the scene needs of the artist's Blender. `whole_folders`: those to copy
    with everything in them, as scripts or nodes build paths to their files. `after`: the ids
    of the jobs that its job will wait for, and whose results it may read. `renders`: false for
    a script, which needs no camera. `in_set`: it is about to be submitted with other files.
    `overridden`: the names of its overrides. `shown`: of the data-blocks that these, or those of
    its combinations, assign or unhide. `override_paths`: the absolute paths that they may name,
    each with whether it surely is one.
    """

    blendfile: str
    way: WantedWay = "auto"
    scene: str = ""
    output: str = ""
    profile: BlenderProfile = BlenderProfile()
    whole_folders: tuple[str, ...] = ()
    after: tuple[str, ...] = ()
    renders: bool = True
    in_set: bool = False
    overridden: tuple[str, ...] = ()
    shown: tuple[str, ...] = ()
    override_paths: tuple[tuple[str, bool], ...] = ()


class Problem(Struct, frozen=True, kw_only=True):
    """Something that may go wrong.

    `blocks`: the job is only submitted if `missing_ok` is set. `path`: the file or folder.
    `used_by`: what uses it in the scene. `sentence` and `remedy`: texts for people. `found_at`:
    where a missing file seems to be now. `library`: the linked file in which its path has to be
    changed. `notice`: all this as a code and its values.
    """

    kind: str
    blocks: bool
    path: str
    used_by: str
    sentence: str
    remedy: str
    found_at: str = ""
    library: str = ""
    notice: Notice = Notice()


class Preflight(Struct, frozen=True, kw_only=True):
    """The result of checking a .blend. `saved_by`: the Blender that saved it, such as 4.2.

    `libraries`: the files that it links. `reads`: with `in_set`, a regular expression for the names
    that it reads in each folder, also for missing files.
    """

    way: Literal["shared", "peer"]
    why: str
    saved_by: str
    files: int
    size_bytes: int
    problems: tuple[Problem, ...]
    libraries: tuple[str, ...] = ()
    reads: dict[str, str] = {}


class ExpectedSubmission(Struct, frozen=True, kw_only=True):
    """A .blend that will be submitted soon. `blendfile`: its absolute path.

    `blender`: the command of the Blender that should read its settings, if any. `only_blender`:
    start Blender, and leave the rest to a second announcement. `saved_by`: the version of the
    Blender that is about to save the file, which is then not opened. `changed_frames`: see
    `SubmissionWanted`.
    """

    blendfile: str
    way: WantedWay = "auto"
    blender: tuple[str, ...] = ()
    only_blender: bool = False
    saved_by: tuple[int, int] | None = None
    changed_frames: bool = False


class SceneQuestion(Struct, frozen=True, kw_only=True):
    """A request of `flamenco-p2p submit` for this Blender. `folder`: its working directory."""

    blender: tuple[str, ...]
    folder: str
    request: dict[str, Any]


class SceneReply(Struct, frozen=True, kw_only=True):
    """`answer`: JSON; empty if no such Blender waits, or if it has failed."""

    answer: str = ""


class Recipe(Struct, frozen=True, kw_only=True):
    """What a person has chosen for a job; the rest follows its scene.

    This machine keeps it, to submit the file again in the same way. `scene_output`: save where the
    scene says. `each` and `draft`: the chosen combinations; `labels`: of the job's own, which
    `name`, `settings` and `overrides` do not include; `contents`: what the file has to combine.
    """

    name: str = ""
    settings: dict[str, Any] = {}
    overrides: dict[str, Any] = {}
    scene_output: bool = False
    whole_folders: tuple[str, ...] = ()
    each: dict[str, Any] = {}
    draft: bool = False
    labels: dict[str, str] = {}
    contents: dict[str, Any] = {}


class SubmissionWanted(Struct, frozen=True, kw_only=True):
    """A .blend to submit.

    `job`: as for submitJob, with paths as on this machine. `output`: the output folder, if it is
    not the one in the settings. `missing_ok`: submit the job even if files are missing. `profile`
    and `whole_folders`: as for a check. `blender_path`: the artist's Blender, which machines
    without a fitting one may copy. `recipe`: without one, all settings count as chosen.
    `only_frames`: render these, and keep the others from the last version with the same
    settings. `changed_frames`: render those that have changed since that version.
    """

    blendfile: str
    job: Annotated[Raw, Meta(extra_json_schema={"type": "object"})]
    way: WantedWay = "auto"
    output: str = ""
    missing_ok: bool = False
    profile: BlenderProfile = BlenderProfile()
    whole_folders: tuple[str, ...] = ()
    blender_path: str = ""
    recipe: Recipe | None = None
    only_frames: str = ""
    changed_frames: bool = False


class ChangedFrames(Struct, frozen=True, kw_only=True):
    """Which frames a new version of a shot has to render.

    `job_id`: the last version with the same settings; "" if there is none. `frames` and
    `count`: those to render. `kept`: the number of the others. `causes`: what has changed.
    `is_current`: that version is what the new one would be. `sentence`: the `notice`, for people.
    `is_estimate`: only files were compared; at the submission, the keys of the frames decide.
    `finished_again`: those of `frames` that need no render, if their machines have raw passes.
    `job_title`: the name and version of that job.
    """

    job_id: str = ""
    job_title: str = ""
    frames: str = ""
    count: int = 0
    kept: int = 0
    causes: tuple[str, ...] = ()
    is_current: bool = False
    is_estimate: bool = False
    finished_again: str = ""
    notice: Notice = Notice()
    sentence: str = ""


class SubmissionError(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Why a submission has failed, and what to do."""

    message: str
    remedy: str = ""


class Submission(Struct, frozen=True, kw_only=True):
    """The progress of a submission.

    `eta_s`: seconds that it may still take, if known. `notice`: why it has to wait. `changes`: if
    frames were to be kept.
    """

    id: str
    state: State
    way: Literal["shared", "peer"]
    why: str
    files_total: int
    files_done: int
    bytes_total: int
    bytes_done: int
    bytes_per_s: int
    is_usual_way: bool = False
    eta_s: int | UnsetType = UNSET
    problems: tuple[Problem, ...] = ()
    notice: str | UnsetType = UNSET
    job_id: str | UnsetType = UNSET
    output: str | UnsetType = UNSET
    error: SubmissionError | UnsetType = UNSET
    changes: ChangedFrames | UnsetType = UNSET
