"""Keep the files of a rendered frame, and save them again as those of another frame."""

from __future__ import annotations

import re
import shutil
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import bpy

from ...common.formats.image_metadata import edited_header
from ...common.protocol import lines
from ..outputs.staged_paths import is_retouch, saving
from ..pictures import previews
from ..scene import compositor
from ..scene.animation import animated_paths
from ..scene.saved_files import extension_of, node_files, node_path, view_suffixes
from ..scene.stamps import frame_stamps

# These formats have no frame number inside, or `formats/image_metadata` can edit their metadata.
_COPIED_FORMATS = {
    "BMP",
    "JPEG",
    "OPEN_EXR",
    "OPEN_EXR_MULTILAYER",
    "PNG",
    "TARGA",
    "TARGA_RAW",
    "TIFF",
}
# These choose the files of a frame, and `_paths` sees them only as in the frame that is open.
_FILE_SETTINGS = {
    "enable_for_render",
    "is_muted",
    "mute",
    "override_node_format",
    "save_output",
    "use_compositing",
    "use_file_extension",
    "use_multiview",
    "use_node_format",
    "use_nodes",
}
_LAST_HASHES = re.compile(r"#+(?=[^#/\\]*$)")


def is_retouched(scene: Any, frame: int) -> bool:
    """Return whether a frame's files are not all Blender's, so that it must not be copied."""
    return any(map(is_retouch, _paths(scene, frame)))


class KeptFrame:
    """Keeps the files that Blender has just saved. `seconds`: how long their render took.

    Anything that is not known to give Blender's own files raises an error; the frame is rendered.
    """

    def __init__(self, scene: Any, frame: int, seconds: float) -> None:
        if animated := _FILE_SETTINGS & _animated_settings(scene):
            raise ValueError(f"the animated setting {min(animated)} may change a frame's files")
        self.frame = frame
        self.seconds = seconds
        self._temporary = tempfile.TemporaryDirectory(
            dir=bpy.app.tempdir, ignore_cleanup_errors=True
        )
        self._folder = Path(self._temporary.name)
        self._preview = self._folder / "preview.jpg"
        self.files = [
            Path(shutil.copyfile(path, self._folder / f"{index}{path.suffix}"))
            for index, path in enumerate(_paths(scene, frame))
        ]
        if scene.render.image_settings.file_format.startswith("OPEN_EXR"):
            previews.save_picture(scene, self._preview)
        self.size = sum(path.stat().st_size for path in self._folder.iterdir())

    def delete(self) -> None:
        self._temporary.cleanup()

    def copy_to(self, scene: Any, frame: int) -> list[str]:
        """Save the files for another frame; return the lines that a render would print."""
        old_stamps = frame_stamps(scene, self.frame)
        new_stamps = frame_stamps(scene, frame)
        paths = _paths(scene, frame)

        def change(key: bytes, text: bytes) -> list[tuple[bytes, bytes]]:
            if old_stamps.get(key, text) != text:
                raise ValueError(f"the metadata “{key.decode()}” has an unknown form")
            return [(key, new_stamps.get(key, text))]

        with saving(paths) as targets:
            for kept, target in zip(self.files, targets, strict=True):
                _copy_with_metadata(kept, target, change)
        printed = [*(f"Saved: '{path}'" for path in paths), "Time: 00:00.00"]
        if self._preview.exists():
            preview = Path(bpy.app.tempdir, Path(scene.render.frame_path(frame=frame)).name)
            copied = shutil.copyfile(self._preview, f"{preview}.jpg")
            printed.append(f"{lines.PREVIEW}{copied}")
        return printed


def _copy_with_metadata(
    kept: Path, target: Path, change: Callable[[bytes, bytes], list[tuple[bytes, bytes]]]
) -> None:
    with kept.open("rb") as source:
        header = edited_header(source, change)
        target.parent.mkdir(parents=True, exist_ok=True)
        try:
            with target.open("wb") as copy:
                copy.write(header)
                shutil.copyfileobj(source, copy)
        except OSError:
            target.unlink(missing_ok=True)  # Blender would skip the frame
            raise


def _animated_settings(scene: Any) -> set[str]:
    """Return the names of the animated properties of a scene and of all compositors."""
    trees = [tree for tree in bpy.data.node_groups if tree.type == "COMPOSITING"]
    blocks = scene, *compositor.trees(scene), *trees
    return {path.rpartition(".")[2] for block in blocks for path in animated_paths(block)}


def _paths(scene: Any, frame: int) -> list[Path]:
    """Return the files of a frame, those of File Output nodes first."""
    render = scene.render
    paths = []
    if "{camera_name" in render.filepath and any(
        marker.camera for marker in scene.timeline_markers
    ):
        raise ValueError("the output path has the name of a camera that markers switch")
    nodes = [node for node in compositor.nodes(scene) if node.type == "OUTPUT_FILE"]
    for name, settings in (output for node in nodes for output in _outputs_of(node)):
        if bpy.app.version >= (4, 5):
            if "{" in name.replace("{{", ""):
                raise ValueError("the path of a File Output node is a template")
            name = name.replace("{{", "{").replace("}}", "}")
        paths += _views(scene, _numbered(name, frame, _extension(settings)), settings)
    own = _views(scene, Path(render.frame_path(frame=frame)), render.image_settings)
    if _extension(render.image_settings) == ".exr" and render.image_settings.use_preview:
        own += [path.with_suffix(".jpg") for path in own]
    return paths + own if getattr(render, "save_output", True) else paths


def _outputs_of(node: Any) -> list[tuple[str, Any]]:
    """Return the path and the format of each file that a File Output node saves."""
    files = node_files(node, bpy.path.abspath(node_path(node)))
    return [(file.stem, file.settings) for file in files if file.is_saved]


def _extension(settings: Any) -> str:
    """Return the extension of an image format. Raises `ValueError` if it cannot be copied."""
    if settings.file_format not in _COPIED_FORMATS:
        raise ValueError(f"files of the format {settings.file_format} are not copied")
    return extension_of(settings)


def _numbered(name: str, frame: int, extension: str) -> Path:
    """Return the path of a node's file with the frame number, where Blender puts it."""
    name = name if _LAST_HASHES.search(name) else f"{name}####"
    name = _LAST_HASHES.sub(lambda hashes: f"{frame:0{len(hashes[0])}}", name)
    return Path(name.removesuffix(extension) + extension)


def _views(scene: Any, path: Path, settings: Any) -> list[Path]:
    """Return the file of each view, such as the left and the right eye."""
    return [path.with_stem(path.stem + suffix) for suffix in view_suffixes(scene, settings)]
