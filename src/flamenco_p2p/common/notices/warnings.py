"""What may be wrong with a scene and its files, as it is known before the submission."""

from __future__ import annotations

from enum import IntEnum
from functools import partial
from typing import Final

from .table import row


class Weight(IntEnum):
    INFORMS = 0
    LASTS = 1  # frames may be wrong or slow, so the job keeps the warning
    BLOCKS = 2  # and the job is only submitted if people insist


KINDS: Final[dict[str, tuple[str, Weight]]] = {}
"""By code. Its kind is coarser; the API shows it."""


def _row(weight: Weight, kind: str, code: str, line: str, details: str, remedy: str = "") -> str:
    KINDS[code] = kind, weight
    return row(code, line, details, remedy, "blender#missing-textures-and-other-warnings")


_informs, _lasts, _blocks = (partial(_row, weight) for weight in Weight)

_IS_MISSING = "“{path}” is missing; the {uses} it."
_RESTORE = "Restore the file or choose another one in Blender, or submit the job without it."
_FIND = (
    "choose File > External Data > Find Missing Files in Blender, then save the .blend; or submit "
    "the job without it."
)
_BAKE = "Bake it in Blender, then save the .blend; or use the job type Bake, Then Render."
_NOTHING = "No action is needed."
_CHOOSE_CAMERA = "Choose one in Blender's scene properties."
_OUTSIDE = "{files} outside of the project, in “{path}”."
_BUILDS = "The {used_by} builds paths to files in “{path}”."
_ADDON = "The scene uses the {used_by}{why}. Other machines may not have it."

# fmt: off
MISSING = _lasts("missing", "missing", "A file is missing", _IS_MISSING, _RESTORE)
MISSING_UNSEEN = _informs("missing", "missing-unseen", "An unseen file is missing", _IS_MISSING,
    "No action is needed, unless a variant or an override makes it visible.")
MOVED = _blocks("missing", "moved", "A file has moved", _IS_MISSING,
    "It seems to be “{there}” now: " + _FIND)
MOVED_IN_LIBRARY = _blocks("missing", "moved-in-library", "A file of a library has moved",
    _IS_MISSING + " Its path is in the linked “{library}”.",
    "It seems to be “{there}” now: open “{library}”, " + _FIND)
MISSING_OVERRIDE = _lasts("missing", "missing-override", "An override names a missing file",
    "An override names “{path}”, which does not exist.",
    "Correct its path; // is the folder of the .blend.")
NO_CONTENT = _informs("missing", "no-content", "A file has no content",
    "“{path}” has no content: {why}. The {uses} it.",
    "Fetch or restore the file, or submit the job without it.")
MISSING_BAKE = _blocks("missing", "missing-bake", "A baked simulation is missing",
    "“{path}” is missing or empty; a simulation of the {used_by} was baked into it.",
    "If the .blend was copied or renamed, do the same with that folder. Or delete the bake and "
    "bake again.")
GAP = _informs("gap", "gap", "A sequence has a gap",
    "“{path}” is missing from the sequence of the {used_by}.", "Restore it, if a frame shows it.")
UNREADABLE = _blocks("unreadable", "unreadable", "A file cannot be read",
    "“{path}” cannot be read: {why}. The {used_by} uses it.", _RESTORE)
UNSAVED = _blocks("unsaved", "unsaved", "An image was never saved",
    "The {used_by} was never saved.", "Save or pack it in Blender, then save the .blend.")
NOT_IN_LIBRARY = _lasts("linked", "not-in-library", "Linked data is missing",
    "“{path}” no longer has the linked {names}, which frames then lack.",
    "Restore the name in the library, or link the data again.")

AWAITED = _informs("awaited", "awaited", "A file will come from another job",
    "“{path}” will come from the job “{job}”; the {used_by} uses it.", _NOTHING)
AWAITS_ALL = _informs("awaited", "awaits-all", "It waits for the whole job before",
    "The job waits for the whole of the job before, not frame by frame: "
    "a frame of this scene may read other frames than its own.", _NOTHING)
