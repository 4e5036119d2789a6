"""What an output folder has at present, as the farm has read it there."""

from __future__ import annotations

from functools import partial

from .table import row

_version = partial(row, section="blender#go-back-to-an-earlier-version")
_retouch = partial(row, section="blender#retouch-a-frame")
_video = partial(row, section="rendering#final-videos")

# fmt: off
HAS_VERSION = _version("folder-has-version", "The folder has {job}")
HAS_RETOUCHES = _retouch("folder-has-retouches", "The folder has {job}, with {count}",
    "The folder has {job}, with {frames} retouched.")
MIXED = _version("folder-is-mixed", "The folder has frames of {count} versions",
    "The folder has {parts}.")
RETOUCHED = _retouch("frames-are-retouched", "The folder has {count}", "Retouched: {frames}.")
MISSING = row("results-are-missing", "Missing in the folder: {count}",
    "Missing in the folder: {what}.", section="files#frames-do-not-arrive")
MISSING_FOR_GOOD = row("shared-results-are-missing", "Missing in the folder: {count}",
    "Missing in the folder: {what}.", "A shared folder has no copies, so render the shot again.",
    section="files#frames-do-not-arrive")
SET_ASIDE = _retouch("retouch-is-set-aside", "The retouch of frame {frame} is set aside",
    "Frame {frame} has changed; its retouch is now {file}.")
SEVERAL_SET_ASIDE = _retouch("retouches-are-set-aside", "Retouches set aside: {frames}",
    "Frames {frames} have changed; their retouches are now {files}.")
VIDEO_FITS = _video("final-video-fits", "The final video shows these frames",
    "The final video shows these frames; you find it as {file}.")
VIDEO_IS_MISSING = _video("final-video-is-missing", "The final video is missing")
VIDEO_IS_OUTDATED = _video("final-video-is-outdated", "The final video does not show these frames",
    "The final video does not show these frames. This concerns {file}.")
VIDEO_IS_LEFT = _video("final-video-is-left", "An outdated final video is still in the folder",
    "An outdated final video is still in the folder: {file}.", "Delete or move it.")
VIDEO_IS_EDITED = _video("video-is-edited", "A video was changed outside the farm",
    "The video {file} was changed outside the farm.")
PREVIEW_IS_OUTDATED = row("preview-is-outdated", "The preview video does not show these frames",
    section="rendering#videos")
UNREADABLE = row("folder-is-unreadable", "The folder could not be read",
    "The folder could not be read. {why}", section="problems#a-drive-does-not-answer")
# fmt: on
