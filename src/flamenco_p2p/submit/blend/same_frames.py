"""Find the sequences of which each frame of a scene reads only the file with its own number.

Only these can be waited for frame by frame. Any use that is not known here may read other files.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from blender_asset_tracer.blendfile import BlendFileBlock

from flamenco_p2p.rules.files.file_names import split_number
from flamenco_p2p.submit.blend.data_blocks import (
    Blend,
    DataBlock,
    TextSlot,
    array_items,
    text_in,
    text_of,
)

_IMAGE, _META, _SCENE, _SPEED = 0, 1, 2, 29  # types of strips
_SEQUENCE: Final = 2  # the source of an image
_REVERSED: Final = 1 << 7
_RETIMING: Final = (b"startstill", b"endstill", b"retiming_keys_num", b"retiming_handle_num")
_TIMING_PROPERTY: Final = re.compile(r"(frame|cyclic|strobe)\w*$")


def same_frame_paths(blend: Blend, visible: Iterable[int]) -> set[TextSlot]:
    """Return the places of these sequences' paths. `visible`: the data-blocks in the picture."""
    blocks = [blend.data_blocks[address] for address in visible]
    scenes = [one for one in blocks if one.name.startswith(b"SC")]
    if not scenes or any(_changes_time(blend, scene) for scene in scenes):
        return set()
    first = min(scene.head[(b"r", b"sfra")] for scene in scenes)
    last = max(scene.head[(b"r", b"efra")] for scene in scenes)
    strips = {slot for scene in scenes for slot in _strips(blend, scene)}
    return strips | _images(blend, blocks, first, last)


def _changes_time(blend: Blend, scene: DataBlock) -> bool:
    return (
        scene.is_linked
        or scene.head[(b"r", b"framapto")] != scene.head[(b"r", b"images")]
        or _animates_timing(blend, scene)
        or any(
            strip[b"type"] in (_SCENE, _SPEED) or (strip[b"type"] == _META and _is_retimed(strip))
            for strip in blend.pieces_of(scene, b"Sequence")
        )
    )


def _is_retimed(strip: BlendFileBlock) -> bool:
    return bool(
        strip[b"flag"] & _REVERSED
        or strip[b"strobe"] > 1
        or strip[b"speed_factor"] not in (0, 1)
        or min(strip[b"startofs"], strip[b"endofs"]) < 0  # it holds a picture
        or any(strip[field] for field in _RETIMING)
    )


def _strips(blend: Blend, scene: DataBlock) -> Iterator[TextSlot]:
    for strip in blend.pieces_of(scene, b"Sequence"):
        data = blend.block_at(strip[b"strip"])
        if data is None or strip[b"type"] != _IMAGE or _is_retimed(strip):
            continue
        elements = blend.block_at(data[b"stripdata"])
        items = () if elements is None else array_items(elements)
        numbers = (split_number(text_in(one, b"name")).number for one in items)
        start = strip[b"start"] - strip[b"anim_startofs"]
        if all(one.isdecimal() and int(one) == start + at for at, one in enumerate(numbers)):
            yield blend.slot(data, b"dir")


def _images(blend: Blend, blocks: Sequence[DataBlock], first: int, last: int) -> set[TextSlot]:
    heads = (one.head for one in blocks if one.head.code == b"IM")
    images = {head.addr_old for head in heads if head[b"source"] == _SEQUENCE}
    for owner in blocks:
        for piece, targets in blend.links(owner):
            if targets & images and (
                not _follows_frames(blend, owner, piece, first, last)
                or _animates_timing(blend, owner)
            ):
                images -= targets
    return {blend.slot(blend.data_blocks[one].head, b"name") for one in images}


def _follows_frames(
    blend: Blend, owner: DataBlock, node: BlendFileBlock, first: int, last: int
) -> bool:
    """Return whether a piece is a node that shows the file of each of these frames."""
    address = node[b"storage"] if blend.structure(node) == b"bNode" else None
    # Blender 5 uses the same address in several data-blocks.
    user = next((one for one in owner.pieces if one.addr_old == address), None)
    if user is None:
        return False
    inside = () if blend.structure(user) == b"ImageUser" else (b"iuser",)
    if inside and not user.has_field(b"iuser"):
        return False
    start, count, offset = (user[(*inside, one)] for one in (b"sfra", b"frames", b"offset"))
    return bool(offset == start - 1 and start <= first and last < start + count)


def _animates_timing(blend: Blend, owner: DataBlock) -> bool:
    used = (blend.data_blocks[address] for address in blend.dependencies_of(owner))
    return any(
        (path := blend.block_at(curve[b"rna_path"])) and _TIMING_PROPERTY.search(text_of(path))
        for one in (owner, *(one for one in used if one.name.startswith(b"AC")))
        for curve in blend.pieces_of(one, b"FCurve")
    )
