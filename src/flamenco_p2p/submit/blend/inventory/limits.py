"""Find the features of a scene that limit the proof of unchanged frames.

Such a feature may carry a change into other frames, as a simulation does, or may read fields that
are otherwise ignored, as a script does. The lists here name what is known to do neither.
"""

import re
from collections.abc import Iterator
from typing import Final

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices import changes as codes
from flamenco_p2p.common.tables import timeless_types, zone_nodes
from flamenco_p2p.common.tables.engines import BUILT_IN_ENGINES, NEWEST_DENOISER
from flamenco_p2p.rules.changes.inventories import REACHING, RELIED_ON, without_names
from flamenco_p2p.submit.blend.inventory.animation import PLAIN_PROPERTIES, Channel, channel
from flamenco_p2p.submit.blend.inventory.pieces import DataBlock, File, Piece

# These modifiers, like those in `timeless_types`, carry no change into other frames. They read only
# the present time, or are listed there under another name than in files.
_MORE_MODIFIERS: Final = {
    "Build",
    "GreasePencilLength",
    "GreasePencilLineart",
    "GreasePencilMulti",
    "GreasePencilNoise",
    "GreasePencilThick",
    "GreasePencilWeightAngle",
    "GreasePencilWeightProximity",
    "MeshCache",
    "MeshSeqCache",
    "Wave",
    "WeightVGEdit",
    "WeightVGMix",
    "WeightVGProximity",
}
_MODIFIERS: Final = {
    one.replace("_", "").lower() for one in timeless_types.MODIFIERS | _MORE_MODIFIERS
}
_MORE_NODES: Final = {
    "CompositorNodeLensdist",
    "CompositorNodeMask",
    "CompositorNodeMovieClip",
    "CompositorNodeSceneTime",
    "CompositorNodeTime",
    "GeometryNodeInputSceneTime",
    "GeometryNodeSampleSoundFrequencies",
}
_NODES: Final = timeless_types.NODES | _MORE_NODES
_SIMULATING: Final = ("cloth", "softbody", zone_nodes.ZONE)
_NEWEST_CONSTRAINT: Final = 31  # No constraint up to this type remembers earlier frames.
_RANDOM_TEXTURE: Final = 7  # This is the old texture type Noise, which is seeded by the clock.
_FUNCTIONS: Final = """
    abs acos asin atan atan2 ceil clamp cos cosh degrees e exp floor fmod frame hypot int lerp log
    max min pi pow radians round sin sinh smoothstep sqrt tan tanh tau trunc and else if not or
    False True
"""
_READABLE: Final = PLAIN_PROPERTIES | {
    *("fps", "fps_base", "frame_current", "frame_current_final", "frame_float", "length"),
    *("resolution_percentage", "resolution_x", "resolution_y", "sensor_height", "sensor_width"),
}
# The path that a driver reads may lead only through these names, which are all data of the scene.
_WAYS: Final = {
    *("bones", "camera", "constraints", "data", "dof", "inputs", "key_blocks", "modifiers"),
    *("node_tree", "nodes", "outputs", "pose", "properties", "render", "shape_keys", "world"),
}
_MAY_BE_BLENDERS: Final = re.compile(
    r"^(active|audio|frame|is|lock|session|show|use)_|^(tag|users)$|mode$|[.\[]"
)
_STAMPED_FRAME, _BURNT_IN, _FREESTYLE, _POSE_MODE = 2, 1 << 6, 1 << 25, 1 << 6
# These bits select the burnt-in stamps whose text does not change with a save: time, frame,
# camera, scene, note, marker, lens and labels.
_SAME_STAMPS: Final = 0x48FB
_SOUND_STRIP, _VIEWER, _SCRIPTED, _REGISTERED = 4, 5, 1, 1 << 4

# A limit is a reason why frames cannot be proved unchanged: the code of a notice, and the feature
# that causes it.
_Limit = tuple[str, str]


def of_file(file: File) -> Notice | None:
    """Return why no frame can be proved unchanged, given a registered script or a packed library.

    Scripts run whether or not a scene uses them, and a packed library is not read here.
    """
    for one in file.blocks.values():
        is_script = one.name[:2] == "TX" and one.head["flags"] & _REGISTERED
        if is_script or (one.name[:2] == "LI" and one.head["packedfile"]):
            return Notice(codes.READS_ALL, {"what": f"the {codes.label(one.name)}"})
    return None


def of_block(file: File, block: DataBlock, played: list[Channel]) -> tuple[Notice, ...]:
    channels = [*played, *map(channel, block.of_type["FCurve"])]
    found = [
        *_of_parts(block),
        *_of_nodes(file, block),
        *(one for each in channels for one in _of_channel(file, each)),
    ]
    if block.name[:2] == "SC":
        found += _of_scene(block)
    label = codes.label(block.name)
    return tuple(
        Notice(code, {"what": f"{what} of the {label}"}) for code, what in dict(found).items()
    )


def has_only_sound(scene: Piece) -> bool:
    editor = scene.follow("ed")
    return not editor or all(one["type"] == _SOUND_STRIP for one in editor.items("seqbase"))


