"""What differs between two versions of a .blend, and why no frame can be proved to be the same.

The lines of changes are parts of a sentence, to be joined.
"""

from __future__ import annotations

from .table import row

_ALL = " So no frame is known to be the same."

# fmt: off
_NOUNS = {
    "AC": "action", "AR": "armature", "CA": "camera", "CF": "cache file", "CU": "curve",
    "GP": "drawing", "GR": "collection", "IM": "image", "KE": "shape keys of", "LA": "light",
    "LI": "library", "MA": "material", "MC": "movie clip", "ME": "mesh", "NT": "node group",
    "OB": "object", "PA": "particles", "SC": "scene", "SO": "sound", "TE": "texture", "VF": "font",
    "TX": "script", "VO": "volume", "WO": "world",
}


def label(name: str) -> str:
    """Return the type and name of a data-block for artists: `image “wood”` for IMwood."""
    return f"{_NOUNS.get(name[:2], 'data')} “{name[2:]}”"


FILE = row("changed-blend", "the .blend", "The .blend or a library has changed.")
DATA_BLOCK = row("changed-data", "{what}", "There is a change in {what}.")
ANIMATION = row("changed-animation", "the animation of “{name}” in {frames}",
    "The animation of “{name}” has changed in {frames}.")
ANIMATION_ELSEWHERE = row("changed-animation-elsewhere",
    "the animation of “{name}” outside these frames",
    "The animation of “{name}” has changed, but not in these frames.")
RANGE = row("changed-range", "the frame range", "The frame range has changed.")
OUTPUT = row("changed-output", "the output", "The output path or the video's encoding has changed.")
VARIANTS = row("changed-variants", "the variants", "The variants have changed.")
SOUND = row("changed-sound", "the sound", "The sound has changed.")

UNREADABLE = row("not-comparable", "The versions cannot be compared",
    "One version of the .blend, of its scene or of a library cannot be read here." + _ALL)
OLD_BLENDER = row("compared-old-blender", "Files from before Blender 5 cannot be compared",
    "A file that has changed is from before Blender 5." + _ALL)
NEW_BLENDER = row("compared-new-blender", "Files of this Blender cannot be compared yet",
    "A file is from a Blender that is newer than this flamenco-p2p." + _ALL, "Update flamenco-p2p.")
OTHER_BLENDER = row("compared-other-blender", "Another Blender has saved the file",
    "Different versions of Blender have saved the files." + _ALL)
READS_ALL = row("reads-all", "Any frame may differ because of {what}",
    "Anything in the file may get into any frame through {what}." + _ALL)
EDIT_MODE = row("in-edit-mode", "Any frame may differ because of {what}",
    "Edit Mode and others can change how Blender renders, and so may {what}." + _ALL,
    "Save it in Object Mode or Pose Mode.")
READS_RANGE = row("reads-range", "The frame range is read by {what}",
    "The frame range has changed, and is read by {what}." + _ALL)
STAMP = row("stamped", "The frames show metadata such as the date",
    "Metadata such as the date or the file's name is burnt into the frames." + _ALL)
SIMULATION = row("simulated", "Any frame may differ because of {what}",
    "A simulation carries changes into other frames, and the scene has {what}." + _ALL)
UNJUDGED = row("unjudged", "Any frame may differ because of {what}",
    "A change may get into other frames through {what}." + _ALL)
BLIND = (UNREADABLE, NEW_BLENDER, READS_ALL, EDIT_MODE)
"""With these, even the fields that usually do not matter may do so."""
# fmt: on
