"""Find what a scene needs of a machine, and what would make its render fail or come out empty.

Blender itself reports such problems only when it renders, as with `Cannot render, no camera`.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from functools import reduce
from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock
from blender_asset_tracer.blendfile.iterators import dynamic_array
from msgspec import structs

from flamenco_p2p.common.jobs.scene_warnings import SceneFacts, scene_warnings
from flamenco_p2p.common.tables.engines import DRAWING_ENGINES, OPTIX_DENOISER_NUMBER
from flamenco_p2p.farm.devices import (
    CYCLES,
    DENOISER,
    NO_DEVICE_NEED,
    OPTIX_DENOISER,
    OSL,
    DeviceNeed,
)
from flamenco_p2p.rules.jobs.blender_needs import join_device_needs
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend import compositor
from flamenco_p2p.submit.blend import render_visibility as visibility
from flamenco_p2p.submit.blend.data_blocks import Blend, DataBlock, list_items
from flamenco_p2p.submit.blend.scan_messages import Picture
from flamenco_p2p.wire.submissions import Problem

_FORMER_ENGINES: Final = (b"", b"BLENDER_RENDER", b"BLENDER_GAME")
_EEVEE_VERSION: Final = 280
_CYCLES_DEVICE_GPU: Final = 1
_OPENIMAGEDENOISE: Final = 4  # This is a value of Cycles' setting `denoiser`.
_DENOISERS: Final = {_OPENIMAGEDENOISE: (DENOISER,), OPTIX_DENOISER_NUMBER: (OPTIX_DENOISER,)}
_DENOISES_BY_DEFAULT: Final = 300  # Since Blender 3.0, Cycles denoises by default.
_GPU_DENOISING_VERSION: Final = 401
_CAMERA_OBJECT: Final = 11
_SCENE_STRIP, _SOUND_STRIP = 2, 4
_STRIP_SHOWS_EDIT: Final = 1 << 30  # With this flag, a scene strip shows that scene's sequencer.
_TEXTURE_CACHE_VERSION: Final = 502
_USE_TEXTURE_CACHE, _GENERATE_TEXTURE_CACHE = 1 << 22, 1 << 23
_USE_BORDER, _CROP = 512, 2048
_VIDEO, _MULTILAYER = 24, 28  # These are Blender's numbers for two file formats.


def scene_problems(blend: Blend, address: int) -> Iterator[Problem]:
    scene = blend.data_blocks[address]
    if scene.is_linked:
        return  # A linked scene is checked when its library is read.
    sides = [scene.head[(b"r", b"border", side)] for side in (b"xmin", b"xmax", b"ymin", b"ymax")]
    is_empty = sides[0] >= sides[1] or sides[2] >= sides[3]
    own = SceneFacts(
        scene.title,
        engine=_engine(blend, scene),
        is_before_eevee=blend.version < _EEVEE_VERSION,
        is_reversed=scene.head[(b"r", b"sfra")] > scene.head[(b"r", b"efra")],
        has_empty_region=is_empty and bool(scene.head[(b"r", b"mode")] & _USE_BORDER),
        has_optix_denoiser=OPTIX_DENOISER in _own_device_need(blend, scene).features,
        processor_denoises=_leaves_denoising_to_processor(blend, scene),
    )
    for facts in (own, *_view_facts(blend, scene, set())):
        yield from map(problems.problem_of, scene_warnings(facts))


def _leaves_denoising_to_processor(blend: Blend, scene: DataBlock) -> bool:
    """Return whether a graphics card renders a scene, and could denoise it, but is not told to."""
    need = _own_device_need(blend, scene)
    if not (need.gpu and DENOISER in need.features and blend.version >= _GPU_DENOISING_VERSION):
        return False
    return not _cycles_settings(blend, scene.head).get(b"denoising_use_gpu")


def picture(scene: DataBlock) -> Picture | None:
    if scene.is_linked:
        return None
    head, sides = scene.head, []
    is_cropped = head[(b"r", b"mode")] & _USE_BORDER and head[(b"r", b"mode")] & _CROP
    for axis in (b"x", b"y"):
        whole = head[(b"r", axis + b"sch")] * head[(b"r", b"size")] // 100
        low, high = (int(whole * head[(b"r", b"border", axis + end)]) for end in (b"min", b"max"))
        sides.append(high - low if is_cropped else whole)
    planes, depth = (head[(b"r", b"im_format", name)] for name in (b"planes", b"depth"))
    return Picture("{}x{}".format(*sides), (planes, depth))


def only_reads_texture_cache(blend: Blend, scene: DataBlock) -> bool:
    """Return whether Cycles uses the cached textures that exist, but generates none.

    The scene's engine does not count, as an override or a script may choose Cycles.
    """
    if scene.is_linked or blend.version < _TEXTURE_CACHE_VERSION:
        return False
    mode: int = scene.head[(b"r", b"scemode")]
    return mode & (_USE_TEXTURE_CACHE | _GENERATE_TEXTURE_CACHE) == _USE_TEXTURE_CACHE


def device_need(blend: Blend, address: int) -> DeviceNeed:
    """Return the devices that the scene at an address needs to be rendered as it is set up.

    A Blender without the denoiser leaves out the pictures of other scenes in the sequencer or the
    compositor. If the frame still shows something else, the denoiser is only a secondary feature.
    """
    scene = blend.data_blocks[address]
    if scene.is_linked:
        return NO_DEVICE_NEED  # The settings of a linked scene are in another file.
    need = NO_DEVICE_NEED
    if strips := list(_rendered_strips(blend, scene)):
        scenes = [blend.data_blocks.get(one[b"scene"]) for one in strips]
    else:
        scenes = [*compositor.composed_scenes(blend, scene)]
        if compositor.nodes(blend, scene, b"CompositorNodeDenoise"):
            need = DeviceNeed(features=(DENOISER,))  # Without the denoiser, the node does nothing.
    needs = [
        _own_device_need(blend, one) if one and not one.is_linked else NO_DEVICE_NEED
        for one in scenes
    ]
    if any(DENOISER not in one.features for one in needs):
        needs = [
            own if one is scene and not strips else _with_secondary_denoiser(own)
            for one, own in zip(scenes, needs, strict=True)
        ]
    return reduce(join_device_needs, needs, need)


def _with_secondary_denoiser(need: DeviceNeed) -> DeviceNeed:
    if DENOISER not in need.features:
        return need
    others = tuple(one for one in need.features if one != DENOISER)
    return structs.replace(need, features=others, secondary=(DENOISER,))


def _own_device_need(blend: Blend, scene: DataBlock) -> DeviceNeed:
    engine = _engine(blend, scene)
    # No Blender of the farm runs an engine add-on from before 2.80, so the job must not wait for
    # such an engine. It is treated like EEVEE.
    if engine in DRAWING_ENGINES or (engine != CYCLES and blend.version < _EEVEE_VERSION):
        return DeviceNeed(eevee=True)
    if engine != CYCLES:
        return DeviceNeed(features=(engine,) if engine else ())
    settings = _cycles_settings(blend, scene.head)
    gpu = settings.get(b"device") == _CYCLES_DEVICE_GPU
    number = settings.get(b"denoiser", _OPENIMAGEDENOISE)
    denoiser = _DENOISERS.get(number, ()) if _uses_denoiser(blend, scene, settings) else ()
    osl = (OSL,) if gpu and settings.get(b"shading_system") else ()
    return DeviceNeed(gpu=gpu, features=(CYCLES, *denoiser, *osl))


def _engine(blend: Blend, scene: DataBlock) -> str:
    """Return a scene's render engine, or "" if Blender will choose one.

    Blender replaces its removed engines from before 2.80 by EEVEE.
    """
    engine: bytes = scene.head.get((b"r", b"engine"), b"")
    is_replaced = blend.version < _EEVEE_VERSION and engine in _FORMER_ENGINES
    return "BLENDER_EEVEE" if is_replaced else engine.decode(errors="replace")


def _uses_denoiser(blend: Blend, scene: DataBlock, settings: Mapping[bytes, int]) -> bool:
    if not settings.get(b"use_denoising", blend.version >= _DENOISES_BY_DEFAULT):
        return False
    layers = blend.pieces_of(scene, b"ViewLayer")
    return any(
        layer[b"flag"] & visibility.LAYER_RENDERS
        and _cycles_settings(blend, layer).get(b"use_denoising", 1)
        for layer in layers
    )


def _cycles_settings(blend: Blend, owner: BlendFileBlock) -> Mapping[bytes, int]:
    """Return the Cycles settings of a scene or view layer. Files omit settings never changed."""
    is_scene = blend.structure(owner) == b"Scene"
    for field in (b"system_properties", b"properties" if is_scene else b"id_properties"):
        # Since Blender 5, the settings of add-ons are in `system_properties`.
        group = blend.follow(owner, (b"id", field) if is_scene else field)
        items = () if group is None else list_items(blend, group, b"data", b"group")
        if (cycles := next((one for one in items if one[b"name"] == b"cycles"), None)) is not None:
            return {
                one[b"name"]: int(one[(b"data", b"val")])
                for one in list_items(blend, cycles, b"data", b"group")
            }
    return {}


def _view_facts(blend: Blend, scene: DataBlock, visited: set[int]) -> Iterator[SceneFacts]:
    """Yield the cameras and view layers of the scenes that contribute to the picture."""
    visited.add(scene.head.addr_old)
    if strips := list(_rendered_strips(blend, scene)):
        for strip in strips:
            other = blend.data_blocks.get(strip[b"scene"])
            if strip[b"type"] != _SCENE_STRIP or other is None or strip[b"scene"] in visited:
                continue
            if strip[b"flag"] & _STRIP_SHOWS_EDIT or strip[b"scene_camera"] or other.is_linked:
                continue
            yield from _view_facts(blend, other, visited)
        return
    for shown in compositor.composed_scenes(blend, scene):
        if not shown.is_linked:
            # A job can choose the camera of the scene that it renders, but not of other scenes.
            cameras = _camera_names(blend, shown) if {shown.head.addr_old} == visited else []
            yield _layer_facts(blend, shown, cameras)


def _camera_names(blend: Blend, scene: DataBlock) -> list[str]:
    objects = (blend.data_blocks[one] for one in sorted(blend.dependencies_of(scene)))
    return sorted(
        one.title
        for one in objects
        if one.head.code == b"OB" and one.head[b"type"] == _CAMERA_OBJECT
    )


def _layer_facts(blend: Blend, scene: DataBlock, cameras: Sequence[str]) -> SceneFacts:
    markers = list_items(blend, scene.head, b"markers")
    layers = blend.pieces_of(scene, b"ViewLayer")
    return SceneFacts(
        scene.title,
        has_camera=bool(scene.head[b"camera"]) or any(marker[b"camera"] for marker in markers),
        cameras=cameras,
        has_layer=not layers or any(one[b"flag"] & visibility.LAYER_RENDERS for one in layers),
    )


def _rendered_strips(blend: Blend, scene: DataBlock) -> Iterator[BlendFileBlock]:
    """Yield the strips that a scene renders instead of its 3D view."""
    editing = blend.follow(scene.head, b"ed")
    if editing is None or not scene.head[(b"r", b"scemode")] & visibility.USE_SEQUENCER:
        return
    muted = set(visibility.muted_strips(blend, editing, muted=False))
    for strip in list_items(blend, editing, b"seqbase"):
        if strip[b"type"] != _SOUND_STRIP and strip.addr_old not in muted:
            yield strip


def video_name(scene: DataBlock) -> str:
    """Return the file name in a scene's output path if it saves a video, or else "".

    Every job of such a scene uses that name, wherever the job saves.
    """
    is_video = not scene.is_linked and scene.head[(b"r", b"im_format", b"imtype")] == _VIDEO
    path = os.fsdecode(scene.head[(b"r", b"pic")]) if is_video else ""
    return path.replace("\\", "/").rpartition("/")[2]


def node_paths(blend: Blend, scene: DataBlock) -> Iterator[list[str]]:
    """Yield the parts of each File Output node's paths, also for the scenes in strips."""
    owners = [scene]
    for owner in (one for one in owners if not one.is_linked):  # The loop appends to `owners`.
        used = (blend.data_blocks.get(one[b"scene"]) for one in _rendered_strips(blend, owner))
        owners += [one for one in used if one and one not in owners]
        for node in compositor.nodes(blend, owner, b"CompositorNodeOutputFile"):
            if (files := blend.follow(node, b"storage")) is not None:
                yield [one.decode(errors="replace") for one in _path_parts(blend, node, files)]


def _path_parts(blend: Blend, node: BlendFileBlock, files: BlendFileBlock) -> Iterator[bytes]:
    """Yield a File Output node's folder, the common start of its names, and each name's end."""
    yield from (files[b"base_path"], _text_at(blend, files, b"file_name"))
    if files[(b"format", b"imtype")] == _MULTILAYER:
        return  # In a multilayer file, the inputs name layers instead of files.
    if (items := blend.follow(files, b"items")) is not None:  # The field exists since Blender 5.
        yield from (_text_at(blend, item, b"name") for item in dynamic_array(items))
    for socket in list_items(blend, node, b"inputs"):
        slot = blend.follow(socket, b"storage")
        if slot is not None and blend.structure(slot) == b"NodeImageMultiFileSocket":
            yield slot[b"path"]


def _text_at(blend: Blend, owner: BlendFileBlock, field: bytes) -> bytes:
    text = blend.follow(owner, field)
    return b"" if text is None else text.raw_data().partition(b"\0")[0]
