"""Read the F-curves that data-blocks play, and clear the stored values that these overwrite."""

import math
import re
import struct
from collections.abc import Iterator
from typing import Final, NamedTuple

from flamenco_p2p.rules.changes.inventories import KEY, Curve
from flamenco_p2p.submit.blend.inventory.digests import digest_of
from flamenco_p2p.submit.blend.inventory.ignored_fields import ignored_bits
from flamenco_p2p.submit.blend.inventory.pieces import DataBlock, File, Piece

# Each of these properties sets one field and nothing else. An entry reads name=field*items for an
# array, or name=field&bit for a flag.
_TABLE: Final = {
    "Object": "location=loc*3 rotation_euler=rot*3 rotation_quaternion=quat*4 scale=size*3 "
    "delta_location=dloc*3 delta_rotation_euler=drot*3 delta_scale=dscale*3 color=col*4 "
    "hide_viewport=restrictflag&1 hide_render=restrictflag&4",
    "bPoseChannel": "location=loc*3 rotation_euler=eul*3 rotation_quaternion=quat*4 scale=size*3 "
    "bbone_easein=ease1 bbone_easeout=ease2",
    "Lamp": "energy=energy_new color=r*3 exposure temperature shadow_soft_size=radius "
    "spot_size=spotsize spot_blend=spotblend",
    "Camera": "lens ortho_scale shift_x=shiftx shift_y=shifty "
    "dof.focus_distance dof.aperture_fstop",
    "KeyBlock": "value=curval",
    "Curve": "eval_time=ctime bevel_factor_start=bevfac1 bevel_factor_end=bevfac2",
    "Material": "diffuse_color=r*4 roughness metallic",
    "World": "color=horr*3",
    "Scene": "view_settings.exposure view_settings.gamma",
    "bConstraint": "influence=enforce",
    "bFollowPathConstraint": "offset offset_factor=offset_fac",
    "bActionConstraint": "eval_time",
    "ModifierData": "show_viewport=modifier.mode&1 show_render=modifier.mode&2",
    "ArrayModifierData": "count",
    "BevelModifierData": "width=value",
    "DisplaceModifierData": "strength",
    "SimpleDeformModifierData": "angle=factor factor",
    "SolidifyModifierData": "thickness=offset",
    **{f"bNodeSocketValue{one}": "default_value=value" for one in ("Float", "Int", "Boolean")},
    "bNodeSocketValueVector": "default_value=value*3",
    "bNodeSocketValueRotation": "default_value=value_euler*3",
    "bNodeSocketValueRGBA": "default_value=value*4",
}
_PROPERTIES: Final = {
    owner: {
        name: (field or name, int(length or 1), int(bit or 0))
        for name, field, length, bit in re.findall(r"([\w.]+)=?([\w.]*)\*?(\d?)&?(\d?)", words)
    }
    for owner, words in _TABLE.items()
}
PLAIN_PROPERTIES: Final = frozenset(
    n.rpartition(".")[2] for one in _PROPERTIES.values() for n in one
)
_COMPARED: Final = ("location", "rotation_euler", "rotation_quaternion", "scale", "energy", "lens")
_LISTS: Final = {
    "pose.bones": "chanbase", "key_blocks": "block", "constraints": "constraints",
    "modifiers": "modifiers", "nodes": "nodes", "inputs": "inputs", "outputs": "outputs",
}  # fmt: skip
_NAME: Final = r'"((?:[^"\\]|\\.)*)"'
_STEP: Final = re.compile(rf"({'|'.join(_LISTS)})\[(?:{_NAME}|(\d+))\]\.?(.+)")
_CUSTOM: Final = re.compile(rf"\[{_NAME}\]|properties\.(inputs\.\w+\.value)")
# This maps the type number of a custom property to its size in bytes.
_NUMBER_SIZES: Final = {1: 4, 2: 4, 8: 8, 10: 1}
_ARRAY, _CAMERA = 5, 11
_MUTED, _MUTED_ACTION, _MUTED_STRIP, _MUTED_TRACK = 1 << 4, 1 << 9, 1 << 12, 1 << 2
_WITHOUT_MODIFIERS: Final = 1 << 6
_ROUNDING: Final = 3 << 11
_JUDGED_FLAGS: Final = {
    "FCurve": _MUTED | _WITHOUT_MODIFIERS | _ROUNDING,
    "bActionGroup": _MUTED | 7 << 5 | 1 << 17,  # The other bits only affect the Graph Editor.
    "bAction": _MUTED_ACTION | 3 << 12,  # An action's own range and cycle only guide editing.
    "AnimData": 7 << 3,  # These flags apply only to editors and to tweak mode.
}
"""The flags whose effect on animation is understood. With any other flag that is not ignored, the
animation is compared byte for byte, like other data."""
# These F-curve modifiers (the two generators, Envelope and Noise) do not read the curve at other
# frames.
_LOCAL_MODIFIERS: Final = (1, 2, 3, 5)
_KEY_IN_FILE: Final = struct.Struct("<2f4x2f4x2f4x12xB6xB3f4x")
_PLAYERS: Final = ("AR", "CA", "CU", "KE", "LA", "MA", "ME", "NT", "OB", "SC", "SK", "TE", "WO")


