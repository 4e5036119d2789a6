"""List the writable properties of the open file, and choose other values for them."""

import bpy

_ITEMS = 2  # of each collection but those in `_WHOLE`
_WHOLE = ("nodes", "attributes", "modifiers", "constraints")
_DATA = "scenes objects meshes curves hair_curves lights cameras materials worlds images particles"
_MORE_DATA = "collections node_groups grease_pencils lightprobes armatures shape_keys lattices"
# These lead out of the scene, or to the tools, of which there are thousands.
_NOT_FOLLOWED = ("rna_type", "original", "depsgraph", "tool_settings", "keying_sets_all", "preview")
# These decide whether a frame is saved, or are no settings. Blender does not check the indices.
_NOT_CHANGED = ("save_output", "engine", "pixels", "vertices", "vertex_index", "edge_index")
_TOPOLOGY = ("loop_start", "loop_total", "curve_offset_data", "curve_offsets")


def _properties(owner, path, seen):
    """Yield the path of the owner and the name of each writable property in a data-block."""
    if owner is None or (identity := (owner.as_pointer(), type(owner))) in seen:
        return
    if isinstance(owner, bpy.types.Attribute) and owner.name.startswith((".corner", ".edge")):
        return
    seen.add(identity)
    for name, definition in owner.bl_rna.properties.items():
        if name in (*_NOT_FOLLOWED, *_TOPOLOGY) or name.startswith("bl_"):
            continue
        parts = {}
        if definition.type == "COLLECTION":
            items = list(getattr(owner, name))[: None if name in _WHOLE else _ITEMS]
            parts = {f"{name}[{index}]": item for index, item in enumerate(items)}
        elif definition.type == "POINTER":
            parts = {name: getattr(owner, name)}
        if not (definition.is_readonly or name in _NOT_CHANGED):
            yield path, name
        for step, part in parts.items():
            if part is not None and (part.id_data == owner.id_data or name == "node_tree"):
                yield from _properties(part, f"{path}.{step}", seen)


def all_properties():
    seen = set()
    for kind in f"{_DATA} {_MORE_DATA}".split():
        for block in getattr(bpy.data, kind, ()):
            yield from _properties(block, f'{kind}["{block.name}"]', seen)


def other_value(definition, value, chance):
    if definition.type == "POINTER":
        return None
    if definition.type == "STRING":
        return f"{value}x"
    if definition.type == "ENUM":
        choice = chance.choice(sorted({*definition.enum_items.keys()} - {str(value)}))
        return value ^ {choice} if definition.is_enum_flag else choice
    if hasattr(value, "__len__"):
        return [other_value(definition, item, chance) for item in value]
    if definition.type == "BOOLEAN":
        return not value
    step = 1 if definition.type == "INT" else max(0.3, abs(value) / 2)
    return value + step if value + step <= definition.soft_max else value - step