SAVES_ELSEWHERE = _informs("awaited", "saves-elsewhere", "The job before saves elsewhere",
    "The job “{job}” saves into “{path}”, from which this scene reads nothing.",
    "If it should make the missing files, submit it with its scene's output (--output scene).")

BUILT_PATH = _informs("built", "built-path", "A whole folder is copied", _BUILDS,
    "No action is needed: the farm copies the whole folder.")
FULL_FOLDER = _lasts("folder", "full-folder", "A folder is not copied",
    _BUILDS + " It has too many files to copy them unasked.",
    "A job that lacks one of them stops. To avoid that, name it in “Also Copy” (--with-folder).")
OUTSIDE = _informs("outside", "outside", "Files are outside of the project", _OUTSIDE,
    "No action is needed: the farm copies these files, too.")
OUTSIDE_FOR_SCRIPT = _informs("outside", "outside-for-script", "Files are outside of the project",
    _OUTSIDE, "The farm copies these files, too. A script finds the copies only by a path that is "
    "relative to the .blend, as with bpy.path.abspath('//../data').")
NOT_SHARED = _lasts("unshared", "not-shared", "Other machines may not see some files",
    "{files} in “{path}”, which other machines may not see.",
    "Move them to a shared folder, or have the job's files copied to the machines.")
ABSOLUTE_PATHS = _lasts("fixed", "absolute-paths", "A file has absolute paths",
    "“{path}” has absolute paths, so machines of other systems miss these files.",
    "Use File > External Data > Make Paths Relative, or have the job's files copied (--way peer).")
TOO_DEEP = _blocks("deep", "too-deep", "A path is too long",
    "The path to “{path}” is too long for the {used_by}.", "Use shorter folder names.")
LARGE = _informs("large", "large", "A file is large", "“{path}” has {size}; the {used_by} uses it.",
    "It is copied only once. Later jobs with the same file start immediately.")
TOO_MANY = _blocks("large", "too-many", "A folder has too many files",
    "A setting of the job names the folder “{path}”, which has more than {most:,} files.",
    "Choose a folder with only the files that the job needs.")
NO_ROOM = _blocks("room", "no-room", "There is no room for the files", "{why}", "{remedy}")
TEXTURE_CACHE = _informs("unshared", "texture-cache", "Other machines lack the texture cache",
    "Other machines cannot use the texture cache “{path}”, so Cycles' textures would look "
    "different there.",
    "Have the job's files copied (--way peer), or empty the texture cache's path in Blender's "
    "preferences.")
ADDON = _lasts("addon", "addon", "Other machines may lack an add-on", _ADDON,
    "Submit the job with its add-ons, or install it on the machines.")
ADDON_TO_INSTALL = _lasts("addon", "addon-to-install", "Other machines may lack an add-on", _ADDON,
    "Install it on the machines. Only a job whose files are copied can bring it along.")

UNWRITABLE = _blocks("output", "unwritable", "Nothing can be saved in the output folder",
    "Nothing can be saved in “{path}”: {why}.",
    "Choose another output folder, or make this one writable.")
BAD_TEMPLATE = _blocks("template", "bad-template", "Blender cannot use a path",
    "Blender cannot use the path “{path}” of a {used_by}: {why}.",
    "Correct the path in Blender. For a brace itself, write {{{{ or }}}}.")
DISTANT_PASSES = _lasts("passes", "distant-passes", "Passes arrive in another folder",
    "A File Output node saves to “{path}”, too far from the frames: its files arrive in a "
    "folder beside them instead.",
    "Let it save into the same project as the frames, on the same disk.")
UNSHARED_PASSES = _lasts("passes", "unshared-passes", "Passes may stay on other machines",
    "A File Output node saves to “{path}”, which is not known to be shared: its files may "
    "stay on the machines that render them.",
    "Let it save into a shared folder, or have the job's files copied (--way peer).")
SAME_PASSES = _lasts("passes", "same-passes", "The jobs may overwrite each other's passes",
    "The jobs of this set may overwrite each other's passes: {who} keeps the paths of File "
    "Output nodes in a shared folder.",
    "Have the job's files copied: save the scene outside the shared folder (or use --way "
        "peer).")
