"""The scan reads every property in which Blender keeps a path, or it is known not to matter.

Each installed Blender lists its structures and properties. A new one goes into the table in
`submit/blend/file_references.py` and into `READ` here; or, if rendering does not read it, into
`NOT_READ` with the reason.
"""

import json
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from pathlib import Path

import pytest
from blender_asset_tracer.blendfile import BlendFile

from flamenco_p2p.submit.blend.file_references import READERS
from tests.support.projects.blenders import BOTH, make

pytestmark = [pytest.mark.each_wheel, pytest.mark.usefixtures("forked_blender", "forked_bpy")]

LEAST_PATH = 768  # characters: the smallest field that holds the folder of a path
ABOUT_FILES = re.compile("path|dir|file", re.IGNORECASE)

READ = {
    "CacheFile.filepath", "CacheFileLayer.filepath", "Camera.custom_filepath",
    "CustomDataExternal.filename", "FluidDomainSettings.cache_directory", "Image.name",
    "ImageView.filepath", "Library.name", "MeshCacheModifierData.filepath", "MovieClip.name",
    "NodeShaderScript.filepath", "NodeShaderTexIES.filepath", "NodesModifierBake.directory",
    "NodesModifierData.simulation_bake_directory", "OceanModifierData.cachepath",
    "PointCache.path", "Strip.dir", "VFont.name", "Volume.filepath", "bNodeSocketValueString.value",
    "bSound.name",
}  # fmt: skip
PARTS = {
    "ImageView": "Image",
    "NodesModifierBake": "NodesModifierData",
    "Strip": "Sequence",
}  # read as parts of these

NOT_READ = {
    "of the user, in no .blend of a job": (
        "UserDef.*", "bUser*.*", "bTheme.filepath", "bPathCompare.path", "Brush.icon_filepath",
    ),
    "of the editors": ("FileSelectParams.*", "Asset*.*", "Editing.act_*", "Script.*"),
    "names a property": ("*.rna_path", "KeyingSet.description"),
    "names something in a file": (
        "*.object_path", "*.reader_object_path", "CacheObjectPath.path",
    ),
    "written by rendering or baking": (
        "BakeData.filepath", "DynamicPaintSurface.image_output_path", "NodeImageFile.name",
        "NodeImageMultiFile.*", "NodeImageMultiFileSocket.path", "RenderData.pic",
    ),
    "a text that is burnt in": ("RenderData.stamp_udata",),
    "worked out when the file is opened": (
        "CacheFile.handle_filepath", "FileGlobal.filename", "Library*.filepath_abs",
    ),
    "where something was packed or appended from": (
        "ImagePackedFile.filepath", "LibraryWeakReference.library_filepath",
    ),
    "only for previews: frames are rendered from the originals": (
        "Editing.proxy_dir", "MovieClipProxy.dir", "StripProxy.*",
    ),
    "of a simulation that Blender 2.81 was the last to have": ("FluidsimSettings.surfdataPath",),
}  # fmt: skip

PROPERTIES_READ = {
    "CacheFile.filepath", "CacheFileLayer.filepath", "Camera.custom_filepath",
    "FluidDomainSettings.cache_directory", "Image.filepath", "Image.filepath_raw",
    "ImageSequence.directory", "ImageStrip.directory", "Library.filepath",
    "MeshCacheModifier.filepath", "MovieClip.filepath", "MovieSequence.filepath",
    "MovieStrip.filepath", "MultiresModifier.filepath", "NodeSocketStringFilePath.default_value",
    "NodeTreeInterfaceSocketStringFilePath.default_value", "NodesModifier.bake_directory",
    "NodesModifierBake.directory", "OceanModifier.filepath", "PointCache.filepath",
    "PointCacheItem.filepath", "SequenceElement.filename", "ShaderNodeScript.filepath",
    "ShaderNodeTexIES.filepath", "Sound.filepath", "StripElement.filename", "VectorFont.filepath",
    "Volume.filepath", "BlenderProject.ocio_config_path",
}  # fmt: skip
PROPERTIES_NOT_READ = {
    "of the user or the editors": (
        "Preferences*.*", "User*.*", "File*.*", "Asset*.*", "Operator*.*", "PathCompare.path",
        "ProjectAssetLibrary.path", "ScriptDirectory.directory", "StudioLight.*", "Theme.filepath",
        "Brush.icon_filepath", "BlenderProject.splash_image_path",
    ),
    "written by rendering, baking or exporting": (
        "BakeSettings.filepath", "CollectionExport.filepath", "CompositorNodeOutputFile.*",
        "DynamicPaintSurface.image_output_path", "NodeOutputFile*.*", "RenderSettings.filepath",
    ),
    "read once by a person's click, then part of the file": ("CollectionImport.filepath",),
    "worked out when the file is opened": (
        "BlendData.filepath", "BlendFileColorspace.ocio_config_path", "BlenderProject.root_path",
        "VolumeGrids.frame_filepath",
    ),
    "where something was packed or appended from": (
        "BlendImportContextLibrary.filepath", "ImagePackedFile.filepath", "LibraryWeakReference.*",
    ),
    "only for previews": (
        "MovieClipProxy.directory", "SequenceEditor.proxy_dir", "SequenceProxy.*", "StripProxy.*",
    ),
}  # fmt: skip


def fields_for_paths(blendfile: Path) -> Iterator[str]:
    """Yield the fields that are large enough for a path, or whose names suggest one."""
    file = BlendFile(blendfile)
    try:
        for structure in file.structs:
            for field in structure.fields:
                if field.dna_type.dna_type_id != b"char":
                    continue
                name = field.name.name_only.decode()
                is_path = ABOUT_FILES.search(name) if field.name.is_pointer else None
                if is_path or (not field.name.is_pointer and field.size >= LEAST_PATH):
                    yield f"{structure.dna_type_id.decode()}.{name}"
    finally:
        file.close()


def unknown(found: set[str], read: set[str], not_read: dict[str, tuple[str, ...]]) -> set[str]:
    patterns = [pattern for several in not_read.values() for pattern in several]
    return {
        one for one in found - read if not any(fnmatchcase(one, pattern) for pattern in patterns)
    }


@pytest.fixture(scope="module", params=BOTH)
def listed(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("listed")
    make(request.param, folder, "list_paths")
    return folder


def test_every_structure_with_a_path_is_known(listed: Path) -> None:
    found = set(fields_for_paths(listed / "paths/empty.blend"))
    assert not unknown(found, READ, NOT_READ)


def test_every_python_property_with_a_path_is_known(listed: Path) -> None:
    found = set(json.loads((listed / "paths/properties.json").read_text(encoding="utf-8")))
    assert not unknown(found, PROPERTIES_READ, PROPERTIES_NOT_READ)


def test_every_field_listed_as_read_has_a_reader() -> None:
    structures = {field.partition(".")[0] for field in READ}
    assert not {PARTS.get(one, one).encode() for one in structures} - READERS.keys()
