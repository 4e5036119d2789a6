"""Changes the paths in the open .blend to the places to which missing files have moved.

Blender's *Find Missing Files* would guess: it takes the largest file of a name below a folder, and
does so for all missing files.
"""

import os
from contextlib import suppress

import bpy

from flamenco_p2p.in_blender.scene.sequencer import all_strips

_KINDS = ("images", "libraries", "movieclips", "fonts", "cache_files", "volumes", "sounds")
_WITH_NODES = ("materials", "lights", "worlds")


def point_to(places):
    """Change the paths of moved files in the open .blend.

    `places` maps the former absolute path of each missing file to its new path.
    """
    places = {_normalized(old): os.path.normpath(new) for old, new in places.items()}
    for owner, name in _path_properties():
        if new := places.get(_absolute(old := getattr(owner, name))):
            # Setting `filepath` would reload the image, and lose what was painted on it.
            is_kept = isinstance(owner, bpy.types.Image) and (owner.is_dirty or owner.packed_file)
            setattr(owner, "filepath_raw" if is_kept else name, _relative_if_old_is(old, new))
    for strip in (one for one in _strips() if one.type == "IMAGE" and one.elements):
        name = strip.elements[0].filename
        if new := places.get(_absolute(old := f"{strip.directory}/{name}")):
            strip.directory = _relative_if_old_is(old, new).removesuffix(name)


def _absolute(path):
    """Return the absolute form of a path in the open .blend, resolved as the node resolves it."""
    is_absolute = path.startswith(("/", "\\")) or path[1:3] in (":/", ":\\")
    if path.startswith("//") or not is_absolute:
        path = f"{os.path.dirname(bpy.data.filepath)}/{path.removeprefix('//')}"  # noqa: PTH120
    return _normalized(path)


def _normalized(path):
    return os.path.normcase(os.path.normpath(path.replace("\\", "/")))


def _relative_if_old_is(old, new):
    """Return the new path, relative if the old one is."""
    with suppress(ValueError):  # A file on another drive has no relative path.
        return bpy.path.relpath(new) if old.startswith("//") else new
    return new


def _local(kind):
    return [one for one in getattr(bpy.data, kind) if not one.library]


def _path_properties():
    owners = [one for kind in _KINDS for one in _local(kind)]
    owners += [layer for cache in _local("cache_files") for layer in getattr(cache, "layers", ())]
    owners += [modifier for one in _local("objects") for modifier in one.modifiers]
    trees = [one.node_tree for kind in _WITH_NODES for one in _local(kind) if one.node_tree]
    owners += [node for tree in (*trees, *_local("node_groups")) for node in tree.nodes]
    owners += [*_local("cameras"), *_strips()]
    for owner in owners:
        yield from ((owner, one) for one in ("filepath", "custom_filepath") if hasattr(owner, one))


def _strips():
    for scene in _local("scenes"):
        yield from all_strips(scene)
