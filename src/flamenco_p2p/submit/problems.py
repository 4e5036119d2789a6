"""Messages about problems with a job's files and scenes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec import structs

from flamenco_p2p.farm.job_reports import CAMERA_TO_CHOOSE
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.files import path_templates
from flamenco_p2p.rules.jobs.job_summary import BAKES_FIRST
from flamenco_p2p.rules.units import size_text
from flamenco_p2p.wire.submissions import Problem

_RESTORE = "Restore the file or choose another one in Blender, or submit the job without it."
_UNSEEN = "No action is needed, unless a variant or an override makes it visible."
_BAKE = "Bake it in Blender, then save the .blend; or use the job type Bake, Then Render."
_LASTING: Final = (
    "unbaked", "earlier", "unshared", "engine", "addon", "folder", "fixed", "passes", "preview",
    "cache", "order", "linked",
)  # fmt: skip

MISSING_FILES: Final = frozenset({"missing", "unreadable", "unsaved"})
"""The kinds of problems with which Blender renders a scene all the same."""


def is_lasting(problem: Problem) -> bool:
    """Return whether frames may be wrong if the job is submitted nevertheless."""
    return problem.blocks or problem.kind in _LASTING or problem.remedy == _RESTORE


def missing(
    path: str, used_by: str, *, blocks: bool, seen: bool = True, there: str = ""
) -> Problem:
    """`seen`: its absence would be noticed in the result. `there`: where it seems to be now."""
    sentence = f"“{path}” is missing; the {used_by} uses it."
    remedy = _RESTORE if seen else _UNSEEN
    there = there.encode(errors="replace").decode()
    if there:
        remedy = (
            f"It seems to be “{there}” now: choose File > External Data > Find Missing Files in "
            "Blender, then save the .blend; or submit the job without it."
        )
    problem = _problem("missing", path, used_by, sentence, remedy, blocks=blocks)
    return structs.replace(problem, found_at=there)


def in_library(moved: Problem, library: str) -> Problem:
    """With `library` and without `found_at`, the add-on does not offer to change the open file."""
    name = library.rpartition("/")[2].encode(errors="replace").decode()
    sentence = f"{moved.sentence} Its path is in the linked “{name}”."
    remedy = moved.remedy.replace("now: choose", f"now: open “{name}”, choose")
    return structs.replace(moved, sentence=sentence, remedy=remedy, found_at="", library=name)


def sequence_gap(path: str, used_by: str) -> Problem:
    sentence = f"“{path}” is missing from the sequence of the {used_by}."
    return _problem("gap", path, used_by, sentence, "Restore it, if a frame shows it.")


def with_users(problem: Problem, users: Sequence[str]) -> Problem:
    """Return a problem of an image, with the materials that use it instead of its own name."""
    first, *others = users
    if len(others) > 1:
        who = f"{first} and {len(others)} others use"
    else:
        who = f"{first} and the {others[0]} use" if others else f"{first} uses"
    sentence = problem.sentence.replace(f"{problem.used_by} uses it.", f"{who} it.")
    return structs.replace(problem, sentence=sentence)


def without_content(path: str, used_by: str, why: str, *, blocks: bool) -> Problem:
    sentence = f"“{path}” has no content: {why}. The {used_by} uses it."
    remedy = "Fetch or restore the file, or submit the job without it."
    return _problem("missing", path, used_by, sentence, remedy, blocks=blocks)


def awaited(path: str, used_by: str, job: str) -> Problem:
    sentence = f"“{path}” will come from the job “{job}”; the {used_by} uses it."
    return _problem("awaited", path, used_by, sentence, "No action is needed.")


def waits_for_all_frames() -> Problem:
    sentence = (
        "The job waits for the whole of the job before, not frame by frame: "
        "a frame of this scene may read other frames than its own."
    )
    return _problem("awaited", "", "job", sentence, "No action is needed.")


def saves_elsewhere(folder: str, job: str) -> Problem:
    """Report an awaited job whose results a scene with missing files does not read."""
    sentence = f"The job “{job}” saves into “{folder}”, from which this scene reads nothing."
    remedy = (
        "If it should make the missing files, submit it with its scene's output (--output scene)."
    )
    return _problem("awaited", folder, "job", sentence, remedy)


def built_path(folder: str, used_by: str, *, copied: bool) -> Problem:
    """Report a folder into which a scene builds paths. `copied`: with all its files."""
    sentence = f"The {used_by} builds paths to files in “{folder}”."
    if copied:
        remedy = "No action is needed: the farm copies the whole folder."
        return _problem("built", folder, used_by, sentence, remedy)
    sentence += " It has too many files to copy them unasked."
    remedy = "Have the whole folder copied (--with-folder), if frames need its files."
    return _problem("folder", folder, used_by, sentence, remedy)


def fixed_path(path: str, used_by: str) -> Problem:
    sentence = f"The {used_by} refers to “{path}”, a path that other machines do not have."
    remedy = "Save it with relative paths, or submit from a shared folder (--way shared)."
    return _problem("fixed", path, used_by, sentence, remedy)


def unreadable(path: str, used_by: str, why: str) -> Problem:
    sentence = f"“{path}” cannot be read: {why}. The {used_by} uses it."
    return _problem("unreadable", path, used_by, sentence, _RESTORE, blocks=True)


def outside_project(folder: str, count: int, used_by: str) -> Problem:
    files = "A file is" if count == 1 else f"{count} files are"
    sentence = f"{files} outside of the project, in “{folder}”."
    remedy = "No action is needed: the farm copies these files, too."
    if used_by.startswith(("job", "script")):  # as with --with-folder; code is not adapted
        remedy = (
            "The farm copies these files, too. A script finds the copies only by a path that is "
            "relative to the .blend, as with bpy.path.abspath('//../data')."
        )
    return _problem("outside", folder, used_by, sentence, remedy)


def not_shared(folder: str, count: int, used_by: str) -> Problem:
    """Report files that other machines may lack, although the .blend is in a shared folder."""
    files = "A file is" if count == 1 else f"{count} files are"
    sentence = f"{files} in “{folder}”, which other machines may not see."
    remedy = "Move them to a shared folder, or have the job's files copied to the machines."
    return _problem("unshared", folder, used_by, sentence, remedy)


def absolute_paths(path: str) -> Problem:
    sentence = f"“{path}” has absolute paths, so machines of other systems miss these files."
    remedy = (
        "Use File > External Data > Make Paths Relative, or have the job's files copied "
        "(--way peer)."
    )
    return _problem("fixed", path, "scene", sentence, remedy)


def large_file(path: str, size_bytes: int, used_by: str) -> Problem:
    sentence = f"“{path}” has {size_text(size_bytes)}; the {used_by} uses it."
    remedy = "It is copied only once. Later jobs with the same file start immediately."
    return _problem("large", path, used_by, sentence, remedy)


def unsaved(used_by: str) -> Problem:
    sentence = f"The {used_by} was never saved."
    remedy = "Save or pack it in Blender, then save the .blend."
    return _problem("unsaved", "", used_by, sentence, remedy, blocks=True)


def unbaked(path: str, used_by: str) -> Problem:
    sentence = (
        f"A simulation of the {used_by} is not baked: each machine evaluates all earlier frames, "
        "but the result may not be what the viewport shows. Cloth may not move at all, and "
        "a fluid may be missing."
    )
    return _problem("unbaked", path, used_by, sentence, _BAKE)


def for_job_type(found: Iterable[Problem], job_type: object) -> list[Problem]:
    return [one for one in found if job_type != BAKES_FIRST or one.kind != "unbaked"]


def missing_bake(folder: str, used_by: str) -> Problem:
    sentence = f"“{folder}” is missing or empty; a simulation of the {used_by} was baked into it."
    remedy = (
        "If the .blend was copied or renamed, do the same with that folder. Or delete the bake and "
        "bake again."
    )
    return _problem("missing", folder, used_by, sentence, remedy, blocks=True)


def not_in_library(path: str, labels: Sequence[str]) -> Problem:
    sentence = f"“{path}” no longer has the linked {join_names(labels, 3)}, which frames then lack."
    remedy = "Restore the name in the library, or link the data again."
    return _problem("linked", path, labels[0], sentence, remedy)


def unbaked_bodies(used_by: str) -> Problem:
    sentence = (
        f"The simulation of the rigid bodies of the {used_by} is not baked: Blender does not "
        "simulate them while it renders, so they may not move."
    )
    return _problem("unbaked", "", used_by, sentence, _BAKE)


def earlier_results(path: str, scene: str) -> Problem:
    sentence = (
        f"The compositor of the scene “{scene}” reads the results of earlier frames (“{path}”), "
        "which other machines render."
    )
    remedy = "Render this scene in Blender, or save the layers here and compose them afterwards."
    return _problem("earlier", path, f"scene “{scene}”", sentence, remedy)


def texture_cache(path: str) -> Problem:
    sentence = (
        f"The texture cache “{path}” is not copied. Without it, the scene needs more memory, and "
        "textures may look a little different."
    )
    remedy = "Turn on Render Properties > Performance > Texture Cache > Auto Generate."
    return _problem("cache", path, "scene", sentence, remedy)


def path_too_long(path: str, used_by: str) -> Problem:
    sentence = f"The path to “{path}” is too long for the {used_by}."
    return _problem("deep", path, used_by, sentence, "Use shorter folder names.", blocks=True)


def too_many_files(path: str, most: int) -> Problem:
    sentence = (
        f"A setting of the job names the folder “{path}”, which has more than {most:,} files."
    )
    remedy = "Choose a folder with only the files that the job needs."
    return _problem("large", path, "job", sentence, remedy, blocks=True)


def no_room(sentence: str, remedy: str) -> Problem:
    return _problem("room", "", "", sentence, remedy, blocks=True)


def unwritable(folder: str, why: str) -> Problem:
    sentence = f"Nothing can be saved in “{folder}”: {why}."
    remedy = "Choose another output folder, or make this one writable."
    return _problem("output", folder, "job", sentence, remedy, blocks=True)


def bad_template(path: str, used_by: str, why: str) -> Problem:
    sentence = f"Blender cannot use the path “{path}” of a {used_by}: {why}."
    return _problem("template", path, used_by, sentence, path_templates.REMEDY, blocks=True)


def distant_passes(path: str) -> Problem:
    sentence = (
        f"A File Output node saves to “{path}”, too far from the frames: its files arrive in a "
        "folder beside them instead."
    )
    remedy = "Let it save into the same project as the frames, on the same disk."
    return _problem("passes", path, "compositor", sentence, remedy)


def unshared_passes(path: str) -> Problem:
    sentence = (
        f"A File Output node saves to “{path}”, which is not known to be shared: its files may "
        "stay on the machines that render them."
    )
    remedy = "Let it save into a shared folder, or have the job's files copied (--way peer)."
    return _problem("passes", path, "compositor", sentence, remedy)


def same_passes(who: str) -> Problem:
    sentence = (
        f"The jobs of this set may overwrite each other's passes: {who} keeps the paths of File "
        "Output nodes in a shared folder."
    )
    remedy = "Have the job's files copied (--way peer)."
    return _problem("passes", "", "compositor", sentence, remedy)


def no_preview_video(size_bytes: int) -> Problem:
    sentence = (
        f"There is no preview video: the skipped frames have {size_text(size_bytes)}, which each "
        "machine would have to download."
    )
    return _problem("preview", "", "job", sentence, "")


def in_order(why: str) -> Problem:
    sentence = f"The frames are rendered in order, not the whole shot first: {why}."
    return _problem("order", "", "job", sentence, "")


def no_camera(scene: str, others: Sequence[str] = ()) -> Problem:
    """`others`: cameras that the scene has but does not use."""
    sentence = f"The scene “{scene}” has no camera."
    if others:
        sentence = f"The scene “{scene}” {CAMERA_TO_CHOOSE}{others[0]}”."
    remedy = "Choose one in Blender's scene properties."
    return _problem("camera", "", f"scene “{scene}”", sentence, remedy, blocks=True)


def no_layer(scene: str) -> Problem:
    sentence = f"No view layer of the scene “{scene}” is rendered: its frames would be empty."
    remedy = "Turn on “Use for Rendering” in Blender's view layer properties."
    return _problem("layers", "", f"scene “{scene}”", sentence, remedy, blocks=True)


def empty_region(scene: str) -> Problem:
    sentence = f"The render region of the scene “{scene}” is empty."
    remedy = "Draw it again in Blender, or turn off “Render Region”."
    return _problem("region", "", f"scene “{scene}”", sentence, remedy, blocks=True)


def reversed_frame_range(scene: str) -> Problem:
    sentence = f"The last frame of the scene “{scene}” comes before its first one."
    remedy = "Correct the frame range, or choose the frames to render."
    return _problem("frames", "", f"scene “{scene}”", sentence, remedy)


def other_engine(scene: str, engine: str) -> Problem:
    sentence = f"The scene “{scene}” is rendered by “{engine}”, which does not come with Blender."
    remedy = "Install its add-on on every machine that renders, or choose another engine."
    return _problem("engine", "", f"scene “{scene}”", sentence, remedy)


def former_engine(scene: str, engine: str) -> Problem:
    sentence = (
        f"The scene “{scene}” is set to “{engine}”, an add-on from before Blender 2.80. "
        "Without it, Blender renders it with EEVEE."
    )
    remedy = "If it should look different, choose another engine in Blender."
    return _problem("engine", "", f"scene “{scene}”", sentence, remedy)


def needed_addon(path: str, title: str, reason: str, *, copies_files: bool) -> Problem:
    why = f": {reason}" if reason else ""
    sentence = f"The scene uses the add-on “{title}”{why}. Other machines may not have it."
    remedy = "Submit the job with its add-ons, or install it on the machines."
    if not copies_files:
        remedy = "Install it on the machines. Only a job whose files are copied can bring it along."
    return _problem("addon", path, f"add-on “{title}”", sentence, remedy)


def more_problems(count: int) -> Problem:
    return _problem("more", "", "", f"There are {count:,} more problems.", "Fix these first.")


def _problem(
    kind: str, path: str, used_by: str, sentence: str, remedy: str, *, blocks: bool = False
) -> Problem:
    readable = path.encode(errors="replace").decode()
    return Problem(
        kind=kind,
        blocks=blocks,
        path=readable,
        used_by=used_by,
        sentence=sentence.replace(path, readable) if path else sentence,
        remedy=remedy,
    )