NO_PREVIEW = _lasts("preview", "preview-too-large", "There is no preview video",
    "There is no preview video: the skipped frames have {size}, which each machine would have to "
    "download.")

NO_CAMERA = _blocks("camera", "lacks-camera", "The scene “{scene}” has no camera", "",
    _CHOOSE_CAMERA)
CAMERA_TO_CHOOSE = _blocks("camera", "camera-to-choose", "The scene “{scene}” has no camera",
    "The scene “{scene}” has not chosen its camera, such as “{camera}”.", _CHOOSE_CAMERA)
NO_LAYER = _blocks("layers", "no-layer", "No view layer is rendered",
    "No view layer of the scene “{scene}” is rendered: its frames would be empty.",
    "Turn on “Use for Rendering” in Blender's view layer properties.")
EMPTY_REGION = _blocks("region", "empty-region", "The render region is empty",
    "The render region of the scene “{scene}” is empty.",
    "Draw it again in Blender, or turn off “Render Region”.")
REVERSED_RANGE = _informs("frames", "reversed-range", "The frame range runs backwards",
    "The last frame of the scene “{scene}” comes before its first one.",
    "Correct the frame range, or choose the frames to render.")
OTHER_ENGINE = _lasts("engine", "other-engine", "Every machine needs the render engine {engine}",
    "The scene “{scene}” is rendered by “{engine}”, which does not come with Blender.",
    "Submit the job with its add-on, install that on the machines, or choose another engine.")
FORMER_ENGINE = _lasts("engine", "former-engine", "EEVEE replaces a former render engine",
    "The scene “{scene}” is set to “{engine}”, an add-on from before Blender 2.80. "
    "Without it, Blender renders it with EEVEE.",
    "If it should look different, choose another engine in Blender.")
OPTIX_DENOISER = _informs("denoiser", "optix-denoiser", "The OptiX denoiser needs NVIDIA cards",
    "The scene “{scene}” is set to the OptiX denoiser, which only machines with a card from "
    "NVIDIA can run.",
    "OpenImageDenoise needs no such card. Choose it in Render Properties > Sampling > Render > "
    "Denoise, or submit with `--override cycles.denoiser=OPENIMAGEDENOISE`.")
PROCESSOR_DENOISES = _lasts("gpu-denoising", "processor-denoises", "Denoising on the GPU is faster",
    "The scene “{scene}” renders on a graphics card, which then waits while the processor "
    "denoises. The card denoises much faster, with very slightly different pixels.",
    "Press “Denoise on GPU”, or submit with `--override cycles.denoising_use_gpu=true`. For all "
    "jobs, tick “Always denoise on GPU” on this machine's page.")
UNBAKED = _lasts("unbaked", "unbaked", "A simulation is not baked",
    "A simulation of the {used_by} is not baked: each machine evaluates all earlier frames, "
    "but the result may not be what the viewport shows. It may stand still, or be missing.", _BAKE)
SEVERAL_UNBAKED = _lasts("unbaked", "several-unbaked", "{count} simulations are not baked", "",
    _BAKE)
UNBAKED_BODIES = _lasts("unbaked", "unbaked-bodies", "The rigid bodies are not baked",
    "The simulation of the rigid bodies of the {used_by} is not baked: Blender does not "
    "simulate them while it renders, so they may not move.", _BAKE)
NOT_KEPT = _lasts("kept", "not-kept", "No frame is kept",
    "All frames are rendered, as none can be kept. {why}")
SOME_NOT_KEPT = _lasts("kept", "some-not-kept", "Some frames are rendered instead of kept",
    "These frames are rendered, too: {frames}. In the earlier version they are missing, "
    "retouched under another number, or not known to be from its file and overrides.")
IN_ORDER = _lasts("order", "in-order", "Frames are rendered in order: {why}",
    "The frames are rendered in order, not the whole shot first: {why}.")
MORE = _informs("more", "more", "There are {count:,} more problems", "", "Fix these first.")