class Channel(NamedTuple):
    path: str
    index_: int
    curve: Piece
    is_on: bool  # If this is true, Blender is certain to evaluate the curve.


def _flags(piece: Piece) -> int:
    return int(piece["flag"]) & ~ignored_bits(piece.layout.name, "flag")


def _is_judged(piece: Piece) -> bool:
    return not _flags(piece) & ~_JUDGED_FLAGS[piece.layout.name]


def channel(curve: Piece, *, is_on: bool = True) -> Channel:
    if driver := curve.follow("driver"):
        is_on &= not driver["flag"] & 1  # This flag marks a driver as invalid.
    else:
        is_on &= bool(curve["totvert"])
    is_on &= _is_judged(curve) and not curve["flag"] & _MUTED
    return Channel(curve.text("rna_path"), curve["array_index"], curve, is_on)


def channels(file: File, address: int, slot: int) -> list[Channel] | None:
    """Return the F-curves of an action's slot; None unless it is one plain layer in this file."""
    if not address:
        return []
    action = file.blocks.get(address)
    if action is None or action.is_linked or not action.head["layer_array"]:
        return None
    if not all(_is_judged(one) for name in _JUDGED_FLAGS for one in action.of_type[name]):
        return None
    layers, strips = action.of_type["ActionLayer"], action.of_type["ActionStrip"]
    if len(layers) > 1 or [one["influence"] for one in layers] != [1] * len(strips):
        return None
    if any(
        one["frame_offset"] or one["frame_end"] - one["frame_start"] < math.inf for one in strips
    ):
        return None
    found = []
    for bag in (one for one in action.of_type["ActionChannelBag"] if one["slot_handle"] == slot):
        muted = {
            one["fcurve_range_start"] + index
            for one in bag.items("group_array")
            if one["flag"] & _MUTED
            for index in range(one["fcurve_range_length"])
        }
        for index, one in enumerate(bag.items("fcurve_array") if strips else ()):
            is_off = index in muted or action.head["flag"] & _MUTED_ACTION
            found.append(channel(one, is_on=not is_off))
    return found


def curve_of(one: Channel, keys: dict[int, str]) -> Curve:
    piece, points = one.curve, one.curve.follow("bezt")
    modifiers = [*piece.items("modifiers")]
    is_local = all(each["type"] in _LOCAL_MODIFIERS for each in modifiers) and not piece["fpt"]
    rest = b""
    if modifiers or piece["fpt"] or _flags(piece) or not one.is_on:
        rest = digest_of(piece.siblings, [piece["modifiers.first"], piece["fpt"]], keys)[0]
        rest += b"%d %d" % (_flags(piece), one.is_on)
    data = b"".join(
        KEY.pack(*key) for key in _KEY_IN_FILE.iter_unpack(points.data if points else b"")
    )
    return Curve(data, bool(piece["extend"]), rest, is_local)


