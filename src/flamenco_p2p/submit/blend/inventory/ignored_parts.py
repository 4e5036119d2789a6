"""Remove what does not matter for pictures, but is more than a field in `ignored_fields`."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from flamenco_p2p.submit.blend.inventory.pieces import DataBlock, File, Piece, as_in_a_file

_SELECTIONS: Final = (".select_", ".selection", ".uv_select_")
_COUNTS: Final = ("totvert", "totedge", "totpoly", "totloop")  # by an attribute's domain
_GROUP: Final = 6
_HIDDEN, _OWN_TIME, _NO_CAMERA_SWITCH = 4, 1 << 6, 1 << 21


def drop_ignored_parts(file: File, block: DataBlock, replaced: set[str]) -> None:
    """`replaced`: the paths of properties whose stored values do not count."""
    head, kind = block.head, block.name[:2]
    _drop_selections(block)
    _drop_unset_properties(block)
    for modifier in head.items("modifiers"):
        if modifier["modifier.system_properties"]:
            modifier.take("settings.properties")  # a copy, for older Blenders
    for strip in block.of_type["NlaStrip"]:
        if not strip["flag"] & _OWN_TIME:
            strip.take("strip_time")
    if overrides := head.follow("id.override_library"):
        # It notes each property that differed from the library's when it was saved.
        _filter(overrides, "properties", partial(_overrides_nothing, replaced))
    if kind == "LA":
        head.take("energy")  # derived, for older Blenders
    if kind in ("ME", "CU", "MB") and head["texflag"] & 1:  # the texture space is automatic
        head.take("loc")
        head.take("size")
        head.put(head.layout.fields["texflag"].offset, b"\1")
    if kind == "OB" and not head["shapeflag"] & 1:  # the active shape key is not pinned
        head.take("shapenr")
    cameras = filter(None, (file.blocks.get(one["camera"]) for one in head.items("markers")))
    is_switched = any(not (one.is_linked or one.head["restrictflag"] & _HIDDEN) for one in cameras)
    if is_switched and not head["r.mode"] & _NO_CAMERA_SWITCH:
        head.take("camera")  # that of the current frame


def _drop_selections(block: DataBlock) -> None:
    for piece in block.of_type["Attribute"]:
        kept = [one for one in piece.split() if not one.text("name").startswith(_SELECTIONS)]
        # Edit Mode moves Blender's own attributes. Of the others, the first one may be a default.
        kept.sort(key=_place_of_attribute)
        for one in kept if block.name[:2] == "ME" else ():
            _spell_out(one, block.head[_COUNTS[one["domain"]]])
        piece.data = b"".join(one.data for one in kept)


def _place_of_attribute(attribute: Piece) -> str:
    name = attribute.text("name")
    is_builtin = name in ("position", "material_index", "sharp_face", "sharp_edge", "uv_seam")
    return name if is_builtin or name.startswith(".") else ""


def _spell_out(attribute: Piece, count: int) -> None:
    """Blender may store one value for all elements, or each of them."""
    if (holder := attribute.follow("data")) and (values := holder.follow("data")):
        if attribute["storage_type"]:
            values = as_in_a_file(values.data * count)
        attribute.take("storage_type")
        attribute.siblings[attribute["data"]] = values


def _drop_unset_properties(block: DataBlock) -> None:
    """Blender adds empty groups when it shows settings. Ours belong to the job, not the scene."""

    def is_unset(one: Piece) -> bool:
        if one["type"] == _GROUP:
            _filter(one, "data.group", is_unset)
        is_ours = one.text("name").startswith("flamenco_p2p")
        return is_ours or (one["type"] == _GROUP and not one["data.group.first"])

    for owner in (block.head, *block.of_type["ViewLayer"], *block.of_type["bPoseChannel"]):
        for name in ("id.properties", "id.system_properties", "system_properties"):
            if (group := owner.follow(name)) and is_unset(group):
                owner.take(name)


def _overrides_nothing(replaced: set[str], note: Piece) -> bool:
    path = note.text("rna_path")
    return path in replaced or path.endswith("].select")


def _filter(owner: Piece, name: str, is_dropped: Callable[[Piece], bool]) -> None:
    """Remove items from a linked list."""
    before, offset = owner, owner.layout.fields[f"{name}.first"].offset
    for one in [*owner.items(name)]:
        if is_dropped(one):
            before.put(offset, one.data[:8])
        else:
            before, offset = one, 0
