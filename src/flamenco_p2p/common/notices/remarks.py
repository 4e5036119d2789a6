"""What the result of a completed attempt lacks.

Blender may report thousands; a task keeps the first for each code and value of `what`.
"""

from __future__ import annotations

from .table import row

_REPORTS = "rendering#what-blender-reports"
_MISSING = "blender#missing-textures-and-other-warnings"
_COPIED = "files#what-is-copied-with-a-job"
_EARLIER = "rendering#frames-that-depend-on-earlier-ones"
_RESULTS = "files#how-results-arrive"
_VIDEOS = "rendering#videos"

_MAY_LACK = " Something may be missing in the frames."

# fmt: off
INCOMPLETE = row("incomplete", "Something may be missing in the frames", "{what}" + _MAY_LACK,
    section=_REPORTS)
MISSING = row("file-not-found", "A file was missing", "{what} is missing: {path}." + _MAY_LACK,
    section=_MISSING)
UNREADABLE = row("file-not-read", "A file could not be read",
    "Blender could not read {what}." + _MAY_LACK, section=_MISSING)
NODES_LACK_FILE = row("nodes-lack-file", "Nodes lack a file",
    "Nodes of “{user}” lack a file: {why}." + _MAY_LACK, section=_MISSING)
PYTHON_FAILED = row("python-failed", "Python code in the file failed",
    "{what} in the file failed: {why}. Frames may look wrong.", section=_REPORTS)
AFTER_ERRORS = frozenset({INCOMPLETE, MISSING, UNREADABLE, NODES_LACK_FILE, PYTHON_FAILED})
"""Blender has rendered in spite of an error, so another machine's picture may be better."""

REPLACED = row("replaced", "A frame looked wrong, and was replaced",
    "At least one frame from {machine} looked wrong, and was replaced.",
    section="jobs#when-frames-look-wrong")
KEPT_DIFFERS = row("kept-differs", "All frames are rendered, as a check found a difference",
    "A frame that seemed unchanged has another picture, so every frame is rendered.{overlooked}",
    section="changed-frames#the-check")
SCENE_DIFFERS = row("scene-differs", "All frames are rendered, as a check found a difference",
    "A frame had another picture when Cycles kept the scene. So such frames are rendered again, "
    "and the scene is now prepared for each frame.", section="rendering#cycles-keeps-the-scene")
FAILED_CHECKS = frozenset({KEPT_DIFFERS, SCENE_DIFFERS})
"""After one of these, a job takes no shortcuts."""
REHEARSED = row("rehearsed", "Machines first render earlier frames with one sample",
    "Each frame depends on the renders before it, because of {why}. So a machine first renders "
    "the frames that it leaves out with one sample, which takes some time.", section=_EARLIER)
REHEARSED_IN_FULL = row("rehearsed-in-full", "More machines do not make this job faster",
    "Each frame depends on the renders before it, because of {why}. So a machine first renders "
    "all frames that it leaves out, and more machines do not make the job faster.",
    section=_EARLIER)
BAKE_STOPPED = row("bake-stopped", "A bake lacks frames",
    "The bake of “{what}” lacks frames, so its simulation may stand still. Blender stops "
    "simulating if the number of vertices changes, for example. Move such modifiers below the "
    "simulation, and try the bake in Blender.", section="queue#bake-simulations-first")
BAKE_EXCLUDED = row("bake-excluded", "A simulation was not baked",
    "“{what}” was not baked, as the active view layer excludes it, so its simulation may stand "
    "still. Switch to a view layer that includes it, and submit again.",
    section="queue#bake-simulations-first")
NO_PREVIEW = row("no-preview", "There is no preview video", "There is no preview video. {why}",
    section=_VIDEOS)
NO_FINAL_VIDEO = row("no-final-video", "The final video could not be made",
    "The final video could not be made. {why}", section=_VIDEOS)
RETOUCHES_UNKNOWN = row("retouches-unknown", "The final video may lack retouches",
    "The output folder could not be reached, so the final video may lack retouches of its frames. "
    "If there are any, make it again when the folder is back.", section=_VIDEOS)
