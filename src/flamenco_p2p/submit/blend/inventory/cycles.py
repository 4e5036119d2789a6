"""Find dependency cycles, in which Blender uses values from another frame."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from graphlib import CycleError, TopologicalSorter
from typing import Final

from flamenco_p2p.submit.blend.inventory.animation import Channel
from flamenco_p2p.submit.blend.inventory.pieces import File, Piece

# A node of the dependency graph is the address of a data-block and one part of it: "" for its
# transform, the name of a bone, `_SHAPE` for its geometry, or the path and index of a property.
_Part = tuple[int, object]
_SHAPE: Final = ("shape",)
_ARMATURE, _BONE_PARENT, _IK = 25, 7, 3
# These constraints, such as Follow Path and Shrinkwrap, read the geometry of their target.
_OF_SHAPES: Final = (4, 18, 20, 22, 31)
_MOVING: Final = re.compile(r'(?:pose\.bones\["(.*?)"\]\.)?(delta_|loc|rot|scale|constraints)')


def blocks_in_cycles(file: File, drivers: Mapping[int, list[Channel]]) -> Iterator[int]:
    """Yield the address of one data-block of each cycle."""
    needs: dict[_Part, set[_Part]] = defaultdict(set)
    for address, block in file.blocks.items():
        edges = [*_of_drivers(address, drivers[address])]
        for part, needed in (
            *edges,
            *(_of_object(file, address) if block.name[:2] == "OB" else ()),
        ):
            needs[part].add(needed)
    while True:
        try:
            return TopologicalSorter(needs).prepare()
        except CycleError as error:
            del needs[part := error.args[1][0]]
            yield part[0]


def _of_object(file: File, own: int) -> Iterator[tuple[_Part, _Part]]:
    head = file.blocks[own].head
    if parent := head["parent"]:
        part = head.text("parsubstr") if head["partype"] == _BONE_PARENT else ""
        # The types 5 and 6 are parents by vertices, which depend on the parent's geometry.
        yield (own, ""), (parent, _SHAPE if head["partype"] in (5, 6) else part)
    yield (own, _SHAPE), (own, "")
    for modifier in head.items("modifiers"):
        targets = _targets(file, modifier, of_shape=modifier.layout.name != "HookModifierData")
        yield from (((own, _SHAPE), one) for one in targets if one[0] != own)
    pose = head.follow("pose")
    for owner in (head, *(pose.items("chanbase") if pose else ())):
        chain = [owner]
        while owner is not head and len(chain) < 256 and (above := chain[-1].follow("parent")):
            chain.append(above)
        parts = [(own, one.text("name")) for one in chain]
        if owner is not head:
            yield parts[0], [*parts, (own, "")][1]
            yield (own, _SHAPE), parts[0]
        for constraint in owner.items("constraints"):
            data = constraint.follow("data") or constraint
            is_chain = constraint["type"] in (_IK, 22)  # Type 22 is Spline IK.
            moved = parts[: (data["rootbone"] or data["chainlen"] or None) if is_chain else 1]
            for one in (data, *data.items("targets")):
                for target in _targets(file, one, of_shape=constraint["type"] in _OF_SHAPES):
                    yield from ((part, target) for part in moved)


def _targets(file: File, user: Piece, *, of_shape: bool) -> Iterator[_Part]:
    for name, field in user.layout.fields.items():
        if field.format == "Q" and (other := file.blocks.get(user[name])):
            part = user.text("polesubtarget" if name == "poletar" else "subtarget")
            is_bone = part and other.head["type"] == _ARMATURE
            yield other.address, part if is_bone else _SHAPE if part or of_shape else ""


def _of_drivers(own: int, drivers: list[Channel]) -> Iterator[tuple[_Part, _Part]]:
    driven = {(one.path, one.index_) for one in drivers}
    for one in drivers:
        part, driver = (own, (one.path, one.index_)), one.curve.follow("driver")
        if moving := _MOVING.match(one.path):
            yield (own, moving[1] or ""), part
        for variable in driver.items("variables") if driver else ():
            for target in (f"targets.{index}." for index in range(variable["num_targets"])):
                other, path = variable[f"{target}id"], variable.text(f"{target}rna_path")
                if variable["type"] in (1, 2, 3):
                    yield part, (other, variable.text(f"{target}pchan_name"))
                    continue
                path = re.sub(r"\.([xyzw])$", lambda at: f"[{'xyzw'.index(at[1])}]", path)
                path, index = re.findall(r"^(?:node_tree\.)?(.*?)(?:\[(\d+)\])?$", path)[0]
                read = path, int(index or 0)
                # Blender does not order the drivers of one data-block, except for custom
                # properties. A driver that reads another driven value may thus get an old value.
                is_early = other == own and read in driven and not path.endswith('"]')
                yield part, part if is_early else (other, read)
