"""Why an attempt has failed. `rules/errors` makes one error of all that a worker has noticed.

An error may have the values `frame`, at which it came; `earlier`, if that frame was only evaluated
for a later one; `exit_code`; and each other code that applies to it. Its own code is the first of
these in the order of the rows.
"""

from __future__ import annotations

from .table import row

_FAILS = "jobs#when-frames-fail"
_MEMORY = "jobs#when-memory-runs-out"
_STUCK = "jobs#when-a-frame-is-stuck"
_REPORTS = "rendering#what-blender-reports"
_BUILD = "rendering#what-blender-was-built-without"
_CARDS = "blender#will-it-use-my-graphics-card"
_DISK = "files#my-disk-is-full"
_ADDONS = "paths#add-ons"
_COPIED = "files#what-is-copied-with-a-job"
_MISSING = "blender#missing-textures-and-other-warnings"

_IN_BLENDER = "In Blender, %s, save the file, and submit the job again."
_OTHER_BLENDER = "On {machines}, install Blender from blender.org; others may leave parts out."
_OTHER_CARD = "Let processors render the job, or add a machine with a suitable graphics card."
_DRIVER = "Restart {machines} and update the graphics driver, or render on the CPU."
_MORE_MEMORY = "Give the job the tag of machines with more memory, or simplify the scene."
_NEWER = "On {machines}, install the Blender version that saved the file."
_PROVIDE = "Make the file available on {machines}, or pack it into the .blend."
_INSTALL_ADDON = (
    "install the add-on on {machines}, let it download there once in Blender's window, and submit "
    "the job without add-ons."
)
_READ_LOG = "Read the end of its log, and check that the machine is still on."
_SCRIPT = "A Python script of the job failed in Blender: {why}"
_KILLED = "Blender was ended from outside ({signal})"
_GPU = "The scene is set to GPU Compute"

# fmt: off
OVERRIDE_FAILS = row("override-fails", "An override does not hold", "",
    "Change or remove the override, in the job's “Details” or with `flamenco-p2p override`.",
    _FAILS)
OVERRIDE_REMOVED = row("override-removed", "An override was removed", "",
    "Set it again, or submit the job again without it.", _FAILS)

# `files`: see `rules/errors.wanted_files`.
NOT_COPIED = row("not-copied", "The job did not copy a file",
    "Scripts or nodes look for “{path}”, which the job did not copy.",
    "“Copy and go on” copies {wanted} from the machine that submitted the job, also for later jobs "
    "of this file.", _COPIED)
ABSOLUTE_PATH = row("absolute-path", "A script reads an absolute path",
    "A script looks for “{path}” by its absolute path, which this machine does not have.",
    "Make the path relative to the .blend, as with bpy.path.abspath('//data.csv').", _COPIED)

# An add-on that the job has brought along cannot be enabled. `SCRIPT` applies besides.
ADDON_WINDOW = row("addon-window", "An add-on needs Blender's window", "",
    "The farm renders without a window, on any device. Get a version of the add-on that works in "
    "background mode. Or bake what it does, and submit the job without it.", _ADDONS)
ADDON_OFFLINE = row("addon-offline", "An add-on needs Blender's online access", "",
    "Copied add-ons always run with “Allow Online Access” off. So " + _INSTALL_ADDON, _ADDONS)
ADDON_DOWNLOAD = row("addon-download", "An add-on has failed to connect or download", "",
    "Let {machines} reach the internet or the add-on's server, and try again. Or " + _INSTALL_ADDON,
    _ADDONS)
ADDON_MODULE = row("addon-module", "An add-on lacks a Python module", "",
    "Modules that an add-on has downloaded, such as its engine, may not be copied with it. Put "
    "their .whl files into the add-on's folder “wheels”, and submit the job again. Or "
    + _INSTALL_ADDON, _ADDONS)
ADDON_FAILS = row("addon-fails", "An add-on does not work on the farm", "",
    "Update the add-on, or submit the job without it. If it only fails as a copy, install it on "
    "{machines}.", _ADDONS)

SCRIPT_TO_RUN = row("script-to-run", "The job's script has failed", _SCRIPT,
    "Fix the script, and submit the job again.", _REPORTS)
NO_CAMERA = row("no-camera", "The scene has no camera", "",
    _IN_BLENDER % "choose the scene's camera", _REPORTS)
NO_SCENE = row("no-scene", "The file lacks the job's scene",
    'The file has no scene "{scene}". Choose one of its scenes and submit the job again.',
    _IN_BLENDER % "choose one of the file's scenes", _FAILS)
SCRIPT = row("script", "A script has failed", _SCRIPT, _IN_BLENDER % "fix the script", _REPORTS)

# `feature`: as in `farm/devices`, if it is one of those.
NO_DENOISER = row("no-denoiser", "This Blender lacks OpenImageDenoise", "",
    "Render without denoising, or install Blender from blender.org on {machines}.", _BUILD)
NO_FEATURE = row("no-feature", "This Blender lacks a feature", "This Blender lacks {name}.",
    _OTHER_BLENDER, _BUILD)
NO_ENGINE = row("no-engine", "This Blender lacks the render engine",
    'This Blender has no render engine "{name}".',
    "On {machines}, install the add-on with this engine. Or submit the job with add-ons, "
    "or with `--override engine=eevee`.", _FAILS)
NO_FORMAT = row("no-format", "Blender does not know the render format",
    "This Blender does not know the render format of the job.",
    _IN_BLENDER % "choose another format", _FAILS)

NO_CARD = row("no-card", "The machine has no suitable graphics card",
    _GPU + ", but this machine has no graphics card that Blender can use.", _OTHER_CARD, _CARDS)
