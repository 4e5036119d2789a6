"""Read and write the variants of the open file, and list what else it can combine.

A .blend keeps its variants as JSON in a text, which every Blender can read and edit:

    {"red": {"objects['Seat'].active_material": "materials['Red']", "samples": 64}}
"""

from __future__ import annotations

import json
import re
from typing import Any

from ..protocol.scenes import Contents, SceneContents
from ..scene.compositor import composed_layers

TEXT_NAME = "Farm Variants"

Variants = dict[str, dict[str, Any]]


class BadChoice(Exception):
    """A problem and its remedy. The program and the add-on each make their own error of it."""

    def __init__(self, problem: str, remedy: str) -> None:
        super().__init__(problem, remedy)
        self.problem, self.remedy = problem, remedy


def parse_variants(text: str) -> Variants:
    """Raises `BadChoice`."""
    remedy = 'Correct it in Blender\'s Text Editor; an example: {"quick": {"samples": 16}}.'
    try:
        variants = json.loads(text.strip() or "{}")
    except ValueError as error:
        raise BadChoice(f"The text “{TEXT_NAME}” is not valid JSON: {error}.", remedy) from None
    if not isinstance(variants, dict) or not all(isinstance(v, dict) for v in variants.values()):
        raise BadChoice(f"The text “{TEXT_NAME}” does not list variants.", remedy)
    return variants


def read_variants(bpy: Any) -> Variants:
    """Return the open file's own variants. Raises `BadChoice`."""
    return parse_variants(_stored_text(bpy))


def _stored_text(bpy: Any) -> str:
    text = bpy.data.texts.get((TEXT_NAME, None))  # not that of a library
    return "" if text is None else str(text.as_string())


def write_variants(bpy: Any, variants: Variants) -> None:
    """Store variants in the open file, as a user of the materials and worlds that they set.

    Blender saves no data-block without users.
    """
    text = bpy.data.texts.get((TEXT_NAME, None)) or bpy.data.texts.new(TEXT_NAME)
    text.from_string(json.dumps(variants, indent=2, ensure_ascii=False))
    text.use_fake_user = True
    values = [value for overrides in variants.values() for value in overrides.values()]
    values += [f"worlds[{one['world']!r}]" for one in variants.values() if "world" in one]
    blocks = []
    for kind, name in filter(None, map(named_data_block, values)):
        blocks += [one for one in getattr(bpy.data, kind, ()) if one.name == name]
    text["uses"] = {str(number): block for number, block in enumerate(blocks)}


def named_data_block(path: object) -> tuple[str, str] | None:
    """Return the kind and name with which a path such as `materials["Red"]` begins."""
    found = re.match(r"""(?:bpy\.data\.)?(\w+)\[\s*(["'])((?:\\.|.)*?)\2""", str(path))
    return (found[1], re.sub(r"\\(.)", r"\1", found[3])) if found else None


def read_contents(bpy: Any) -> Contents:
    """Return what the open file offers. This looks at all objects."""
    scenes: dict[str, SceneContents] = {
        scene.name: {
            "cameras": sorted({one.name for one in scene.objects if one.type == "CAMERA"}),
            "view_layers": {layer.name: layer.use for layer in scene.view_layers},
            "composed_layers": sorted(composed_layers(scene)),
            "percentage": scene.render.resolution_percentage,
        }
        for scene in (*bpy.data.scenes, bpy.context.scene)  # a linked one may have its name
    }
    return {"scene": bpy.context.scene.name, "scenes": scenes, "variants": _stored_text(bpy)}