def _of_parts(block: DataBlock) -> Iterator[_Limit]:
    for piece in (*block.head.items("modifiers"), *block.head.items("greasepencil_modifiers")):
        kind = piece.layout.name.removesuffix("ModifierData").lower()
        what = f"the modifier “{piece.text('modifier.name')}”"
        if kind == "mask" and piece["mode"]:  # In Armature mode, a Mask shows the selected bones.
            yield codes.READS_ALL, what
        elif kind not in _MODIFIERS:
            yield codes.SIMULATION if kind in _SIMULATING else codes.UNJUDGED, what
    if any(one["type"] > _NEWEST_CONSTRAINT for one in block.of_type["bConstraint"]):
        yield codes.UNJUDGED, "a constraint"
    if any(one["iksolver"] for one in block.of_type["bPose"]):
        yield codes.UNJUDGED, "the IK solver"
    if block.name[:2] == "OB" and block.head["mode"] & ~_POSE_MODE:
        yield codes.EDIT_MODE, "the mode"
    if block.name[:2] == "TE" and block.head["type"] == _RANDOM_TEXTURE:
        yield codes.UNJUDGED, "the noise"
    if block.name[:2] == "SK" and block.of_type["IDProperty"]:  # Drivers may read these properties.
        yield codes.UNJUDGED, "the custom properties"
    # A text with an Object Font finds objects by their names, so no pointer shows that it does.
    if block.name[:2] == "CU" and block.head.text("family"):
        yield codes.READS_ALL, "the object font"


def _of_nodes(file: File, block: DataBlock) -> Iterator[_Limit]:
    for piece in block.of_type["bNode"]:
        kind, what = piece.text("idname"), f"the node “{piece.text('name')}”"
        image, storage = file.blocks.get(piece["id"]), piece.follow("storage")
        if kind in _SIMULATING:
            yield codes.SIMULATION, "the simulation zone"
        elif kind == "ShaderNodeAttribute" and storage:
            # Unless the node reads geometry, this name may be the path of any property.
            name = storage.text("name")
            is_custom = name in file.custom_names and not _MAY_BE_BLENDERS.search(name)
            if name.startswith(".") or (storage["type"] and not is_custom):
                yield from _of_reading(name, what)
        elif kind == "ShaderNodeScript" or "Tool" in kind:
            yield codes.READS_ALL, what
        elif kind not in _NODES or ("Image" in kind and image and image.head["source"] == _VIEWER):
            yield codes.UNJUDGED, what


def _of_scene(block: DataBlock) -> Iterator[_Limit]:
    scene = block.head
    if scene.text("r.engine") not in BUILT_IN_ENGINES or block.of_type["FreestyleModuleConfig"]:
        yield codes.READS_ALL, "the render engine"
    if scene["r.stamp"] & _BURNT_IN and scene["r.stamp"] & ~_SAME_STAMPS:
        yield codes.STAMP, "the metadata"
    if scene["r.stamp"] & _BURNT_IN and scene["r.stamp"] & _STAMPED_FRAME:
        # The burnt-in number has as many digits as the last frame, so it depends on the range.
        yield codes.READS_RANGE, "the burnt-in frame"
    if scene["rigidbody_world"]:
        yield codes.SIMULATION, "the rigid bodies"
    settings = [(one.text("name"), one["data.val"]) for one in block.of_type["IDProperty"]]
    for what, is_used in {
        "the time stretching": scene["r.images"] != scene["r.framapto"] or scene["r.subframe"],
        "the Freestyle lines": scene["r.mode"] & _FREESTYLE,
        "the strips": not has_only_sound(scene),
        "the denoiser": any(k == "denoiser" and v > NEWEST_DENOISER for k, v in settings),
        # The jitter may depend on how many frames were rendered before.
        "the pixel jitter": ("use_pixel_jitter", 1) in settings,
    }.items():
        if is_used:
            yield codes.UNJUDGED, what


def _of_channel(file: File, one: Channel) -> Iterator[_Limit]:
    driver, path = one.curve.follow("driver"), without_names(one.path)
    if RELIED_ON.search(path) or REACHING.search(path):
        yield codes.UNJUDGED, f"the animated setting {one.path}"
    if driver is None:
        return
    what, variables = f"the driver of {one.path}", [*driver.items("variables")]
    if driver["type"] == _SCRIPTED:
        names = re.findall(r"(?<!\w)\.?\s*[^\W\d]\w*|[\"']", driver.text("expression"))
        if {*map(str.strip, names)} - {*_FUNCTIONS.split(), *(v.text("name") for v in variables)}:
            yield codes.READS_ALL, what
    for variable in variables:
        # A target that is not among the blocks belongs to the user interface, such as a window.
        if (address := variable["targets.0.id"]) and address not in file.blocks:
            yield codes.READS_ALL, what
        elif variable["type"] not in (1, 2, 3):  # Variables of these types read only transforms.
            yield from _of_reading(variable.text("targets.0.rna_path"), what)


def _of_reading(path: str, what: str) -> Iterator[_Limit]:
    plain = re.sub(r"(\[\d+\])+$|\.[xyzwrgba]$", "", without_names(path))
    *way, name = re.findall(r"[A-Za-z_]\w*|\[\]$", plain) or [""]
    is_of_editor = way[-1:] == ["nodes"]  # A node's own properties include its place in the editor.
    if name in ("frame_start", "frame_end", "frame_step") and not way:
        yield codes.READS_RANGE, what
    elif not {*way} <= _WAYS or name not in {*_READABLE, "[]"} or is_of_editor:
        yield codes.READS_ALL, what