class Player:
    """The animation of a data-block, or of the node tree that is embedded in it.

    `plain` has the F-curves if the block simply plays one action, and is None otherwise. `all` has
    the F-curves of the action, of drivers and of NLA strips.
    """

    def __init__(self, file: File, block: DataBlock, owner: Piece) -> None:
        self.owner, self._lists = owner, dict[tuple[int, str], dict[object, Piece]]()
        self.data = data = owner.follow("adt")
        self.plain: list[Channel] | None = []
        self.drivers = [*map(channel, data.items("drivers"))] if data else []
        self.all = [*self.drivers]
        self.overwritten = bytearray()
        # Animation overwrites every stored item of the properties with these paths.
        self.replaced: set[str] = set()
        if data is None:
            return
        tracks = [one for one in data.items("nla_tracks") if not one["flag"] & _MUTED_TRACK]
        strips = [one for track in tracks for one in track.items("strips")]
        # A solo NLA track or tweak mode sets a flag outside `_JUDGED_FLAGS`, and so is not usual.
        is_usual = _is_judged(data) and block.name[:2] in _PLAYERS
        own = channels(file, data["action"], data["slot_handle"])
        is_whole = data["act_influence"] == 1 and not (
            data["act_blendmode"] or data["act_extendmode"]
        )
        self.plain = own if is_usual and not strips else None
        # Influence and blend mode only matter if there are NLA strips to blend the action with.
        is_on = is_usual and (is_whole or not strips)
        self.all += [one._replace(is_on=one.is_on and is_on) for one in own or ()]
        # At frames outside an NLA strip, Blender resets the properties that the strip animates to
        # their defaults. So their stored values are overwritten at every frame.
        for strip in strips:
            is_on = is_usual and not strip["flag"] & _MUTED_STRIP
            found = channels(file, strip["act"], strip["action_slot_handle"]) or ()
            self.all += [one._replace(is_on=one.is_on and is_on) for one in found]

    def take_values(self) -> dict[str, float]:
        """Clear the stored values that animation overwrites, so that the digest ignores them.

        Also remove and return unanimated values such as the location. They are compared like flat
        F-curves, since the next version may animate them.
        """
        taken = {one[:2]: length for one in self.all if one.is_on and (length := self._clear(one))}
        self.replaced = {
            path
            for (path, _), length in taken.items()
            if all((path, index) in taken for index in range(length))
        }
        values = {}
        for prefix, piece in self._transformed():
            for name, (field, length, _) in _PROPERTIES.get(piece.layout.name, {}).items():
                if name in _COMPARED and (place := piece.layout.fields.get(field)):
                    stored = struct.unpack_from(f"{length}f", piece.data, place.offset)
                    piece.put(place.offset, bytes(4 * length))
                    for index, value in enumerate(stored):
                        if (prefix + name, index) not in taken:
                            values[f"{prefix}{name}[{index}]"] = value
        return values

    def _transformed(self) -> Iterator[tuple[str, Piece]]:
        yield "", self.owner
        pose = self.owner.follow("pose")
        for bone in pose.items("chanbase") if pose else ():
            yield 'pose.bones["{}"].'.format(re.sub(r'["\\]', r"\\\g<0>", bone.text("name"))), bone

    def _clear(self, one: Channel) -> int:
        """Zero the stored value that an F-curve overwrites; return its property's number of items.

        Returns 0, and clears nothing, if the stored value may still matter.
        """
        piece: Piece | None = self.owner
        path = one.path
        while piece and (step := _STEP.fullmatch(path)):
            key = int(step[3]) if step[3] else re.sub(r'\\(["\\])', r"\1", step[2])
            piece, path = self._items(piece, _LISTS[step[1]]).get(key), step[4]
        if piece and (custom := _CUSTOM.fullmatch(path)):
            taken, length = _take_custom(piece, custom, one.index_)
            self.overwritten += taken
            return length
        if piece is None or (path == "hide_render" and piece["type"] == _CAMERA):
            return 0  # Markers choose among cameras by the stored value of `hide_render`.
        for each in filter(None, (piece, piece.follow("default_value"), piece.follow("data"))):
            name = each.layout.name
            known = _PROPERTIES.get(name, {}) | _PROPERTIES.get(name[-12:], {})
            field, length, bit = known.get(path, ("", 0, 0))
            if 0 <= one.index_ < length and (place := each.layout.fields.get(field)):
                size = struct.calcsize(place.format)
                left = bytes([each.data[place.offset] & ~bit]) if bit else bytes(size)
                self.overwritten += each.put(place.offset + one.index_ * size, left)
                return length
        return 0

    def _items(self, owner: Piece, name: str) -> dict[object, Piece]:
        if (id(owner), name) not in self._lists:
            items = [*((name == "chanbase" and owner.follow("pose")) or owner).items(name)]
            field = "modifier.name" if name == "modifiers" else "name"
            is_socket = name in ("inputs", "outputs")  # The names of sockets are not unique.
            by_name = {} if is_socket else {one.text(field): one for one in reversed(items)}
            self._lists[id(owner), name] = dict([*enumerate(items), *by_name.items()])
        return self._lists[id(owner), name]


def _take_custom(owner: Piece, path: re.Match[str], index: int) -> tuple[bytes, int]:
    holders = ("id.properties", "prop", "settings.properties")
    names = [re.sub(r'\\(["\\])', r"\1", path[1] or "")]
    if path[2]:
        holders, names = ("modifier.system_properties",) * 3, path[2].split(".")
    found = next(filter(None, map(owner.follow, holders)), None)
    for name in names:
        items = found.items("data.group") if found else ()
        found = next((one for one in items if one.text("name") == name), None)
    if found and found["type"] in _NUMBER_SIZES:
        return found.take("data.val") + found.take("data.val2"), 1
    if found and found["type"] == _ARRAY and 0 <= index < found["len"]:
        size, array = _NUMBER_SIZES.get(found["subtype"], 0), found.follow("data.pointer")
        if array and len(array.data) == size * found["len"]:
            return array.put(index * size, bytes(size)), found["len"]
    return b"", 0