NO_SOUND = row("no-sound", "The video has no sound", "The video has no sound. {why}",
    section=_VIDEOS)
VIDEO_GAPS = row("video-gaps", "The video lacks frames", "The video lacks {frames}.",
    section=_VIDEOS)
ON_PROCESSOR = row("on-processor", "Rendered without a graphics card",
    "The processor rendered this, as there was no suitable graphics card.",
    section="rendering#graphics-cards")
DRAWN_BY_OPENGL = row("drawn-by-opengl", "OpenGL has replaced Vulkan",
    "Vulkan has failed, so this machine draws the file with OpenGL, which can look very slightly "
    "different. To use one of them for all frames, update the graphics driver, or choose OpenGL in "
    "Blender's Preferences > System.", section="rendering#graphics-cards")
SHADOWS_MISSING = row("shadows-missing", "Shadows may be missing",
    "EEVEE's shadow buffer was full, so shadows may be missing or flicker. Raise “Shadow Pool” in "
    "Render Properties > Performance > Memory, and render again.", section=_REPORTS)
NO_DEVICE_TYPE = row("no-device-type", "Blender lacks the job type's device",
    "The job type asks for {what}, which this Blender does not have.")

ABSOLUTE_READ = row("absolute-read", "A script reads an absolute path",
    "A script reads “{path}” by its absolute path, where other machines may have another file. "
    "Make the path relative to the .blend, as with bpy.path.abspath('//data.csv').",
    section=_COPIED)
LOCAL_PATHS = row("local-paths", "Results refer to files on another machine",
    "Results ({kinds}) refer to files on the machine that has saved them. Let the script pack or "
    "embed textures and other files, or submit from a shared folder (--way shared).")

SAVED_ELSEWHERE = row("saved-elsewhere", "Some files are not delivered",
    "Files outside the job's folders stay on the machine that has rendered them: {path}",
    section=_RESULTS)
SAVED_BESIDE = row("saved-beside", "Some files arrive beside the frames",
    "Files for a folder outside the job's output folder arrive beside the frames: {path}",
    section=_RESULTS)
SET_ASIDE = row("set-aside", "A file has made room, and is kept",
    "A file that the farm had not made was in the place of a result. It is kept as {path}",
    section="files#your-own-files-are-never-lost")
FILE_OF_FRAMES = row("file-of-frames", "A script writes one file for several frames",
    "A script seems to write one file for several frames: {path}. It may have only some of them.")
FILE_OF_ITEMS = row("file-of-items", "Items may overwrite each other's file",
    "A file is not named after its item, so other items may overwrite it: {path}")
WRITTEN_AT_OPENING = row("written-at-opening", "A script writes a file at each opening",
    "A script writes a file whenever a machine opens the .blend: {path}. It may differ from "
    "Blender's.")
OTHER_PROGRAM = row("other-program", "A script starts another program",
    "A script starts another program: {path}. Files that it writes outside the job's folders, or "
    "after the frame, stay on the machine that has rendered.")
OTHER_FOLDER = row("other-folder", "Frames are in another folder",
    "A script sets the output path, so frames are in another folder: {path}")
PATH_NOT_USED = row("path-not-used", "A script's output path is not used",
    "The result has the job's name for it, although a script sets the output path: {path}")
NODE_SAVES_NOTHING = row("node-saves-nothing", "A File Output node saves nothing",
    "A File Output node saves nothing: this Blender does not know a variable in its path.")
PATH_IN_NOTE = row("path-in-note", "The stamp's note may differ from Blender's",
    "A script seems to put a path into the stamp's note, which may read differently than in "
    "Blender.")
NAME_IN_NOTE = row("name-in-note", "The burnt-in file name has another place",
    "The burnt-in file name is a line of the note, so that corner has another layout than in "
    "Blender.", section="rendering#the-file-s-name-in-frames")
SAVED_AGAIN = row("saved-again", "Some frames show a later version of the file",
    "Somebody has saved {files} since the submission, and that version was rendered in {frames}.",
    "If the change was not meant for this job, take it back and re-render these frames.",
    section="files#use-a-shared-folder-or-a-nas")
