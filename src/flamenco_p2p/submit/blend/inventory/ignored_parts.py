"""Remove data that does not affect pictures, in cases that `ignored_fields` cannot express."""

from collections.abc import Callable
from functools import partial
from typing import Final

from flamenco_p2p.submit.blend.inventory.pieces import DataBlock, File, Piece, as_in_a_file

_SELECTIONS: Final = (".select_", ".selection", ".uv_select_")
# These fields of a mesh count its vertices, edges, faces and corners. An attribute's domain number
# is the index into this tuple.
_COUNTS: Final = ("totvert", "totedge", "totpoly", "totloop")
_GROUP: Final = 6
_HIDDEN, _OWN_TIME, _NO_CAMERA_SWITCH = 4, 1 << 6, 1 << 21


def drop_ignored_parts(file: File, block: DataBlock, replaced: set[str]) -> None:
    """Remove from a data-block what does not affect pictures, such as selections.

    `replaced` has the paths of the properties whose stored values are overwritten by animation.
    """
    head, kind = block.head, block.name[:2]
    _drop_selections(block)
    _drop_unset_properties(block)
    for modifier in head.items("modifiers"):
        if modifier["modifier.system_properties"]:
            modifier.take("settings.properties")  # This is only a copy for older Blenders.
    for strip in block.of_type["NlaStrip"]:
        if not strip["flag"] & _OWN_TIME:
            strip.take("strip_time")
    if overrides := head.follow("id.override_library"):
        # A library override lists each property that differed from the library at the save, even
        # if only animation or a selection caused the difference.
        _filter(overrides, "properties", partial(_overrides_nothing, replaced))
    if kind == "LA":
        head.take("energy")  # This field is derived from others, for older Blenders.
    # An automatic texture space is computed from the geometry, so its stored values do not count.
    if kind in ("ME", "CU", "MB") and head["texflag"] & 1:
        head.take("loc")
        head.take("size")
        head.put(head.layout.fields["texflag"].offset, b"\1")
    if kind == "OB" and not head["shapeflag"] & 1:  # The active shape key only matters if pinned.
        head.take("shapenr")
    cameras = filter(None, (file.blocks.get(one["camera"]) for one in head.items("markers")))
    is_switched = any(not (one.is_linked or one.head["restrictflag"] & _HIDDEN) for one in cameras)
    if is_switched and not head["r.mode"] & _NO_CAMERA_SWITCH:
        head.take("camera")  # With camera markers, this is merely the camera of the current frame.


def _drop_selections(block: DataBlock) -> None:
    for piece in block.of_type["Attribute"]:
        kept = [one for one in piece.split() if not one.text("name").startswith(_SELECTIONS)]
        # Edit Mode reorders Blender's own attributes, so these are sorted. Other attributes keep
        # their order, because the first may serve as a default.
        kept.sort(key=_place_of_attribute)
        for one in kept if block.name[:2] == "ME" else ():
            _spell_out(one, block.head[_COUNTS[one["domain"]]])
        piece.data = b"".join(one.data for one in kept)


def _place_of_attribute(attribute: Piece) -> str:
    name = attribute.text("name")
    is_builtin = name in ("position", "material_index", "sharp_face", "sharp_edge", "uv_seam")
    return name if is_builtin or name.startswith(".") else ""


def _spell_out(attribute: Piece, count: int) -> None:
    """Expand an attribute to one value for each element. Blender may store one value for all."""
    if (holder := attribute.follow("data")) and (values := holder.follow("data")):
        if attribute["storage_type"]:
            values = as_in_a_file(values.data * count)
        attribute.take("storage_type")
        attribute.siblings[attribute["data"]] = values


def _drop_unset_properties(block: DataBlock) -> None:
    """Remove empty groups of custom properties, and the properties of this program's add-on.

    Blender adds empty groups when it merely shows settings. The add-on's properties describe the
    job, not the picture.
    """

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
    before, offset = owner, owner.layout.fields[f"{name}.first"].offset
    for one in [*owner.items(name)]:
        if is_dropped(one):
            before.put(offset, one.data[:8])
        else:
            before, offset = one, 0
