"""The lines that this package prints for the node, among Blender's own.

Most of them also stand in a task's log, so they are sentences. A text that ends with a space begins
a line, and a value follows it.
"""

from __future__ import annotations

from enum import Enum

# The course of a render.
FILE_IS_OPEN = "The file is open."
FILE_OPENS_AGAIN = "The file is opened again, as a frame may depend on the ones before."
NEEDS_FRAMES_BEFORE = "This frame depends on the ones before."
EVALUATES_END = " frames, as this one needs them."  # ends a line
FRAME_BEGINS = "The frame itself begins."
REHEARSES = "Earlier frames are rendered with one sample, because of "
REHEARSES_IN_FULL = "Earlier frames are rendered in full, because of "
PROGRESS = "Progress: "
EARLIER_FRAME_BEGINS = f"{PROGRESS}begins earlier frame "
LOADS_KERNELS = "kernels (may take a few minutes"  # a part of Cycles' own progress
COMPILES_SHADERS = "EEVEE compiles shaders"
PREVIEW = "Preview: "
EMPTY_SLICES = "The slices stay empty: "
NO_HOLDS = "Every frame is rendered, even if it is held: "
KEEPS_SCENE = "Cycles keeps the scene from frame to frame."
CHECKS_SCENE = "The kept scene is being checked."
SCENE_NOT_KEPT = "Cycles prepares the scene for each frame, as "
GIVES_UP = "Error: Blender ends, as "
KEYS_BEGIN = "The keys of frames are being made."
KEYS_END = "The keys of frames are made."

# JSON follows these.
FRAME_FINISHED = "This frame of the batch is finished: "  # the paths of its files
RANGE_PICTURE = "Picture of a range: "  # its path, and `frames.RangeFacts`
HOLDS = "Holds: "  # `frames.HoldFacts`
KEPT_SCENE = "Kept scene: "  # `frames.SceneFacts`
CHECK_FAILED = "A check has found a difference: "  # `frames.CheckFailure`
FRAME_KEY = "Key of a frame: "  # the frame, its `keys.KeySet`, and their maker
RAW_PASSES = "Raw passes: "  # `raw_passes.PassFacts`
OPENED_FILES = "Opened files: "  # for each, its name, its size, and its time in milliseconds
STAGING = "Staging folder: "  # its path
IN_PLACE = "The staged files are in place: "  # the new paths of the files that have made room
SET_ASIDE = "Set aside: "  # the new path of a file that a script overwrites
FAST_FORWARD = "Earlier frames took: "  # seconds, which Blender counts as those of the next frame
DEVICES = "flamenco-p2p devices: "  # `devices.DeviceFacts`
OBSERVED = "Observed by flamenco-p2p: "  # a list of an `Observed` and its values
NOT_PACKED = "Not packed: "  # the paths of the files that Blender cannot pack

# The choice of graphics cards.
RENDERS_WITH = "Cycles renders with "
DENOISES_ON_CARD = "Cycles denoises with the graphics card"
ON_PROCESSOR = "No graphics card for Cycles: the processor renders"
NO_CARD = "Error: No graphics card for Cycles"
NO_OSL_CARD = "Error: No graphics card for OSL"
NO_OPTIX = "Error: No graphics card for the OptiX denoiser"
DRAWS = "Blender draws for this scene, with OpenGL, Vulkan or Metal"
WITHOUT_OSL = "This Blender was built without OSL"

# Warnings about files. The stored tasks of jobtypes/run_script.js print some of them, too.
SAVED_BESIDE = "Saved beside the frames: "
PATH_NOT_USED = "Output path not used: "
OTHER_FOLDER = "Frames in another folder: "
REMOVED = "A script has removed: "
OTHER_PROGRAM = "A script has started: "
SAVED_ELSEWHERE = "Saved elsewhere: "
WRITTEN_AT_OPENING = "Written at each opening: "
FILE_OF_FRAMES = "One file for all frames: "
FILE_OF_ITEMS = "One file for all items: "
SEQUENCE_GAP = "A sequence lacks the picture "
PATH_IN_NOTE = "The note has a path"
NAME_IN_NOTE = "The file name is stamped as a note"

# The stored tasks of jobtypes/bake_then_render.js print this, then a cause and an object's name.
BAKE_INCOMPLETE = "The bake is incomplete: "

# The results of other calls.
VIDEO = "Video: "
REMARK = "Remark: "
SAME_PICTURES = "The pictures are the same."
ADDON_NOT_INSTALLED = "The add-on is not installed"


def override_fails(name: str, why: str) -> str:
    """Return the line after which Blender ends, as an override has no effect."""
    return f"Error: The override {name} does not hold: {why}."


def node_not_delivered(node: str, why: str) -> str:
    """Return the warning about a File Output node that cannot be redirected."""
    return f"The files of the node {node} are not delivered: {why}"


class AddonFailure(str, Enum):
    """Why an add-on cannot be enabled. Stored errors have these words, so they never change."""

    WINDOW = "needs Blender's window"
    OFFLINE = "needs Blender's online access"
    DOWNLOAD = "has failed to connect or download"
    MODULE = "lacks a Python module"
    OTHER = "does not work here"


def addon_fails(title: str, failure: AddonFailure) -> str:
    """Return the beginning of the exception with which Blender ends, as an add-on has failed."""
    return f"the add-on “{title}” {failure.value}: "


class Observed(str, Enum):
    """What Blender has seen scripts and nodes do with files. The comments name the values."""

    OPENING = "opening"
    OPENED = "opened"  # the folder of the submitted file
    READ = "read"  # a path, a pattern in that folder, the size, and whether it is missing
    WRITTEN = "written"  # a path
    DELIVERED = "delivered"  # where a script has saved a file, and its place among the results
    NODE = "node"  # an object, and the error of its geometry nodes