NO_OSL_CARD = row("no-osl-card", "No graphics card can run Open Shading Language",
    _GPU + " with Open Shading Language, but this machine has no graphics card that can run it. "
    "That needs OptiX, and Blender 3.5 or newer.", _OTHER_CARD, _CARDS)
NO_OPTIX = row("no-optix", "The machine cannot run the OptiX denoiser",
    "The scene is set to the OptiX denoiser, which this machine cannot run. "
    "Another denoiser would make the shot flicker.",
    "Use OpenImageDenoise for the whole job, or add a machine with a card from NVIDIA.", _CARDS)
CARD_TOO_SMALL = row("card-too-small", "The graphics card has too little memory",
    "The scene does not fit into the memory of this machine's graphics card: "
    "Blender ran out of it.", _OTHER_CARD, _CARDS)
OUT_OF_MEMORY = row("out-of-memory", "The machine ran out of memory",
    "Blender ran out of memory: this machine has too little.", _MORE_MEMORY, _MEMORY)
KILLED_FOR_MEMORY = row("killed-for-memory", "The machine most likely ran out of memory",
    _KILLED + ", most likely because the machine ran out of memory.", _MORE_MEMORY, _MEMORY)
ENDS_PROGRAM = row("ends-program", "The machine may have run out of memory",
    "This program ended {times} times while it worked on this. Perhaps the machine ran out of "
    "memory.", _MORE_MEMORY, _MEMORY)
KILLED = row("killed", "Blender was ended from outside", _KILLED + ".",
    "On {machines}, find what ends Blender: a person, a script, a virus scanner, or "
    "other programs that fill the memory.", _FAILS)

DISK_FULL = row("disk-full", "The disk is full", "",
    "Free disk space on {machines} and in the output folder.", _DISK)
NEWER_FILE = row("newer-file", "The file is from a newer Blender",
    "The file was saved by a newer Blender than this one.", _NEWER, _FAILS)
DAMAGED_FILE = row("damaged-file", "Blender cannot read the file",
    "Blender cannot read {path}: it is damaged, or was saved by a newer Blender than this one.",
    _NEWER, _MISSING)
FORBIDDEN_NAME = row("forbidden-name", "Windows forbids a name",
    "Windows forbids a name in the path “{path}”.",
    "Give the job or its output another name, and submit again.", _FAILS)
PATH_TOO_LONG = row("path-too-long", "A path may be too long for Windows",
    "A path with {length} characters may be too long for Windows.",
    "Shorten the job's name or its output path, or enable long paths on {machines}.", _FAILS)
NOT_PERMITTED = row("not-permitted", "A file may not be read or written", "",
    "On {machines}, let the user read the job's files and write to the output folder.", _FAILS)
NOT_SAVED = row("not-saved", "Blender could not save a file",
    "Blender could not write {path}{why}: check that the folder exists there and that there is "
    "space.", "Check that the machine can reach the output folder, and that its disk is not full.",
    _DISK)
CANNOT_START = row("cannot-start", "A program cannot start", "",
    "Install the program on {machines}, or correct the variable with its path.", _FAILS)
NO_MODULE = row("no-module", "A Python module is missing", "",
    "On {machines}, install the add-on or the Python module.", _REPORTS)
MISSING_FILE = row("missing-file", "A file is missing",
    "Blender cannot read {path}: it is not there, or this machine may not open it.",
    _PROVIDE, _MISSING)

CARD_FAILED = row("card-failed", "The graphics card has failed",
    "The graphics card or its driver failed while Blender was rendering.", _DRIVER, _CARDS)
DEVICE_LOST = row("device-lost", "The graphics driver was reset",
    "The graphics driver was reset while Blender drew, so the frame was discarded.",
    "Restart {machines} and update the graphics driver, or simplify the scene.", _CARDS)
USED_CARD = row("used-card", "The graphics card may have failed",
    "Cycles used the graphics card with {type}.", _DRIVER, _CARDS)
TIME_LIMIT = row("time-limit", "It took longer than the limit",
    "It ran for {ran}, longer than the limit of {limit}",
    "Render with fewer samples, or raise the time limit in the farm's settings.", _STUCK)
SILENT = row("silent", "It was silent for too long", "It was silent for {time}", _READ_LOG, _STUCK)
STALLED = row("stalled", "It stalled",
    "It stalled: no progress for {time}, after {done} of {total} steps; a step usually takes "
    "{usual}", _READ_LOG, _STUCK)
CRASHED = row("crashed", "Blender crashed", "Blender crashed ({signal}).",
    "Render a failed frame in Blender itself, to see whether the scene is the cause.", _FAILS)
NO_DRAWING = row("no-drawing", "EEVEE lacks a graphics driver",
    "EEVEE needs OpenGL, and this machine has no driver for it.", section=_CARDS)
EXIT_CODE = row("exit-code", "A program has ended with an error", section=_FAILS)
UNKNOWN = row("error", "An error has occurred", section=_FAILS)

# These only add to another error, or word its remedy.
MEMORY_USE = row("memory-use", "It used much memory",
    "It used up to {used:.2f} GB of memory; its machine has {all:.2f} GB.")
CRASHED_ON_ONE = row("crashed-on-one", "Blender crashed on one machine", "",
    "Only {machines} has had this. If the frame renders in Blender elsewhere, update "
    "Blender and the graphics driver there; if not, the scene is the cause.", _FAILS)
CRASHED_ON_SEVERAL = row("crashed-on-several", "Blender crashed on several machines", "",
    "As {machines} had this, the scene is the likely cause. In Blender, look "
    "at what changes in that frame, and at the file's scripts.", _FAILS)
