"""Tell how Blender names the files of a frame: by format, by view, and in File Output nodes."""

from __future__ import annotations

from typing import Any, NamedTuple

# The extension of each other format is its name.
_EXTENSIONS = {
    "CINEON": ".cin",
    "IRIS": ".rgb",
    "JPEG": ".jpg",
    "JPEG2000": ".jp2",
    "OPEN_EXR": ".exr",
    "OPEN_EXR_MULTILAYER": ".exr",
    "TARGA": ".tga",
    "TARGA_RAW": ".tga",
    "TIFF": ".tif",
}


class NodeFile(NamedTuple):
    """A file that a File Output node may save for each frame."""

    stem: str  # its path, to which Blender adds the frame number and the extension
    settings: Any  # its image format
    is_saved: bool  # False if its own input has no link


def extension_of(settings: Any) -> str:
    """Return the extension of an image format, with its dot."""
    return _EXTENSIONS.get(settings.file_format, f".{settings.file_format.lower()}")


def view_suffixes(scene: Any, settings: Any) -> list[str]:
    """Return the suffix of each view's file in an image format; [""] if there is only one file."""
    render = scene.render
    if not render.use_multiview or settings.views_format != "INDIVIDUAL":
        return [""]
    views = render.stereo_views if render.views_format == "STEREO_3D" else render.views
    suffixes = [view.file_suffix for view in views if view.use]
    return suffixes if len(suffixes) > 1 else [""]


def path_property(node: Any) -> str:
    """Return the name of the property with the path of a File Output node."""
    return "directory" if has_file_name(node) else "base_path"


def node_path(node: Any) -> str:
    """Return the path of a File Output node, as the artist typed it."""
    path: str = getattr(node, path_property(node))
    return path


def path_names_file(node: Any) -> bool:
    """Return whether `node_path` ends with the name of a file, and not with a folder."""
    return _has_layers(node) and not has_file_name(node)


def node_files(node: Any, path: str) -> list[NodeFile]:
    """Return the files of a File Output node. `path`: its `node_path`, resolved by the caller."""
    if path_names_file(node):
        return [NodeFile(path, node.format, is_saved=True)]
    folder = f"{path}/" if path and not path.endswith("/") else path
    if _has_layers(node):
        return [NodeFile(folder + node.file_name, node.format, is_saved=True)]
    files = []
    if has_file_name(node):
        for item, socket in zip(node.file_output_items, node.inputs, strict=False):
            settings = item.format if item.override_node_format else node.format
            files.append(NodeFile(folder + node.file_name + item.name, settings, socket.is_linked))
    else:
        for slot, socket in zip(node.file_slots, node.inputs, strict=True):
            settings = node.format if slot.use_node_format else slot.format
            files.append(NodeFile(folder + slot.path, settings, socket.is_linked))
    return files


def has_file_name(node: Any) -> bool:
    """Return whether a node keeps its folder and its file name apart, as since Blender 5.0."""
    return hasattr(node, "directory")


def _has_layers(node: Any) -> bool:
    file_format: str = node.format.file_format
    return file_format == "OPEN_EXR_MULTILAYER"
